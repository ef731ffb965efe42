package outbox_test

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/schedule"
)

// newDamagedLedger returns a ledger with the rows "good", "old" and "stored<old", and with the waiting row "waits<old". The row
// "old" cannot be decoded, and no row can have the ID "?".
func newDamagedLedger(t *testing.T, config outbox.Config) (ledger, *table) {
	table := newTable()
	setup := newRefsLedger(t, table, outbox.Config{Retry: noRetries})
	setup.mustCall(paymentsOf("good old stored<old")...)
	table.rowFault = down
	setup.mustCall(paymentsOf("waits<old")...)

	table.findFault = func(ids []string) error { return cmp.Or(undecodableRow("old")(ids), refusingID("?")(ids)) }
	return newRefsLedger(t, table, config), table
}

// wantUndecodableInput checks the error of an input that has met something undecodable.
func wantUndecodableInput(t *testing.T, id string, err error, wasAccepted bool) {
	t.Helper()
	saysAccepted := strings.Contains(fmt.Sprint(err), "accepted before")

	if !errors.Is(err, backends.ErrUndecodable) || saysAccepted != wasAccepted || failure.IsNotWritten(err) == wasAccepted || failure.IsBadInput(err) {
		t.Errorf("%s: got %v, want ErrUndecodable for an input that is not bad (accepted before: %t)", id, err, wasAccepted)
	}
}

func TestAnUndecodableRowFailsTheInputsThatHaveOrNameIt(t *testing.T) {
	t.Parallel()
	wasAccepted := map[string]bool{
		"new<old":          false,
		"new<good,old,zzz": false,
		"new<?,old":        false,
		"old":              true,
		"stored<old":       true,
		"waits<old":        true,
	}

	for _, maxRequest := range []int{2, 100} {
		for id, accepted := range wasAccepted {
			if maxRequest == 2 && id == "new<?,old" {
				continue // Its first request makes it a bad input.
			}
			l, _ := newDamagedLedger(t, outbox.Config{Retry: noRetries, MaxRequest: maxRequest})

			_, err := l.call(paymentsOf(id)...)
			wantUndecodableInput(t, id, err, accepted)
			assert.ErrorContains(t, err, `the row with the ID "old"`)

			_, err = l.call(paymentsOf("before " + id)...)
			wantUndecodableInput(t, id, err, accepted)

			outcomes, errs := l.submitAsOneBatch("before<good good " + id + " after<good")
			wantUndecodableInput(t, id, errs[2], accepted)
			assert.NoError(t, errors.Join(errs[0], errs[1], errs[3]))
			assert.Equal(t, outcomes[1].Result.Duplicate, true)
			assert.Equal(t, l.record().State.Entries, 6)
		}
	}
}

func TestAnUndecodableRecordCallsNoInputAcceptedForItsRefs(t *testing.T) {
	t.Parallel()
	const ids = "new<good new<old stored<old waits<old good"
	wasAccepted := []bool{false, false, true, true, true}

	l, table := newDamagedLedger(t, outbox.Config{Retry: noRetries})
	table.records["k"] = []byte(strings.Replace(string(table.records["k"]), `"state":{`, `"state":{"Newer":1,`, 1))

	_, errs := l.submitAsOneBatch(ids)
	for i, payment := range paymentsOf(ids) {
		wantUndecodableInput(t, payment.ID, errs[i], wasAccepted[i])
		wantUndecodableInput(t, payment.ID, assert.Err(l.call(payment)), wasAccepted[i])
	}
}

// failingFirst returns a findFault that fails with errs in turn, and then succeeds.
func failingFirst(errs ...error) func([]string) error {
	return func([]string) (err error) {
		if len(errs) > 0 {
			err, errs = errs[0], errs[1:]
		}
		return err
	}
}

func TestTheSearchForAnUndecodableRowGivesNoFalseAnswer(t *testing.T) {
	t.Parallel()
	for name, faults := range map[string][]error{
		"the row has been repaired": {backends.ErrUndecodable},
		"the search fails":          {backends.ErrUndecodable, errDown},
	} {
		t.Run(name, func(t *testing.T) {
			l, table := newDamagedLedger(t, outbox.Config{Retry: noRetries})
			table.findFault = failingFirst(faults...)
			_, err := l.call(paymentsOf("new<old")...)

			assert.Equal(t, failure.IsNotWritten(err), true)
			assert.Equal(t, failure.IsPermanent(err), false)

			l = newRefsLedger(t, table, outbox.Config{Retry: schedule.Recurs(1)})
			table.findFault = failingFirst(faults...)
			assert.Equal(t, l.mustCall(paymentsOf("new<old")...)[0].Result.Row.Payment.Cents, 2)
		})
	}
}

func TestTheSearchForAnUndecodableRowNeedsTheRecord(t *testing.T) {
	t.Parallel()
	tx := &txTable{table: newTable()}
	tx.findFault = func([]string) error {
		tx.getErr = errDown
		return backends.ErrUndecodable
	}

	_, err := newRefsLedger(t, tx, outbox.Config{Retry: noRetries}).call(paymentsOf("new<old")...)

	assert.ErrorIs(t, err, errDown)
	assert.Equal(t, failure.IsNotWritten(err), true)
	assert.Equal(t, tx.takeRequests(), "get find get")
}
