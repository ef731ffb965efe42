package fullsize

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"testing"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// Outbox describes a pipeline of package outbox. Either Write or Table must be behind the network of the run.
type Outbox[S comparable, I any, Row comparable] struct {
	Write outbox.Pipeline[S, I, Row]
	Table outbox.Table[Row]

	// Input, Row and State translate the model into the types of the pipeline. State gets the last line.
	Input func(input Input) I
	Row   func(line Line) Row
	State func(last Line) S

	RejectsOverdrafts bool
}

// Test plays r on processes of [outbox.Open] with the default options, and checks the answers, the state and the rows.
func (o Outbox[S, I, Row]) Test(r *Run) {
	r.t.Helper()

	o.TestWith(r, func() func(context.Context, I) (outbox.Outcome[Row], error) {
		options := outbox.Options{Lanes: ferry.Config{Observer: r.Observer()}, Logger: slog.New(slog.DiscardHandler)}
		opened, err := outbox.Open(o.Write, o.Table, func(I) string { return Key }, options)
		assert.Must(r.t, err)

		r.CloseAtEnd(opened.Close)
		return opened.Submit
	})
}

// TestWith is [Outbox.Test] for processes that are wired by hand. start starts one with a sweeper, and returns its Submit.
func (o Outbox[S, I, Row]) TestWith(r *Run, start func() func(context.Context, I) (outbox.Outcome[Row], error)) {
	r.t.Helper()

	history := Play(r, Design[Row]{
		Answer:            o.Row,
		RejectsOverdrafts: o.RejectsOverdrafts,
		Start: func() Submit[Row] {
			submit := start()
			return func(ctx context.Context, input Input) (Row, error) {
				outcome, err := submit(ctx, o.Input(input))
				if err == nil && outcome.Result.Rejection != nil {
					err = ErrRejected
				}
				return outcome.Result.Row, err
			}
		},
	})

	record := Settled(r.t, o.Write, o.Table)
	assert.Equal(r.t, record.State, o.State(history.Lines[len(history.Lines)-1]))
	WantRows(r.t, o.findAll(r.t, history), history, o.Row)
}

// findAll returns the rows that the table has for the inputs of history, including the rejected ones.
func (o Outbox[S, I, Row]) findAll(t *testing.T, history History) map[string]Row {
	const maxRequest = 100

	ids := history.IDs()
	for _, input := range history.Rejected {
		ids = append(ids, input.ID)
	}

	rows := map[string]Row{}
	for chunk := range slices.Chunk(ids, maxRequest) {
		found, err := o.Table.Find(t.Context(), Key, chunk)
		assert.Must(t, err)
		maps.Copy(rows, found)
	}
	return rows
}
