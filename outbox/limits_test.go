package outbox_test

import (
	"context"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// These tests show the limits that docs/outbox.md states, and that its advice works.

func TestLimitProcessesStarveOnAHotKey(t *testing.T) {
	skipScenesIfShort(t)
	failures := func(processes int, lanes ferry.Config, retry schedule.Schedule) int {
		got := scene{processes: processes, rate: 400, seconds: 20, lanes: lanes, retry: retry}.play(t)
		return got.count(answer.failed)
	}

	var byDefault schedule.Schedule
	if failures(2, ferry.Config{}, byDefault) == 0 || failures(2, ferry.Config{MaxBatch: 100}, byDefault) == 0 {
		t.Error("no input has failed, so the manual is out of date")
	}

	assert.Equal(t, failures(1, ferry.Config{}, byDefault), 0)

	const attempt = 5 * roundTrip
	advised := schedule.Spaced(attempt).JitteredBetween(0, 1).And(schedule.Recurs(30))
	for _, processes := range []int{2, 4, 8} {
		assert.Equal(t, failures(processes, ferry.Config{Linger: time.Duration(processes) * attempt}, advised), 0)
	}
}

func TestLimitATopicGetsARowAboutOncePerProcess(t *testing.T) {
	skipScenesIfShort(t)

	got := scene{processes: 3, rate: 20, seconds: 60, topic: true}.play(t)
	if got.writesPerEntry < 2 || got.writesPerEntry > 4 {
		t.Errorf("got %.2f row writes per entry, want about 3", got.writesPerEntry)
	}
}

// lateSwap is a table whose Swap times out, and is applied when land is called.
type lateSwap struct {
	*table
	land func() error
}

func (l *lateSwap) Swap(ctx context.Context, key, token string, body []byte, pending bool) (string, error) {
	l.land = func() error { return assert.Err(l.table.Swap(ctx, key, token, body, pending)) }
	return "", context.DeadlineExceeded
}

func TestLimitARejectionAfterAnUnknownOutcomeIsNotFinal(t *testing.T) {
	t.Parallel()
	payout := Payment{ID: "out", Cents: -5}

	for _, fenced := range []bool{false, true} {
		late := &lateSwap{table: newTable()}
		_, err := newLedger(t, late, outbox.Config{Retry: noRetries}).call(Payment{ID: "in", Cents: 5}, payout)
		assert.Equal(t, err != nil && !failure.IsNotWritten(err), true)

		l := newLedger(t, late.table, outbox.Config{})
		assert.ErrorIs(t, l.mustCall(payout)[0].Result.Rejection, outboxtest.ErrOverdrawn)
		if fenced { // The advice: store the refusal as a row.
			l.mustCall(Payment{ID: payout.ID})
		}

		assert.Equal(t, late.land() != nil, fenced)
		assert.Equal(t, l.mustCall(payout)[0].Result.Row.Payment == payout, !fenced)
	}
}

func TestLimitAwaitDoesNotKnowAnInputThatLeftTheWindow(t *testing.T) {
	t.Parallel()
	l := newLedger(t, newTable(), outbox.Config{Window: 1})
	l.mustCall(Payment{ID: "a", Cents: 5})
	l.mustCall(Payment{ID: "b"})

	status, err := l.write.Provide(l.table).Await(t.Context(), "k", "a")
	assert.Must(t, err)
	assert.Equal(t, status, projected.Unknown)
	assert.Equal(t, l.mustCall(Payment{ID: "a", Cents: 5})[0].Result.Row.After.Cents, 10)
}

func TestLimitAFullRequestOfBadRowsIsBisectedByEveryBatch(t *testing.T) {
	t.Parallel()
	for bad, want := range map[int]int{99: 1, 100: 200} {
		inserts := 0
		table := &interrupted{table: newTable(), afterInsert: func() { inserts++ }}
		table.rowFault = func(e Entry) error {
			if e.ID == "good" {
				return nil
			}
			return backends.ErrInvalid
		}
		l := newLedger(t, table, outbox.Config{})
		l.mustCall(payments(0, bad)...)

		inserts = 0
		assert.Equal(t, l.mustCall(Payment{ID: "good"})[0].Status, projected.Projected)
		assert.Equal(t, inserts, want)
	}
}

func TestLimitASlowInsertBringsBackARowOfADeletedKey(t *testing.T) {
	t.Parallel()
	l, table := downLedger(t)
	slow := l.record()
	table.rowFault = nil
	l.resume()
	clear(table.records)
	clear(table.rows)

	assert.ErrorIs(t, assert.Err(l.write.Project(table, t.Context(), "k", slow)), backends.ErrConflict)
	assert.Equal(t, len(table.records), 0)
	assert.Equal(t, l.mustCall(payments(0, 1)...)[0].Result.Duplicate, true)

	clear(table.rows) // The advice: delete the rows again.
	assert.Equal(t, l.mustCall(payments(0, 1)...)[0].Result.Duplicate, false)
}

func TestLimitACommitWithoutAWindowErasesIt(t *testing.T) {
	t.Parallel()
	table := newTable()
	with, without := newLedger(t, table, outbox.Config{Window: 100}), newLedger(t, table, outbox.Config{})
	with.mustCall(payIn)
	without.mustCall(payOut)

	assert.Equal(t, with.mustCall(payIn)[0].Result.Duplicate, false)
}
