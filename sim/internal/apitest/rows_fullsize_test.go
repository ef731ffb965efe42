package apitest_test

import (
	"context"
	"iter"
	"slices"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/fullsize"
	"github.com/goferry/goferry/projected"
)

// The manual offers the pipeline of rows_example_test.go for copying.
func TestRosterAtFullSize(t *testing.T) {
	fullsize.AloneAndShared(t, func(t *testing.T, run *fullsize.Run) {
		record, history := playNames(t, run, pipeline, pendingRosters)
		assert.EqualSlices(t, record.Names, history.IDs())
	})
}

// It also offers that of checkpoint_example_test.go.
func TestJournalAtFullSize(t *testing.T) {
	fullsize.AloneAndShared(t, func(t *testing.T, run *fullsize.Run) {
		record, history := playNames(t, run, journalPipeline, pendingJournals)
		assert.Equal(t, record.Earlier, len(history.Lines))
	})
}

// playNames plays run on a pipeline whose results are the positions of names, and checks the answers and the view.
func playNames[S any](
	t *testing.T, run *fullsize.Run,
	write projected.ProjectedWrite[*bucket, *backends.Error, string, string, string, S, int],
	pendingKeys func(*bucket, context.Context) iter.Seq2[string, error],
) (settled S, history fullsize.History) {
	b := newBucket()
	start := func() fullsize.Submit[int] {
		remote := fullsize.Remote(run, write)
		run.Go(projected.NewSweeper(remote, b, pendingKeys).Run)
		lanes := ferry.PerKey(ferry.Config{Observer: run.Observer(), Values: ferry.NoValues}, func(string) string { return fullsize.Key }, remote.Provide(b).Call)
		run.CloseAtEnd(lanes.Close)

		return func(ctx context.Context, in fullsize.Input) (int, error) {
			outcome, err := lanes.Submit(ctx, in.ID)
			return outcome.Result, err
		}
	}

	history = fullsize.Play(run, fullsize.Design[int]{Start: start, Answer: func(line fullsize.Line) int { return line.Number }})
	settled = fullsize.Settled(t, write, b)

	rows, err := readRows(b, t.Context(), fullsize.Key)
	assert.Must(t, err)
	assert.EqualSlices(t, rows, slices.Sorted(slices.Values(history.IDs())))
	return settled, history
}
