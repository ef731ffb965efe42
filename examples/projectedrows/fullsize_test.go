package main

import (
	"context"
	"testing"

	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/fullsize"
)

func TestAtFullSize(t *testing.T) {
	fullsize.AloneAndShared(t, func(t *testing.T, run *fullsize.Run) {
		// Some rows wait in the record, so a retry finds its batch partly there and partly in the view.
		disk := memory.NewRows[string](rows, Row.id)
		flakyRows := faults.Mix{Throttle: faults.Rate{N: 1, M: 9}, Lost: faults.Rate{N: 1, M: 7}}
		store := faultyStore{faults.Rows(faults.New(faults.Plan{Put: flakyRows}), disk), disk}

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
		assert.Equal(t, fullsize.Settled(t, write, Store(disk)).Body.Statement, want)

		stored, err := disk.Find(t.Context(), fullsize.Key, history.IDs())
		assert.Must(t, err)
		fullsize.WantRows(t, stored, history, func(line fullsize.Line) Row {
			return Row{ID: line.ID, Account: fullsize.Key, Cents: int64(line.Cents), Number: line.Number}
		})
	})
}
