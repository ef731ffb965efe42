package checks_test

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/instances"
)

// testStoredData repeats on a database the main cases that the root package tests in memory.
func testStoredData(t *testing.T, store string) {
	db := connect(t, store)
	for name, test := range map[string]func(*testing.T, goferry.DB){
		"trim after an upgrade": testTrim, "stuck transfer": testStuckTransfer, "deep values": testDeepValues,
	} {
		t.Run(name, func(t *testing.T) { test(t, db) })
	}
}

// named returns the wallet under another name, with another decide.
func named(name string, decide func(Wallet, Command) ([]Posted, error)) goferry.Definition[Wallet, Command, Posted] {
	d := goferry.Define(name, decide, evolve)
	d.Commands, d.Messages, d.Retry = definition().Commands, messages, patiently
	return d
}

func wantBalance(t *testing.T, wallets *Wallets, key string, want int64) {
	t.Helper()
	if got, _, err := wallets.State(t.Context(), key); err != nil || got.Balance != want {
		t.Errorf("%s: got %v, %v, want %d", key, got, err, want)
	}
}

// Law SafeVersions.
func testTrim(t *testing.T, db goferry.DB) {
	d := named("trim", decide)
	d.Messages = nil
	older := openWallets(t, db, d)
	d.Version = 1
	newer := openWallets(t, db, d)
	for _, id := range []string{"a", "b", "c"} {
		deposit(t, older, "alice", id)
	}
	if first, err := newer.Trim(t.Context(), "alice", goferry.End); first != 2 || err != nil {
		t.Errorf("got %d, %v, want 2", first, err)
	}
	wantBalance(t, newer, "alice", 3)
	wantBalance(t, older, "alice", 3)
}

// Law Compensation.
func testStuckTransfer(t *testing.T, db goferry.DB) {
	wallets := openWallets(t, db, named("stuck", func(w Wallet, c Command) ([]Posted, error) {
		if c == (Deposit{2}) {
			return nil, errors.New("broken")
		}
		return decide(w, c)
	}))
	deposit(t, wallets, "alice", "a")
	deposit(t, wallets, "alice", "b")
	sent, err := wallets.Submit(t.Context(), "alice", "c", Transfer{"bob", 2})
	assert.Must(t, err)
	instances.Await(t, "rejected transfer", func() bool { // It is refused until the delivery has failed.
		rejected, _ := wallets.RejectMessages(t.Context(), "alice", sent.Offset, "given up")
		return rejected == 1
	})
	settle(t, wallets)
	wantBalance(t, wallets, "alice", 2)
	wantBalance(t, wallets, "bob", 0)
}

// Law ReadableData: the database returns the deepest value that is accepted, and stores nothing of
// a deeper one.
func testDeepValues(t *testing.T, db goferry.DB) {
	type raw = json.RawMessage
	nested := func(depth int) raw { return raw(strings.Repeat("[", depth) + strings.Repeat("]", depth)) }
	d := goferry.Define("deep", func(_, c raw) ([]raw, error) { return []raw{c}, nil }, func(_, e raw) raw { return e })
	d.Retry = patiently
	s, err := goferry.Open(t.Context(), db, d)
	assert.Must(t, err)
	defer func() { assert.Must(t, s.Close(context.Background())) }()
	if _, err := s.Submit(t.Context(), "k", "1", nested(9998)); !errors.Is(err, goferry.ErrInvalid) {
		t.Errorf("got %v, want ErrInvalid", err)
	}
	_, err = s.Submit(t.Context(), "k", "1", nested(9997))
	assert.Must(t, err)
	entries, err := s.History(t.Context(), "k", 0, 10)
	assert.Must(t, err)
	state, _, err := s.State(t.Context(), "k")
	if want := string(nested(9997)); err != nil || len(entries) != 1 || string(entries[0].Events[0]) != want || string(state) != want {
		t.Errorf("got %d entries and a state of %d bytes, %v", len(entries), len(state), err)
	}
}
