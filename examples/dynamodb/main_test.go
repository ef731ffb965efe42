package main

import (
	"math"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
)

func TestRun(t *testing.T) {
	t.Parallel()
	ledger := openAt(motoURL, newName(t))

	for _, want := range []string{`p1: line 1, balance 5000
p2: line 2, balance 3800
p1: line 1, balance 5000 (duplicate)
p3: rejected: insufficient funds
`, `p1: line 1, balance 5000 (duplicate)
p2: line 2, balance 3800 (duplicate)
p1: line 1, balance 5000 (duplicate)
p3: rejected: insufficient funds
`} {
		var out strings.Builder
		must(t, run(t.Context(), ledger, true, &out))
		wantEqual(t, out.String(), want)
	}
}

func TestRunReportsARowThatWaits(t *testing.T) {
	t.Parallel()
	ledger := behindProxy(t, newTable(t), func(x *exchange) {
		if x.isInsert() && x.rowID() == "p2" {
			x.fail(http.StatusBadRequest, "AccessDeniedException")
			return
		}
		x.pass()
	})

	var out strings.Builder
	must(t, run(t.Context(), ledger, false, &out))
	if want := "p2: line 2, balance 3800; its row follows later: "; !strings.Contains(out.String(), want) {
		t.Errorf("got %q, want %q in it", out.String(), want)
	}
}

// This test makes no client.
func TestSettingsHaveNoDefaultDestination(t *testing.T) {
	t.Parallel()
	name := func(variable string) string { return variable }
	unset := func(string) string { return "" }
	endpoint, region := "-endpoint=http://127.0.0.1:8000", "-region=us-east-1"

	wantEqual(t, errorOf(parseSettings([]string{region}, name)) != nil, true)
	wantEqual(t, errorOf(parseSettings([]string{endpoint}, name)) != nil, true)
	wantEqual(t, errorOf(parseSettings([]string{endpoint, region}, unset)) != nil, true)

	got, err := parseSettings([]string{endpoint, region, "-create"}, name)
	must(t, err)
	wantEqual(t, got, settings{
		endpoint: "http://127.0.0.1:8000", region: "us-east-1", table: "ledger", create: true,
		credentials: aws.Credentials{AccessKeyID: "AWS_ACCESS_KEY_ID", SecretAccessKey: "AWS_SECRET_ACCESS_KEY", SessionToken: "AWS_SESSION_TOKEN"},
	})
}

func TestPost(t *testing.T) {
	t.Parallel()
	tests := []struct {
		cents int64
		want  error
	}{
		{-10, nil},
		{-11, errFunds},
		{math.MinInt64, errFunds},
		{math.MaxInt64 - 10, nil},
		{math.MaxInt64 - 9, errOverflow},
	}
	for _, test := range tests {
		_, _, err := post(account{Balance: 10}, posting{ID: "p", Cents: test.cents})
		wantEqual(t, err, test.want)
	}
}
