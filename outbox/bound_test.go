package outbox_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
)

// entrySize is the size in an outbox of the entry of one of the first nine payments, with its comma.
const entrySize = len(`{"id":"id-0000","row":{"Payment":{"ID":"id-0000","Cents":1,"Call":0},"After":{"Entries":1,"Cents":1}}},`)

func TestBoundedOutbox_AFullOneRefusesUntilItsRowsAreWritten(t *testing.T) {
	t.Parallel()
	tests := []struct {
		limit     string
		config    outbox.Config
		maxRecord int
	}{
		{"MaxRows (5)", outbox.Config{MaxRows: 5}, 0},
		{fmt.Sprintf("MaxBytes (%d)", 5*entrySize+1), outbox.Config{MaxBytes: 5*entrySize + 1}, 0},
		{"the store's limit", outbox.Config{}, 6 * entrySize},
	}
	for _, test := range tests {
		for _, cause := range []error{errDown, backends.ErrInvalid, &backends.Error{Class: backends.ErrConflict}} {
			synctest.Test(t, func(t *testing.T) {
				table := newTable()
				table.maxRecord = test.maxRecord
				table.rowFault = func(Entry) error { return cause }
				l := newLedger(t, table, test.config)
				l.mustCall(payments(0, 3)...)
				l.mustCall(payments(3, 5)...)

				_, err := l.call(payments(5, 6)...)
				failed, _ := errors.AsType[*fold.Error](err)
				assert.Equal(t, failed.Attempts, 1)
				assert.ErrorIs(t, err, outbox.ErrFull)
				assert.ErrorIs(t, err, cause)
				if failure.IsPermanent(err) || failure.IsConflict(err) || !failure.IsNotWritten(err) {
					t.Errorf("got %v, want a transient refusal", err)
				}
				for _, want := range []string{"5 rows", test.limit, cause.Error()} {
					if !strings.Contains(err.Error(), want) {
						t.Errorf("got %q, want it to name %q", err, want)
					}
				}
				assert.Equal(t, l.mustCall(payments(0, 1)...)[0].Result.Duplicate, true)

				table.rowFault = nil // There is no sweeper.
				assert.Equal(t, l.mustCall(payments(5, 6)...)[0].Status, projected.Projected)
				assert.Equal(t, len(table.rows), 6)
				assert.Equal(t, l.record().State.Entries, 6)
			})
		}
	}
}

func TestTheDefaultBounds(t *testing.T) {
	t.Parallel()
	table := newTable()
	l := newLedger(t, table, outbox.Config{})
	large := func(size int) Payment { return Payment{ID: strings.Repeat("x", size/2)} } // An entry has its ID twice.

	l.mustCall(payments(0, 1000)...)
	assert.Equal(t, table.largestRequest, 100)
	l.mustCall(large(255 << 10))

	assert.ErrorIs(t, assert.Err(l.call(payments(1000, 2001)...)), backends.ErrTooLarge)
	assert.ErrorIs(t, assert.Err(l.call(large(256<<10))), backends.ErrTooLarge)
}

func TestAFerrySplitsABatchThatExceedsTheBound(t *testing.T) {
	t.Parallel()
	table := newTable()
	l := newLedger(t, table, outbox.Config{MaxRows: 5})

	assert.Must(t, errors.Join(submitAll(l, payments(0, 40)...)...))
	assert.Equal(t, len(table.rows), 40)
}

func TestTheStateDoesNotCountTowardsMaxBytes(t *testing.T) {
	t.Parallel()
	step := func(_ string, p Payment) (string, Receipt, error) { return strings.Repeat(p.ID, 1000), Receipt{}, nil }
	write := outbox.New(Payment.Ident, step, outbox.Config{MaxBytes: 100}).Provide(outbox.InMemory[Receipt]())

	assert.Must(t, assert.Err(write.Call(t.Context(), "k", []Payment{{ID: "a"}})))
}
