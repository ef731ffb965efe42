package outbox_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// These tests keep a second view beside an outbox, in the two ways that the documentation describes.

// index is a view that can be down.
type index struct {
	mu      sync.Mutex
	isDown  bool
	account Account
	writes  int // those that were tried
	ids     map[string]bool
}

func (i *index) use(change func()) error {
	i.mu.Lock()
	defer i.mu.Unlock()

	i.writes++
	if i.isDown {
		return errDown
	}
	change()
	return nil
}

func (i *index) comeBack() {
	i.mu.Lock()
	defer i.mu.Unlock()

	i.isDown = false
}

// withIndex returns l with a Project that first writes the state to view.
func (l ledger) withIndex(view *index) ledger {
	original := l.write.Project

	l.write.Project = func(
		table outbox.Table[Receipt], ctx context.Context, key string, record outbox.Record[Account, Receipt],
	) (map[string]error, error) {
		err := view.use(func() {
			if record.State.Entries > view.account.Entries {
				view.account = record.State
			}
		})
		if err != nil {
			return nil, err
		}
		return original(table, ctx, key, record)
	}
	return l
}

// indexed is a table that copies each row to a view.
type indexed struct {
	outbox.Table[Receipt]

	view *index
}

func (t indexed) Insert(ctx context.Context, key string, entries []Entry) []error {
	err := t.view.use(func() {
		for _, entry := range entries {
			t.view.ids[entry.ID] = true
		}
	})
	if err != nil {
		return slices.Repeat([]error{err}, len(entries))
	}
	return t.Table.Insert(ctx, key, entries)
}

// fillUp submits inputs while the view is down, until the record is full and one more has failed.
func fillUp(t *testing.T, wallets openLedger) {
	t.Helper()

	for batch := range slices.Chunk(payments(0, 1000), 250) {
		outcomes, errs := wallets.SubmitAll(t.Context(), batch)
		for i, outcome := range outcomes {
			assert.Must(t, errs[i])
			assert.Equal(t, outcome.Status, projected.Committed)
		}
	}

	_, err := wallets.Submit(t.Context(), Payment{ID: "one too many", Cents: 1})
	assert.ErrorIs(t, err, outbox.ErrFull)
	assert.ErrorIs(t, err, errDown)

	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	assert.Equal(t, assert.Value(wallets.Await(ctx, "k", "id-0000")), projected.Committed)
}

func TestAFullRecordStaysPendingUntilAReplacedProjectSucceeds(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		view := &index{isDown: true}
		wallets := newLedger(t, newTable(), outbox.Config{}).withIndex(view).open(outbox.Options{})
		fillUp(t, wallets)

		view.comeBack()
		assert.Equal(t, assert.Value(wallets.Await(t.Context(), "k", "id-0999")), projected.Projected)
		assert.Equal(t, view.account, Account{Entries: 1000, Cents: 1000})
	})
}

func TestAWrapperOfInsertCopiesEveryRow(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		view := &index{isDown: true, ids: map[string]bool{}}
		wallets := newLedger(t, indexed{outbox.InMemory[Receipt](), view}, outbox.Config{}).open(outbox.Options{})
		fillUp(t, wallets)

		view.comeBack()
		assert.Equal(t, assert.Value(wallets.Await(t.Context(), "k", "id-0999")), projected.Projected)
		assert.Equal(t, len(view.ids), 1000)
	})
}

func TestABatchMakesRoomThroughAReplacedProject(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		view := &index{isDown: true}
		l := newLedger(t, newTable(), outbox.Config{MaxRows: 2}).withIndex(view)
		l.mustCall(payments(0, 2)...)

		view.comeBack()
		view.writes = 0

		assert.Equal(t, l.mustCall(payments(2, 3)...)[0].Status, projected.Projected)
		assert.Equal(t, view.account, Account{Entries: 3, Cents: 3})
		assert.Equal(t, view.writes, 2) // One has made room.
	})
}

func TestRetryLimitsTheAttemptsToMakeRoomThroughAReplacedProject(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		view := &index{isDown: true}
		l := newLedger(t, newTable(), outbox.Config{MaxRows: 2}).withIndex(view)
		l.write.Retry = schedule.Recurs(0)
		l.mustCall(payments(0, 2)...)

		view.writes = 0

		assert.ErrorIs(t, assert.Err(l.call(payments(2, 3)...)), outbox.ErrFull)
		assert.Equal(t, view.writes, 1)
	})
}

func TestAPanicOfAReplacedProjectLeavesTheRecordFull(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		l := newLedger(t, newTable(), outbox.Config{MaxRows: 2})
		l.write.Project = func(outbox.Table[Receipt], context.Context, string, outbox.Record[Account, Receipt]) (map[string]error, error) {
			panic("a bug in the view")
		}
		l.mustCall(payments(0, 2)...)

		_, err := l.call(payments(2, 3)...)
		assert.ErrorIs(t, err, outbox.ErrFull)
		assert.Equal(t, failure.IsNotWritten(err), true)
		assert.Equal(t, failure.IsPermanent(err), false)
	})
}

func TestAReplacedProjectSeesNoFullRecordThatAFailoverCanLose(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		view, primary := &index{isDown: true}, newTable()
		l := newLedger(t, primary, outbox.Config{MaxRows: 2}).withIndex(view)
		l.mustCall(payments(0, 2)...)

		view.comeBack()
		l.table = &replicated{table: primary, standbyErr: errNoStandby}

		assert.ErrorIs(t, assert.Err(l.call(payments(2, 3)...)), errNoStandby)
		assert.Equal(t, view.account, Account{})
	})
}

func TestAReplacedProjectSeesOnlyTheStoredStateOfAFullRecord(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		changeInPlace := func(latest []string, m memo) ([]string, memo, error) {
			return append(latest[:0], m.ID), m, nil
		}
		write := outbox.New(memo.id, changeInPlace, outbox.Config{MaxRows: 1, Retry: noRetries})

		var seen []string
		write.Project = func(_ outbox.Table[memo], _ context.Context, _ string, record outbox.Record[[]string, memo]) (map[string]error, error) {
			seen = append(seen, record.State...)
			return nil, errDown
		}

		provided := write.Provide(outbox.InMemory[memo]())
		assert.Value(provided.Call(t.Context(), "k", []memo{{ID: "stored"}}))

		seen = nil
		assert.ErrorIs(t, assert.Err(provided.Call(t.Context(), "k", []memo{{ID: "refused"}})), outbox.ErrFull)
		assert.EqualSlices(t, seen, []string{"stored"})
	})
}
