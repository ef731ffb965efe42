package sim_test

import (
	"context"
	"slices"
	"testing"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/fullsize"
	"github.com/goferry/goferry/projected"
)

// The manual offers the pipeline of kit_rows_example_test.go for copying.
func TestRosterAtFullSize(t *testing.T) {
	fullsize.AloneAndShared(t, func(t *testing.T, run *fullsize.Run) {
		b := newBucket()
		start := func() fullsize.Submit[int] {
			remote := fullsize.Remote(run, pipeline)
			run.Go(projected.NewSweeper(remote, b, pendingRosters).Run)
			lanes := ferry.PerKey(ferry.Config{Observer: run.Observer()}, func(string) string { return fullsize.Key }, remote.Provide(b).Call)
			run.CloseAtEnd(lanes.Close)

			return func(ctx context.Context, in fullsize.Input) (int, error) {
				outcome, err := lanes.Submit(ctx, in.ID)
				return outcome.Result, err
			}
		}

		history := fullsize.Play(run, fullsize.Design[int]{Start: start, Answer: func(line fullsize.Line) int { return line.Number }})

		assert.EqualSlices(t, fullsize.Settled(t, pipeline, b).Names, history.IDs())

		rows, err := readRows(b, t.Context(), fullsize.Key)
		assert.Must(t, err)
		assert.EqualSlices(t, rows, slices.Sorted(slices.Values(history.IDs())))
	})
}
