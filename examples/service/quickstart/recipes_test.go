package main

import (
	"context"
	"errors"
	"path/filepath"
	"testing"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sqlite"
)

// These tests follow the workarounds in docs/service/README.md.

type service = goferry.Service[int, int, int]

func TestMoveAPipelineToAService(t *testing.T) {
	t.Parallel()
	ctx, db := t.Context(), database(t)
	logs := durable.NewLog[string, int, string, int](db.Kind("accounts"))
	var empty backends.Log[int, string, int]
	_, err := logs.Commit(ctx, "alice", empty, empty.Append("1", 9, 9).Append("2", -4, 5))
	must(t, err)
	if _, _, err := open(t, db, "accounts").State(ctx, "alice"); !errors.Is(err, backends.ErrUndecodable) {
		t.Errorf("a service on the pipeline's namespace: got %v, want ErrUndecodable", err)
	}

	wallets := open(t, db, "wallet")
	for range 2 { // The copy can be repeated.
		for entry, err := range logs.Entries(ctx, "alice", 0, 2) {
			must(t, err)
			submit(t, wallets, entry.ID, entry.Entry)
		}
	}
	wantBalance(t, wallets, 5)
}

func database(t *testing.T) *sqlite.DB {
	t.Helper()
	db, err := sqlite.Open(t.Context(), filepath.Join(t.TempDir(), "test.db"), sqlite.Config{})
	must(t, err)
	t.Cleanup(func() { db.Close() })
	return db
}

func open(t *testing.T, db goferry.DB, name string, views ...goferry.View[int]) *service {
	t.Helper()
	definition := goferry.Define(name, decide, evolve)
	definition.Views = views
	s, err := goferry.Open(t.Context(), db, definition)
	must(t, err)
	t.Cleanup(func() { s.Close(context.Background()) })
	return s
}

func submit(t *testing.T, s *service, id string, cents int) {
	t.Helper()
	_, err := s.Submit(t.Context(), "alice", id, cents)
	must(t, err)
}

func wantBalance(t *testing.T, s *service, want int) {
	t.Helper()
	if got, _, err := s.State(t.Context(), "alice"); got != want || err != nil {
		t.Errorf("got a balance of %d, %v, want %d", got, err, want)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
