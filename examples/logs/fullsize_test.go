package main_test

import (
	"context"
	"testing"

	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/fullsize"
	"github.com/goferry/goferry/projected"
)

// This is the pipeline of example_test.go, which is the one to copy.
func TestAtFullSize(t *testing.T) {
	fullsize.WantSource(t, "example_test.go", "ferry.PerKey(ferry.Config{Values: ferry.NoValues}, ")

	fullsize.AloneAndShared(t, func(t *testing.T, run *fullsize.Run) {
		s := &store{LogStore: memory.NewLog[string, int, string, int](), rows: map[rowKey]int{}, statements: map[string]statement{}}
		assert.Must(t, views.Register(s, t.Context()))

		start := func() fullsize.Submit[int64] {
			remote := fullsize.Remote(run, write)
			run.Go(projected.NewSweeper(remote, s, views.PendingKeys).Run)
			lanes := ferry.PerKey(ferry.Config{Observer: run.Observer(), Values: ferry.NoValues}, Posting.key, remote.Provide(s).Call)
			run.CloseAtEnd(lanes.Close)

			return func(ctx context.Context, in fullsize.Input) (int64, error) {
				outcome, err := lanes.Submit(ctx, Posting{in.ID, fullsize.Key, in.Cents})
				return outcome.Result, err
			}
		}

		history := fullsize.Play(run, fullsize.Design[int64]{Start: start, Answer: func(line fullsize.Line) int64 { return int64(line.Number) }})

		assert.Equal(t, fullsize.Settled(t, write, s).State, history.Balance())

		s.mu.Lock()
		defer s.mu.Unlock()
		assert.Equal(t, s.statements[fullsize.Key], statement{history.Balance(), int64(len(history.Lines))})

		rows := map[string]int{}
		for key, cents := range s.rows {
			rows[key.id] = cents
		}
		fullsize.WantRows(t, rows, history, func(line fullsize.Line) int { return line.Cents })
	})
}
