package outbox_test

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/stack"
	"github.com/goferry/goferry/outbox"
)

// buggyTable calls run with the name of a method, before that method.
type buggyTable struct {
	outbox.Table[slip]
	run func(function string)
}

func (b buggyTable) Insert(ctx context.Context, key string, entries []outbox.Entry[slip]) []error {
	b.run("Insert")
	return b.Table.Insert(ctx, key, entries)
}

func (b buggyTable) PendingKeys(ctx context.Context) iter.Seq2[string, error] {
	b.run("PendingKeys")
	return b.Table.PendingKeys(ctx)
}

func TestTheLoggerLearnsWhereAFunctionHasPanicked(t *testing.T) {
	t.Parallel()

	tests := map[string]string{
		"key":         "the key, weight or rank function has panicked",
		"ID":          "batch failed",
		"step":        "batch failed",
		"Insert":      "the rows of a key keep failing",
		"PendingKeys": "listing the pending keys keeps failing",
	}
	for broken, message := range tests {
		assert.RunInBubble(t, broken, func(t *testing.T) {
			run := func(function string) {
				if function == broken {
					panic("bug")
				}
			}
			id := func(o order) string { run("ID"); return o.ID }
			key := func(order) string { run("key"); return "k" }
			step := func(state shop, _ order) (shop, slip, error) { run("step"); return state, slip{}, nil }

			log := &logLines{}
			options := outbox.Options{Logger: slog.New(slog.NewTextHandler(log, nil))}
			table := buggyTable{outbox.InMemory[slip](), run}
			o := assert.Value(outbox.Open(outbox.New(id, step, outbox.Config{}), table, key, options))
			defer o.Close(t.Context())

			// The state is not flat, so a batch of two goes through the stepper.
			o.SubmitAll(t.Context(), []order{{ID: "a"}, {ID: "b"}})

			lines := 1
			if message == "batch failed" {
				lines = 2
			}
			log.wantAfter(t, 3*time.Minute, lines, message, "panic_at=", "open_panics_test.go:")
		})
	}
}

// storePanic is a panic that a store has recovered from.
func storePanic() (err error) {
	defer failure.Recover(&err)
	panic("bug")
}

func TestTheWarningsOfThePipelineSayWhereAStoreHasPanicked(t *testing.T) {
	withLog(t, func(t *testing.T, log *logLines) {
		table := newTable()
		l := newLedger(t, table, outbox.Config{})
		l.mustCall(payIn)

		table.findFault = func([]string) error { return stack.WithPlaceOf(backends.ErrUndecodable, storePanic()) }
		assert.ErrorIs(t, assert.Err(l.call(payIn)), backends.ErrUndecodable)
		log.wantAfter(t, 0, 1, "cannot be decoded", "panic_at=", "open_panics_test.go:")
	})

	withLog(t, func(t *testing.T, log *logLines) {
		l, tx := newTxLedger(t, cached)
		tx.driver = failingWith(stack.WithPlaceOf(errors.New("refused"), storePanic()))

		l.mustCall(payments(1, 2)...)
		time.Sleep(time.Minute)
		l.mustCall(payments(2, 3)...)
		log.wantAfter(t, 0, 1, "Atomic keeps failing", "panic_at=", "open_panics_test.go:")
	})
}
