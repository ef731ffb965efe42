package outbox_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/internal/testenv/arrange"
	"github.com/goferry/goferry/outbox"
)

// lingering lets the inputs of a call share a batch.
var lingering = outbox.Options{Lanes: ferry.Config{Linger: arrange.Linger}}

// overdrafts returns the payments from to to-1, each of which takes a cent.
func overdrafts(from, to int) []Payment {
	batch := payments(from, to)
	for i := range batch {
		batch[i].Cents = -1
	}
	return batch
}

// rejectionsOf returns the rejections of a call, all of whose inputs must have an outcome.
func rejectionsOf[Row any](outcomes []outbox.Outcome[Row], errs []error) []error {
	assert.PanicOn(errors.Join(errs...))

	rejections := make([]error, len(outcomes))
	for i, outcome := range outcomes {
		rejections[i] = outcome.Result.Rejection
	}
	return rejections
}

// body returns the record of the key "k".
func (t *table) body() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(t.records["k"])
}

// losingOneReply lets the first commit of l land and fail. between runs before the retry.
func (l ledger) losingOneReply(between func()) ledger {
	type record = outbox.Record[Account, Receipt]

	commit, lost := l.write.Fold.Write, false
	l.write.Fold.Write = func(table outbox.Table[Receipt], ctx context.Context, key string, read, next record) (record, error) {
		stored, err := commit(table, ctx, key, read, next)
		if lost || err != nil {
			return stored, err
		}

		lost = true
		between()
		return read, backends.ErrUnknown
	}
	return l
}

func TestOnlySubmitInOrderGetsItsRejectionsBack(t *testing.T) {
	type method = func(openLedger, context.Context, []Payment) ([]Outcome, []error)
	methods := map[string]method{"SubmitAll": openLedger.SubmitAll, "SubmitInOrder": openLedger.SubmitInOrder}

	for firstName, first := range methods {
		for secondName, second := range methods {
			assert.RunInBubble(t, firstName+", then "+secondName, func(t *testing.T) {
				o := newLedger(t, newTable(), outbox.Config{}).open(lingering)
				chunk := []Payment{{ID: "x", Cents: -5}, {ID: "top-up", Cents: 10}}

				assert.ErrorIs(t, rejectionsOf(first(o, t.Context(), chunk))[0], outboxtest.ErrOverdrawn)
				again := rejectionsOf(second(o, t.Context(), chunk))[0]
				assert.Equal(t, again != nil, firstName == "SubmitInOrder" && secondName == firstName)
			})
		}
	}
}

func TestAnInputThatSubmitHasAcceptedSinceIsADuplicate(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		o := newLedger(t, newTable(), outbox.Config{}).open(lingering)
		chunk := []Payment{{ID: "x", Cents: -5}, {ID: "top-up", Cents: 10}}

		rejectionsOf(o.SubmitInOrder(t.Context(), chunk))
		assert.NoError(t, assert.Value(o.Submit(t.Context(), chunk[0])).Result.Rejection)

		outcomes, _ := o.SubmitInOrder(t.Context(), chunk)
		assert.Equal(t, outcomes[0].Result.Duplicate, true)
	})
}

type shortfall struct{ cents int }

func (s *shortfall) Error() string { return fmt.Sprint("short by ", s.cents) }

// explaining is a ledger whose step rejects an overdraft with the error that explain makes.
func explaining(t *testing.T, table outbox.Table[Receipt], explain func(Account, Payment) error) ledger {
	step := func(a Account, p Payment) (Account, Receipt, error) {
		next, receipt, rejection := outboxtest.Book(a, p)
		if rejection != nil {
			rejection = explain(a, p)
		}
		return next, receipt, rejection
	}
	return ledger{t: t, write: outbox.New(Payment.Ident, step, outbox.Config{}), table: table}
}

func TestARepeatedRejectionIsTheStepsOwnErrorIfThatIsTheSame(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		o := explaining(t, newTable(), func(a Account, p Payment) error { return &shortfall{-a.Cents - p.Cents} }).open(lingering)
		chunk := []Payment{{ID: "x", Cents: -5}, {ID: "a", Cents: 1}, {ID: "y", Cents: -5}}

		rejectionsOf(o.SubmitInOrder(t.Context(), chunk))
		again := rejectionsOf(o.SubmitInOrder(t.Context(), chunk))

		assert.Equal(t, again[0].Error(), "short by 5") // The step would now say 4.
		own, ok := errors.AsType[*shortfall](again[2])
		assert.Equal(t, ok && own.cents == 4, true)
	})
}

func TestRejectionsTakeLessThan10kB(t *testing.T) {
	tests := map[string]struct {
		explain   func(Account, Payment) error
		keepsText bool // of the oldest rejection
	}{
		"a sentinel":    {func(Account, Payment) error { return outboxtest.ErrOverdrawn }, true},
		"joined errors": {func(_ Account, p Payment) error { return errors.Join(outboxtest.ErrOverdrawn, errors.New(p.ID)) }, false},
		"the last of two": {func(_ Account, p Payment) error {
			return fmt.Errorf("%w: %w", errors.New(p.ID), outboxtest.ErrOverdrawn)
		}, false},
		"long texts that JSON escapes": {func(_ Account, p Payment) error {
			return fmt.Errorf("%s\x00\n\xff%s: %w", p.ID, strings.Repeat("<é", 1000), outboxtest.ErrOverdrawn)
		}, false},
	}

	for name, test := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			table := newTable()
			o := explaining(t, table, test.explain).open(lingering)
			for n := range 20 {
				rejectionsOf(o.SubmitInOrder(t.Context(), overdrafts(50*n, 50*n+50)))
			}
			assert.Value(o.Submit(t.Context(), Payment{ID: "top-up", Cents: 1000}))

			again := rejectionsOf(o.SubmitInOrder(t.Context(), overdrafts(1000-256, 1000)))
			for _, rejection := range again {
				assert.ErrorIs(t, rejection, outboxtest.ErrOverdrawn)
			}
			assert.Equal(t, again[0].Error() == "overdrawn", test.keepsText)
			assert.Equal(t, table.largestRecord < 10_000, true)
			assert.NotContains(t, table.body(), `\u0000`)
		})
	}
}

func TestABatchRemembersAllItsRejections(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		o := newLedger(t, newTable(), outbox.Config{}).open(outbox.Options{Lanes: ferry.Config{Linger: arrange.Linger, MaxBatch: 500}})
		chunk := append(overdrafts(0, 400), Payment{ID: "top-up", Cents: 1000})

		rejectionsOf(o.SubmitInOrder(t.Context(), chunk))
		rejectionsOf(o.SubmitInOrder(t.Context(), chunk))
		assert.Equal(t, assert.Value(o.State(t.Context(), "k")).Cents, 1000)
	})
}

func TestRejectionsDoNotFillARecord(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		table := newTable()
		table.maxRecord = 1000
		o := newLedger(t, table, outbox.Config{}).open(lingering)

		for _, rejection := range rejectionsOf(o.SubmitInOrder(t.Context(), overdrafts(0, 300))) {
			assert.ErrorIs(t, rejection, outboxtest.ErrOverdrawn)
		}
		for _, payment := range payments(1000, 1005) {
			assert.Value(o.Submit(t.Context(), payment))
		}
		assert.ErrorIs(t, rejectionsOf(o.SubmitInOrder(t.Context(), overdrafts(299, 300)))[0], outboxtest.ErrOverdrawn)
	})
}

// Only the last rejections fit beside the window, and then not even the commits do.
func TestTheWholeFieldGivesWayToInputs(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		table := newTable()
		l := newLedger(t, table, outbox.Config{Window: 20})
		l.mustCall(payments(500, 520)...)
		table.maxRecord = len(table.body()) + 300

		o := l.open(lingering)
		for n := range 20 {
			rejectionsOf(o.SubmitInOrder(t.Context(), []Payment{{ID: fmt.Sprint(n), Cents: -99}}))
		}
		l.mustCall(payments(600, 602)...)
		assert.Contains(t, table.body(), `"droppedAt"`)
		assert.NotContains(t, table.body(), `"commits"`)
	})
}

func TestRejectionsDoNotTakeTheBlameFromAnInputThatIsTooLarge(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		table := newTable()
		table.maxRecord = 50_000
		o := newLedger(t, table, outbox.Config{}).open(lingering)
		rejectionsOf(o.SubmitInOrder(t.Context(), append(overdrafts(0, 255), Payment{ID: "a", Cents: 1})))

		_, errs := o.SubmitInOrder(t.Context(), []Payment{{ID: strings.Repeat("z", 30_000), Cents: 1}})
		assert.Equal(t, failure.IsBadInput(errs[0]), true)
		assert.ErrorIs(t, rejectionsOf(o.SubmitInOrder(t.Context(), overdrafts(0, 1)))[0], outboxtest.ErrOverdrawn)
	})
}

func TestARecordReturnsToTheFirstFormat(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		table := newTable()
		o := newLedger(t, table, outbox.Config{}).open(lingering)
		rejectionsOf(o.SubmitInOrder(t.Context(), []Payment{{ID: "x", Cents: -5}, {ID: "a", Cents: 1}}))

		table.mu.Lock()
		table.records["k"] = []byte(strings.Replace(string(table.records["k"]), `"version":2,`, `"version":10000,`, 1))
		table.mu.Unlock()

		assert.Value(o.Submit(t.Context(), Payment{ID: "b", Cents: 1}))
		assert.Contains(t, table.body(), `"rejected"`)
		assert.Value(o.Submit(t.Context(), Payment{ID: "c", Cents: 1}))
		assert.NotContains(t, table.body(), `"order"`)
	})
}

func TestRejectionsStoreNoStateForANewKey(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		table, source := newTable(), Account{Cents: 1}
		l := newLedger(t, table, outbox.Config{})
		rejectionsOf(l.open(lingering).SubmitInOrder(t.Context(), overdrafts(0, 1)))

		l.write = outbox.StartFrom(l.write, func(context.Context, string) (Account, error) { return source, nil })
		o := l.open(lingering)
		rejectionsOf(o.SubmitInOrder(t.Context(), []Payment{{ID: "x", Cents: -5}}))
		assert.NotContains(t, table.body(), `"state"`)

		source.Cents = 7
		rejectionsOf(o.SubmitInOrder(t.Context(), []Payment{{ID: "x", Cents: -5}, {ID: "a", Cents: 1}}))
		source.Cents = 99
		assert.Equal(t, assert.Value(o.State(t.Context(), "k")).Cents, 8)
	})
}

func TestACorrectionGivesAKeyWithOnlyRejectionsItsState(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		l := newLedger(t, newTable(), outbox.Config{})
		o := l.open(lingering)
		rejectionsOf(o.SubmitInOrder(t.Context(), overdrafts(0, 1)))

		read := l.record()
		next := read
		next.State.Cents = 7
		assert.Value(l.write.Fold.Write(l.table, t.Context(), "k", read, next))

		assert.Equal(t, l.record().State.Cents, 7)
		assert.ErrorIs(t, rejectionsOf(o.SubmitInOrder(t.Context(), overdrafts(0, 1)))[0], outboxtest.ErrOverdrawn)
	})
}

// The first x is rejected after it has changed the state in place. Its repetitions would be accepted.
func TestAStoredRejectionLeavesNoTraceInTheState(t *testing.T) {
	x := order{ID: "x", Item: "pen", N: -5}
	chunk := []order{{ID: "a", Item: "pen", N: 1}, x, {ID: "b", Item: "pen", N: 9}, x, {ID: "y", Item: "pen", N: -99}, x}

	for _, size := range []int{1, 2, 3, len(chunk)} {
		assert.RunInBubble(t, fmt.Sprint("batches of ", size), func(t *testing.T) {
			options := outbox.Options{Lanes: ferry.Config{Linger: arrange.Linger, MaxBatch: size}}
			o := outboxtest.Open(t, shopOf(changeThenCheck, outbox.Config{}), outbox.InMemory[slip](), keyK, options)

			for range 2 {
				for i, rejection := range rejectionsOf(o.SubmitInOrder(t.Context(), chunk)) {
					assert.Equal(t, errors.Is(rejection, errShortage), chunk[i].N < 0)
				}

				state := assert.Value(o.State(t.Context(), "k"))
				assert.Equal(t, state.Stock["pen"], 10)
				assert.Equal(t, state.Log[0], "ab")
			}
		})
	}
}

func TestACallFailsOnceItsProofIsForgotten(t *testing.T) {
	for _, laterBatches := range []int{15, 16} {
		assert.RunInBubble(t, fmt.Sprint(laterBatches), func(t *testing.T) {
			l := newLedger(t, newTable(), outbox.Config{})
			rival := func() {
				for _, payment := range payments(0, laterBatches) {
					l.mustCall(Payment{ID: "overdraft", Cents: -999}, payment)
				}
			}

			outcomes, err := l.losingOneReply(rival).call(Payment{ID: "a", Cents: 1}, Payment{ID: "x", Cents: -5}, Payment{ID: "b", Cents: 9})
			assert.Equal(t, l.record().State.Cents, 10+laterBatches)

			if laterBatches == 15 {
				assert.Must(t, err)
				assert.ErrorIs(t, outcomes[1].Result.Rejection, outboxtest.ErrOverdrawn)
				return
			}
			assert.ErrorContains(t, err, "would now be applied behind later ones")
			assert.Equal(t, failure.IsNotWritten(err) || failure.IsPermanent(err), false)
		})
	}
}

func TestARejectionKeepsItsResultAlthoughTheNextChangeHasItsID(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		l := newLedger(t, newTable(), outbox.Config{}).losingOneReply(func() {})
		outcomes := l.mustCall(Payment{ID: "a", Cents: 1}, Payment{ID: "x", Cents: -5}, Payment{ID: "x", Cents: -1})
		assert.ErrorIs(t, outcomes[1].Result.Rejection, outboxtest.ErrOverdrawn)
	})
}

func TestAProvedInputIsNotAppliedAgainAfterItHasLeftTheWindow(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		l := newLedger(t, newTable(), outbox.Config{Window: 2})
		rival := func() { l.mustCall(Payment{ID: "rival"}) }

		l.losingOneReply(rival).mustCall(Payment{ID: "a", Cents: 1}, Payment{ID: "x", Cents: -5}, Payment{ID: "b", Cents: 9})
		assert.Equal(t, l.record().State.Cents, 10)
	})
}
