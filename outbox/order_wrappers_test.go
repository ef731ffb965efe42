package outbox_test

import (
	"context"
	"slices"
	"testing"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/lanedefaults"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/internal/testenv/arrange"
	"github.com/goferry/goferry/outbox"
)

// wrapped returns lanes that pass each batch of l through wrap, and answer each input with the outcome for its ID.
func (l ledger) wrapped(wrap func([]Payment) []Payment) *ferry.Ferry[string, Payment, Outcome] {
	write := l.write.Provide(l.table)

	lanes := ferry.PerKey(lanedefaults.ForAnyStore(lingering.Lanes), keyK, func(ctx context.Context, key string, batch []Payment) ([]Outcome, error) {
		original := slices.Clone(batch)
		batch = wrap(batch)
		outcomes, err := write.Call(ctx, key, batch)
		if err != nil {
			return nil, err
		}

		answers := make([]Outcome, len(original))
		for i, payment := range batch {
			answers[slices.IndexFunc(original, func(p Payment) bool { return p.ID == payment.ID })] = outcomes[i]
		}
		return answers, nil
	})

	l.t.Cleanup(func() { assert.NoError(l.t, lanes.Close(context.Background())) })
	return lanes
}

var wrappers = map[string]func([]Payment) []Payment{
	"none":      func(batch []Payment) []Payment { return batch },
	"reversing": func(batch []Payment) []Payment { slices.Reverse(batch); return batch },
	"converting": func(batch []Payment) []Payment {
		for i := range batch {
			batch[i].Call++
		}
		return batch
	},
	"filtering": func(batch []Payment) []Payment {
		return slices.DeleteFunc(batch, func(p Payment) bool { return p.Cents == 0 })
	},
}

func TestAMixedBatchKeepsEachCallersPromise(t *testing.T) {
	for name, wrap := range wrappers {
		assert.RunInBubble(t, name, func(t *testing.T) {
			ctx := t.Context()
			lanes := newLedger(t, newTable(), outbox.Config{}).wrapped(wrap)

			var imported, single error
			mixed := func() {
				arrange.OneBatch(t,
					func() { imported = rejectionsOf(lanes.SubmitInOrder(ctx, []Payment{{ID: "line", Cents: -5}}))[0] },
					func() { assert.Value(lanes.Submit(ctx, Payment{ID: "nothing"})) },
					func() { single = assert.Value(lanes.Submit(ctx, Payment{ID: "single", Cents: -5})).Result.Rejection },
				)
			}

			mixed()
			assert.Value(lanes.Submit(ctx, Payment{ID: "top-up", Cents: 100}))
			mixed()

			assert.ErrorIs(t, imported, outboxtest.ErrOverdrawn)
			assert.NoError(t, single)
		})
	}
}

// A process of release 0.22 refuses a record with the field.
func TestSingleCallersStoreNoOrder(t *testing.T) {
	for name, wrap := range wrappers {
		assert.RunInBubble(t, name, func(t *testing.T) {
			table := newTable()
			l := newLedger(t, table, outbox.Config{Window: 2})
			l.mustCall(Payment{ID: "old", Cents: 1})
			lanes := l.losingOneReply(func() {}).wrapped(wrap)

			var calls []func()
			for _, p := range []Payment{{ID: "a", Cents: 1}, {ID: "old", Cents: 1}, {ID: "x", Cents: -9}, {ID: "nothing"}, {ID: "b", Cents: 9}} {
				calls = append(calls, func() { assert.Value(lanes.Submit(t.Context(), p)) })
			}
			arrange.OneBatch(t, calls...)

			assert.Equal(t, l.record().State.Cents, 2) // The lost write has pushed the duplicate out of the window.
			assert.NotContains(t, table.body(), `"order"`)
		})
	}
}

// Each of four callers stands for three inputs, which the batch function passes to a call of their own.
func TestInputsThatAWrapperHasMadeAreNotReordered(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		table := newTable()
		l := newLedger(t, table, outbox.Config{})
		write := l.losingOneReply(func() {}).write.Provide(table)

		lanes := ferry.PerKey(lanedefaults.ForAnyStore(lingering.Lanes), keyK, func(ctx context.Context, key string, _ []Payment) ([]Outcome, error) {
			return write.Call(ctx, key, []Payment{{ID: "a", Cents: 1}, {ID: "x", Cents: -5}, {ID: "b", Cents: 9}})
		})
		defer lanes.Close(t.Context())

		submit := func() { assert.ErrorContains(t, assert.Err(lanes.Submit(t.Context(), Payment{})), "behind later ones") }
		arrange.OneBatch(t, submit, submit, submit, submit)

		assert.Equal(t, l.record().State.Cents, 10)
		assert.NotContains(t, table.body(), `"order"`)
	})
}

// The second call begins while the first writes its rows.
func TestABatchFunctionMayCallTwoOutboxesAtOnce(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		audit := newLedger(t, newTable(), outbox.Config{})
		l := newLedger(t, newTable(), outbox.Config{})

		lanes := ferry.PerKey(lanedefaults.ForAnyStore(lingering.Lanes), keyK, func(ctx context.Context, key string, batch []Payment) (outcomes []Outcome, err error) {
			table := newTable()
			table.rowFault = func(Entry) error {
				outcomes, err = l.write.Provide(l.table).Call(ctx, key, batch)
				return nil
			}
			assert.Value(audit.write.Provide(table).Call(ctx, key, payments(0, 1)))
			return outcomes, err
		})
		defer lanes.Close(t.Context())

		for range 2 {
			rejectionsOf(lanes.SubmitInOrder(t.Context(), []Payment{{ID: "x", Cents: -5}, {ID: "top-up", Cents: 10}}))
		}
		assert.Equal(t, l.record().State.Cents, 10)
	})
}

func TestARejectionKeepsAChangeThatHasNoRow(t *testing.T) {
	type record = outbox.Record[Account, Receipt]

	assert.InBubble(t, func(t *testing.T) {
		l := newLedger(t, newTable(), outbox.Config{})
		step := l.write.Fold.Step
		l.write.Fold.Step = func(r record, p Payment) (record, outbox.Result[Receipt], bool) {
			if p.ID != "set" {
				return step(r, p)
			}
			r.State.Cents = p.Cents
			return r, outbox.Result[Receipt]{}, true
		}

		rejectionsOf(l.open(lingering).SubmitInOrder(t.Context(), []Payment{{ID: "set", Cents: 7}, {ID: "x", Cents: -99}}))
		assert.Equal(t, l.record().State.Cents, 7)
	})
}
