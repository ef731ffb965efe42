package outbox_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/callctx"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
)

// overtaken is a table on which another process acts between each Get and Find.
type overtaken struct {
	outbox.Table[Receipt]
	beforeFind func()
}

func (o overtaken) Find(ctx context.Context, key string, ids []string) (map[string]Receipt, error) {
	o.beforeFind()
	return o.Table.Find(ctx, key, ids)
}

var (
	payIn    = Payment{ID: "in", Cents: 500}
	payOut   = Payment{ID: "out", Cents: -300}
	overdraw = Payment{ID: "too much", Cents: -9000}
)

func TestOneOrder_AWithdrawalSeesTheDepositThatWasAcknowledgedBeforeIt(t *testing.T) {
	t.Parallel()
	for _, table := range []outbox.Table[Receipt]{newTable(), outbox.InMemory[Receipt]()} {
		other := newLedger(t, table, outbox.Config{})
		l := newLedger(t, overtaken{table, func() { other.mustCall(payIn) }}, outbox.Config{Retry: noRetries})

		outcomes := l.mustCall(payIn, payOut)
		assert.Equal(t, outcomes[0].Result.Duplicate, true)
		assert.NoError(t, outcomes[1].Result.Rejection)
		assert.Equal(t, l.record().State.Cents, 200)
	}
}

func TestABusyKeyIsReadAgainOnlyOnce(t *testing.T) {
	t.Parallel()
	other := newLedger(t, newTable(), outbox.Config{})
	other.mustCall(payIn)

	finds := 0
	busy := overtaken{other.table, func() {
		finds++
		other.mustCall(payments(finds, finds+1)...)
	}}

	assert.ErrorIs(t, newLedger(t, busy, outbox.Config{}).mustCall(payIn, overdraw)[1].Result.Rejection, outboxtest.ErrOverdrawn)
	assert.Equal(t, finds, 2)
}

func TestOtherBatchesAreReadOnce(t *testing.T) {
	t.Parallel()
	table, waiting := newTable(), Payment{ID: "waiting"}
	l := newLedger(t, table, outbox.Config{})
	l.mustCall(payIn)
	table.rowFault = down
	l.mustCall(waiting)

	for _, batch := range [][]Payment{
		{payIn}, {overdraw}, {overdraw, payIn}, {payIn, waiting}, {waiting, overdraw, payIn}, {payIn, overdraw, payOut},
	} {
		table.finds = 0
		l.mustCall(batch...)
		assert.Equal(t, table.finds, 1)
	}
}

// replicated is a table whose records are durable only once a standby has them.
type replicated struct {
	*table
	standbyErr error
	waits      int
}

func (r *replicated) Get(ctx context.Context, key string) ([]byte, string, error) {
	callctx.ConfirmLater(ctx, func(context.Context) error {
		r.waits++
		return r.standbyErr
	})
	return r.table.Get(ctx, key)
}

var errNoStandby = errors.New("the standby is down")

func TestDurableAnswers_NothingReliesOnAnUnconfirmedRecord(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		for _, window := range []int{0, 5} {
			table := &replicated{table: newTable(), standbyErr: errNoStandby}
			l := newLedger(t, table, outbox.Config{Window: window, MaxRows: 2})
			write := l.write.Provide(table)

			table.rowFault = down
			l.mustCall(payIn)
			l.mustCall(payIn, payOut)
			assert.Equal(t, table.waits, 0)
			table.rowFault = nil

			for _, input := range []Payment{payIn, overdraw} {
				_, err := l.call(input)
				assert.ErrorIs(t, err, errNoStandby)
				assert.Equal(t, failure.IsNotWritten(err) || failure.IsPermanent(err), false)
			}
			assert.ErrorIs(t, assert.Err(write.Await(forAMinute(t), "k", payIn.ID)), errNoStandby)
			assert.ErrorIs(t, assert.Err(write.Resume(t.Context(), "k")), errNoStandby)
			assert.ErrorIs(t, assert.Err(l.call(Payment{ID: "needs room"})), errNoStandby)
			assert.Equal(t, len(table.rows), 0)

			table.standbyErr, table.waits = nil, 0
			assert.Equal(t, assert.Value(write.Await(forAMinute(t), "k", payIn.ID)), projected.Committed)
			assert.Equal(t, table.waits, 1)
			assert.Equal(t, l.mustCall(payIn)[0].Status, projected.Projected)
		}
	})
}

func forAMinute(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// wantUndecodable checks the error of an input that meets data of a newer build.
func wantUndecodable(t *testing.T, err error, accepted bool) {
	t.Helper()
	assert.MustErrorIs(t, err, backends.ErrUndecodable)
	assert.Equal(t, failure.IsPermanent(err), true)
	assert.Equal(t, failure.IsNotWritten(err), !accepted)
	assert.Equal(t, failure.IsBadInput(err), false)
	assert.Equal(t, strings.Contains(err.Error(), "accepted before"), accepted)
	assert.Equal(t, strings.Contains(err.Error(), "not written"), !accepted)
}

func TestAnUndecodableRowFailsOnlyItsDuplicate(t *testing.T) {
	t.Parallel()
	table := newTable()
	l := newLedger(t, table, outbox.Config{})
	l.mustCall(payIn)
	table.findFault = undecodableRow(payIn.ID)

	errs := submitAll(l, Payment{ID: "a"}, payIn, payOut)
	assert.NoError(t, errors.Join(errs[0], errs[2]))
	wantUndecodable(t, errs[1], true)
}

func undecodableRow(id string) func([]string) error {
	return func(ids []string) error {
		if slices.Contains(ids, id) {
			return backends.ErrUndecodable
		}
		return nil
	}
}

func TestAnUndecodableRecordStillKnowsItsDuplicates(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		window    int
		rowFault  func(Entry) error
		findFault func([]string) error
	}{
		"in the table":         {},
		"undecodable there":    {findFault: undecodableRow(payIn.ID)},
		"waiting in an outbox": {rowFault: down},
		"in a window":          {window: 5},
	} {
		t.Run(name, func(t *testing.T) {
			table := &replicated{table: newTable()}
			table.rowFault = test.rowFault
			l := newLedger(t, table, outbox.Config{Window: test.window, Retry: noRetries})
			l.mustCall(payIn)

			table.records["k"] = []byte(strings.ReplaceAll(string(table.records["k"]), "Entries", "Newer"))
			table.findFault = test.findFault
			errs := submitAll(l, payIn, payOut)
			wantUndecodable(t, errs[0], true)
			wantUndecodable(t, errs[1], false)

			table.standbyErr = errNoStandby
			assert.ErrorIs(t, assert.Err(l.call(payIn)), errNoStandby)
		})
	}
}

func TestAnUndecodableRecordIsNotFinalWhileTheRowsAreDown(t *testing.T) {
	t.Parallel()
	table := newTable()
	table.records["k"] = []byte(`{"version":1,"state":{"Newer":1}}`)
	table.findFault = func([]string) error { return errDown }

	_, err := newLedger(t, table, outbox.Config{Retry: noRetries}).call(payIn)
	assert.ErrorIs(t, err, errDown)
	assert.Equal(t, failure.IsPermanent(err), false)
}
