package stepcheck_test

import (
	"regexp"
	"testing"

	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim/internal/reach"
	"github.com/goferry/goferry/sim/internal/stepcheck"
)

func TestDeclinedRowsDoNotCountAsAccepted(t *testing.T) {
	t.Parallel()
	const declined = -1
	byAccount := func(d deposit) string { return d.Account }

	tests := []struct {
		name     string
		declines func(deposit) bool
		tally    reach.Tally[deposit]
		fails    bool
		want     string
	}{
		{
			name: "some of each kind", declines: func(d deposit) bool { return d.Cents < 0 }, tally: reach.Tally[deposit]{Kind: byAccount},
			want: `"bob": [1-9]\d* accepted, [1-9]\d* declined, 0 rejected`,
		},
		{
			name: "all of one kind", declines: func(d deposit) bool { return d.Account == "bob" }, tally: reach.Tally[deposit]{Kind: byAccount},
			fails: true, want: `no input of the kind "bob" was ever accepted.* were declined, one with the row -1`,
		},
		{
			name: "an expected kind", declines: func(d deposit) bool { return d.Account == "bob" },
			tally: reach.Tally[deposit]{Kind: byAccount, ExpectRejected: []string{"bob"}},
			want:  `"bob": 0 accepted, [1-9]\d* declined`,
		},
		{
			name: "all, without kinds", declines: func(deposit) bool { return true },
			fails: true, want: `no input of the kind "any" was ever accepted`,
		},
	}

	for _, test := range tests {
		step := func(count int, d deposit) (int, int, error) {
			if test.declines(d) {
				return count, declined, nil
			}
			return count + 1, count, nil
		}
		s := stepcheck.Subject[int, deposit, int]{
			Write: outbox.New(deposit.id, step, outbox.Config{}), Inputs: deposits(), Tally: &test.tally,
			Declined: func(row int) bool { return row == declined },
		}
		s.Check(t, t)
		s.CheckLong(t, t)

		report := &recorder{TB: t}
		s.Tally.Report(report)
		if said := report.said.String(); report.failed != test.fails || !regexp.MustCompile(test.want).MatchString(said) {
			t.Errorf("%s: got the failure %v and %s, want %v and %q", test.name, report.failed, said, test.fails, test.want)
		}
	}
}
