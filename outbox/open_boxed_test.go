package outbox_test

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"
	"weak"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/internal/testenv/arrange"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
)

// These tests show that callers do not notice the boxes in which inputs, outcomes and rows travel.

func TestEachCallerGetsItsOwnResultFromAHangingView(t *testing.T) {
	t.Parallel()
	tests := map[string]ferry.Config{
		"before the caller's deadline": {Linger: arrange.Linger, StallAfter: 20 * time.Second},
		"when the batch is overdue":    {Linger: arrange.Linger, BatchTimeout: time.Second},
	}

	for name, lanes := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			o := newLedger(t, slowRows{newTable(), time.Minute}, outbox.Config{}).open(outbox.Options{Lanes: lanes})
			defer time.Sleep(time.Hour) // The view ignores its context.

			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			outcomes, errs := o.SubmitAll(ctx, []Payment{{ID: "a", Cents: -1}, {ID: "b", Cents: 5}, {ID: "c", Cents: -2}})
			assert.Must(t, errors.Join(errs...))

			assert.ErrorIs(t, outcomes[0].Result.Rejection, outboxtest.ErrOverdrawn)
			assert.Equal(t, outcomes[1].Result.Row.After.Cents, 5)
			assert.Equal(t, outcomes[2].Result.Row.After.Cents, 3)
			for _, accepted := range outcomes[1:] {
				assert.Equal(t, accepted.Status, projected.Committed)
				assert.ErrorIs(t, accepted.Err, projected.ErrStillProjecting)
			}
		})
	}
}

func TestACallerMayReuseItsSliceAfterATimeout(t *testing.T) {
	t.Parallel()
	tests := map[string]func(openLedger, context.Context, []Payment) ([]Outcome, []error){
		"SubmitAll":     openLedger.SubmitAll,
		"SubmitInOrder": openLedger.SubmitInOrder,
	}

	for name, submit := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			// The batch has left the queue at the timeout, but has yet to look at its inputs.
			lateStart := func(callers []context.Context) context.Context {
				time.Sleep(2 * time.Second)
				return callers[0]
			}
			lanes := ferry.Config{Linger: arrange.Linger, Values: lateStart}
			o := newLedger(t, newTable(), outbox.Config{}).open(outbox.Options{Lanes: lanes})

			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			inputs := payments(0, 2)
			outcomes, errs := submit(o, ctx, inputs)
			assert.ErrorIs(t, errs[1], context.DeadlineExceeded)

			inputs[1].Cents = 1000
			time.Sleep(time.Minute)

			assert.Equal(t, assert.Value(o.State(t.Context(), "k")), Account{Entries: 2, Cents: 2})
			assert.DeepEqual(t, outcomes, make([]Outcome, 2))
		})
	}
}

// They are about the table's own request, and not about the inputs of the outbox.
func TestInputErrorsOfATableFailTheWholeBatch(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		table := newTable()
		table.swapFault = func() error { return ferry.InputErrors{nil, errDown} }
		o := newLedger(t, table, outbox.Config{}).open(outbox.Options{Lanes: ferry.Config{Linger: arrange.Linger}})

		outcomes, errs := o.SubmitAll(t.Context(), payments(0, 2))

		assert.ErrorContains(t, errs[0], errDown.Error())
		assert.ErrorContains(t, errs[1], errDown.Error())
		assert.DeepEqual(t, outcomes, make([]Outcome, 2))
	})
}

// watchedID is too long to share its allocation with other strings.
func watchedID() string { return strings.Repeat("x", 100) }

// watch returns a function that reports whether anything still refers to the memory of id.
func watch(id string) (isAlive func() bool) {
	pointer := weak.Make(unsafe.StringData(id))

	return func() bool {
		runtime.GC()
		return pointer.Value() != nil
	}
}

func TestAHangingInputDoesNotKeepTheOthersOfItsCallAlive(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		l := newLedger(t, outbox.OnEngine[Receipt](&hangingEngine{storingEngine: newStoringEngine()}), outbox.Config{})
		keys := []string{"quick", "hanging"}

		var isAlive func() bool
		keyOf := func(p Payment) string {
			if p.Cents < 0 {
				isAlive = watch(p.ID) // This is the outbox's own copy.
			}
			return keys[p.Call]
		}
		o := outboxtest.Open(t, l.write, l.table, keyOf, outbox.Options{})

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, errs := o.SubmitAll(ctx, []Payment{{ID: watchedID(), Cents: -1}, {ID: "a", Call: 1}})
		assert.NoError(t, errs[0])
		assert.ErrorIs(t, errs[1], context.DeadlineExceeded)

		synctest.Wait()
		assert.Equal(t, isAlive(), false)
	})
}

func TestARowInMemoryDoesNotKeepTheExpiredRowsOfItsBatchAlive(t *testing.T) {
	t.Parallel()
	store := outbox.InMemory[Receipt]()
	first := Payment{ID: watchedID(), Cents: 1}
	isAlive := watch(first.ID)
	newLedger(t, store, outbox.Config{}).mustCall(first, Payment{ID: "young"})

	removed := assert.Value(store.Expire(t.Context(), func(_ string, entry Entry) bool { return entry.ID != "young" }))

	assert.Equal(t, removed, 1)
	assert.Equal(t, isAlive(), false)
	assert.Equal(t, len(assert.Value(store.Rows(t.Context(), "k"))), 1)
}

func TestARowInMemoryMayBeANilInterface(t *testing.T) {
	t.Parallel()
	store := outbox.InMemory[error]()

	errs := store.Insert(t.Context(), "k", []outbox.Entry[error]{{ID: "a"}, {ID: "b", Row: errDown}})

	assert.Must(t, errors.Join(errs...))
	assert.EqualSlices(t, assert.Value(store.Rows(t.Context(), "k")), []error{nil, errDown})
}
