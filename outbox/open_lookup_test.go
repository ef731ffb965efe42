package outbox_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/arrange"
	"github.com/goferry/goferry/outbox"
)

// openUnswept returns an outbox of l whose sweeper has made its only listing. It needs virtual time.
func (l ledger) openUnswept() openLedger {
	o := l.open(outbox.Options{SweepEvery: 24 * time.Hour})
	arrange.AwaitFirstSweep()
	return o
}

// wantLookup checks the row of id. The zero row stands for "not found".
func wantLookup(t *testing.T, o openLedger, id string, want Receipt) {
	t.Helper()
	row, found, err := o.Lookup(t.Context(), "k", id)

	assert.NoError(t, err)
	assert.Equal(t, row, want)
	assert.Equal(t, found, want != Receipt{})
}

// lookupError returns the error of a Lookup, and checks that it has no other result.
func lookupError(t *testing.T, o openLedger, ctx context.Context, key, id string) error {
	t.Helper()
	row, found, err := o.Lookup(ctx, key, id)

	assert.Equal(t, row, Receipt{})
	assert.Equal(t, found, false)
	return err
}

func TestAccurateLookup_FindsWrittenAndWaitingRowsAndWritesNothing(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		for _, window := range []int{0, 5} {
			table := newTable()
			l := newLedger(t, table, outbox.Config{Window: window})
			o := l.openUnswept()

			written := l.mustCall(payIn, overdraw)[0].Result.Row
			table.rowFault = down
			waiting := l.mustCall(payOut)[0].Result.Row
			writes := table.swaps + table.rowWrites

			for range 2 { // The second time, the outbox is closed.
				wantLookup(t, o, payIn.ID, written)
				wantLookup(t, o, payOut.ID, waiting)
				wantLookup(t, o, overdraw.ID, Receipt{})
				assert.Must(t, o.Close(t.Context()))
			}
			assert.Equal(t, table.swaps+table.rowWrites, writes)
		}
	})
}

func TestLookupForgetsWhatHasLeftTheWindow(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		table := newTable()
		table.rowFault = down
		l := newLedger(t, table, outbox.Config{Window: 1})
		o := l.openUnswept()

		older := l.mustCall(payIn)[0].Result.Row
		newer := l.mustCall(payOut)[0].Result.Row
		wantLookup(t, o, payIn.ID, older)

		table.rowFault = nil
		l.resume()
		wantLookup(t, o, payIn.ID, Receipt{})
		wantLookup(t, o, payOut.ID, newer)
		assert.Equal(t, table.finds, 0)
	})
}

func TestLookupNeitherLoadsAStateNorWaitsForABatch(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		table := outbox.InMemory[Receipt]()
		adopted := Receipt{Payment: Payment{ID: "adopted"}}
		assert.Must(t, table.Insert(t.Context(), "k", []Entry{{ID: "adopted", Row: adopted}})[0])

		loaded := make(chan Account)
		l := newLedger(t, table, outbox.Config{})
		l.write = outbox.StartFrom(l.write, func(context.Context, string) (Account, error) { return <-loaded, nil })
		o := l.openUnswept()

		submitted := make(chan Outcome)
		go func() { submitted <- assert.Value(o.Submit(t.Context(), payIn)) }()
		synctest.Wait()
		wantLookup(t, o, "adopted", adopted)
		wantLookup(t, o, payIn.ID, Receipt{})

		loaded <- Account{Cents: 7}
		wantLookup(t, o, payIn.ID, (<-submitted).Result.Row)
	})
}

func TestAccurateLookup_ReturnsNoUnconfirmedRow(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		table := &replicated{table: newTable(), standbyErr: errNoStandby}
		l := newLedger(t, table, outbox.Config{})
		o := l.openUnswept()
		row := l.mustCall(payIn)[0].Result.Row

		assert.ErrorIs(t, lookupError(t, o, t.Context(), "k", payIn.ID), errNoStandby)
		wantLookup(t, o, "absent", Receipt{})

		table.standbyErr = nil
		wantLookup(t, o, payIn.ID, row)
	})
}

func TestAccurateLookup_AFailedReadIsAnError(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		ctx, table := t.Context(), newTable()
		o := newLedger(t, table, outbox.Config{}).openUnswept()

		assert.ErrorIs(t, lookupError(t, o, ctx, "", "a"), backends.ErrInvalid)
		assert.ErrorIs(t, lookupError(t, o, ctx, "k", ""), backends.ErrInvalid)
		assert.ErrorIs(t, lookupError(t, o, endedContext(), "k", "a"), context.Canceled)

		for _, fault := range []error{errDown, backends.ErrInvalid, backends.ErrUndecodable} {
			table.findFault = func([]string) error { return fault }
			assert.ErrorIs(t, lookupError(t, o, ctx, "k", "a"), fault)
		}

		table.findFault = func([]string) error { panic("a bug") }
		assert.ErrorContains(t, lookupError(t, o, ctx, "k", "a"), "panic")
	})
}
