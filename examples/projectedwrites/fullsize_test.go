package main

import (
	"context"
	"path/filepath"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/fullsize"
)

func TestAtFullSize(t *testing.T) {
	fullsize.AloneAndShared(t, func(t *testing.T, run *fullsize.Run) {
		db, err := sqlite.Open(t.Context(), filepath.Join(t.TempDir(), "ledger"), sqlite.Config{})
		assert.Must(t, err)
		t.Cleanup(func() { assert.NoError(t, db.Close()) })
		store := durable.New[string](db.Kind("accounts"), statement)

		start := func() fullsize.Submit[Receipt] {
			l := Start(fullsize.Remote(run, write), store, Hooks{Lanes: run.Observer()})
			run.CloseAtEnd(l.Close)

			return func(ctx context.Context, in fullsize.Input) (Receipt, error) {
				answer, _, err := l.Book(ctx, Entry{ID: in.ID, Account: fullsize.Key, Cents: int64(in.Cents)})
				return answer.Receipt, err
			}
		}
		receipt := func(line fullsize.Line) Receipt { return Receipt{Number: line.Number, Cents: int64(line.Cents)} }

		history := fullsize.Play(run, fullsize.Design[Receipt]{Start: start, Answer: receipt})

		want := Statement{Entries: len(history.Lines), Cents: int64(history.Balance())}
		assert.Equal(t, statement(fullsize.Settled(t, write, Store(store)).Body), want)

		view, _, err := store.View(t.Context(), fullsize.Key)
		assert.Must(t, err)
		assert.Equal(t, view, want)
	})
}
