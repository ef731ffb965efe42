package main

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/goferry/goferry"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func openWallets(t *testing.T, db goferry.DB, wallet goferry.Definition[Wallet, Command, Posted]) *Wallets {
	t.Helper()
	wallets, err := goferry.Open(t.Context(), db, wallet)
	must(t, err)
	t.Cleanup(func() { must(t, wallets.Close(context.Background())) })
	return wallets
}

func TestRoutes(t *testing.T) {
	t.Parallel()
	wallets := openWallets(t, goferry.Memory(), definition())
	tests := []struct {
		method, path, id, body string
		status                 int
		want                   string
	}{
		{"POST", "alice/withdraw", "1", `{"Cents": 5}`, 422, "insufficient funds"},
		{"POST", "alice/deposit", "2", `{"Cents": 100}`, 200, `"Offset":1`},
		{"POST", "alice/withdraw", "1", `{"Cents": 5}`, 422, "insufficient funds"},
		{"POST", "alice/deposit", "2", `{"Cents": 999}`, 409, "different command"},
		{"POST", "alice/deposit", "", `{"Cents": 1}`, 400, "ID is empty"},
		{"POST", "alice/deposit", "3", `{"Euros": 1}`, 400, "unknown field"},
		{"POST", "alice/deposit", "3", `{"Cents": 5} not JSON`, 400, "after top-level value"},
		{"POST", "alice/deposit", "3", `{"Cents": "5"}`, 400, "cannot unmarshal"},
		{"POST", "alice/deposit", "3", `{}`, 400, "Cents is missing"},
		{"POST", "alice/deposit", "3", `null`, 400, "Cents is missing"},
		{"POST", "alice/deposit", "3", strings.Repeat(" ", 5000), 400, "too large"},
		{"POST", "alice/transfer", "3", `{"Cents": 999}`, 400, "To is missing"},
		{"POST", "alice/transfer", "3", `{"To": "", "Cents": 1}`, 400, "destination is empty"},
		{"POST", "alice/transfer", "3", `{"To": "bob", "Cents": 30}`, 200, `"Offset":2`},
		{"POST", "alice/transfer", "4", `{"To": "bob", "Cents": -1}`, 422, "positive"},
		{"POST", "alice/deposit", "5", `{"Cents": 9223372036854775807}`, 422, "limit"},
		{"GET", "alice", "", "", 200, `{"Balance":70}`},
		{"GET", "bob/history", "", "", 200, `"From":"alice"`},
		{"GET", "alice/history?before=2", "", "", 200, `[{"Key":"alice","ID":"2"`},
		{"GET", "alice/history?before=x", "", "", 400, "offset"},
		{"GET", "alice/requests/1", "", "", 200, `"Rejection":"insufficient funds"`},
		{"GET", "alice/requests/9", "", "", 404, "not found"},
		{"GET", "carol/history", "", "", 200, "[]"},
	}
	for _, tt := range tests {
		request, got := httptest.NewRequest(tt.method, "/wallets/"+tt.path, strings.NewReader(tt.body)), httptest.NewRecorder()
		request.Header.Set("Idempotency-Key", tt.id)
		routes(wallets).ServeHTTP(got, request)
		if got.Code != tt.status || !strings.Contains(got.Body.String(), tt.want) {
			t.Errorf("%v: got %d %s", tt, got.Code, got.Body)
		}
		must(t, wallets.WaitIdle(t.Context()))
	}
}
