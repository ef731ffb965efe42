package service_test

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/retention"
)

// removing makes the service remove the accounts with the note "closed", once they are two seconds old.
func removing(d *service.Definition) {
	d.Retention = service.Retention{Entries: time.Second, IDs: 2 * time.Second}
	d.Finished = func(state any) bool { return slices.Contains(state.(account).Notes, "closed") }
}

// hurry shortens the margins of retention to a few seconds, for the services that are opened afterwards.
func (db *database) hurry() {
	db.openContext = context.WithValue(db.Context(), retention.HurryKey{}, 3600)
}

// expiry is long enough for a service with [removing] and [database.hurry] to remove a key.
const expiry = 30 * time.Second

func TestOpenChecksTheRetentionPolicy(t *testing.T) {
	retaining := func(policy service.Retention) option {
		return func(d *service.Definition) { d.Retention = policy }
	}

	run(t, func(db *database) {
		for policy, want := range map[service.Retention]string{
			{Entries: time.Second - 1}:                   "at least a second",
			{IDs: time.Hour}:                             "at least a second",
			{Entries: time.Second, IDs: time.Second - 1}: "at least Entries",
			{Entries: time.Second, Rate: -1}:             "Rate is negative",
		} {
			assert.ErrorContains(db, assert.Err(db.tryOpen(retaining(policy))), want)
		}

		shortest := retaining(service.Retention{Entries: time.Second})
		assert.ErrorContains(db, assert.Err(db.tryOpen(removing, shortest)), "Finished needs Retention.IDs")
		db.open(shortest).close()
		db.open(retaining(service.Retention{Entries: time.Second, IDs: time.Second})).close()

		for _, namespace := range []string{bankName, retention.Namespace} {
			db.wrap = func(e engine) durable.Kind {
				if e.namespace == namespace {
					return withoutOptions(e)
				}
				return e
			}
			assert.ErrorIs(db, assert.Err(db.tryOpen(shortest)), errors.ErrUnsupported)
		}
	})
}

func TestRetentionRemovesOnlyKeysThatAreFinishedDeletedOrUnused(t *testing.T) {
	run(t, func(db *database) {
		db.hurry()
		b := db.open(removing)
		b.apply("finished", change{Add: 5}, change{Note: "closed"})
		b.apply("unused", change{Add: -1}, change{})
		b.apply("deleted", change{Add: 5})
		b.delete("deleted")
		b.apply("open", change{Add: 5}, change{Add: -9})
		b.apply("emptied", change{Add: 5}, change{Add: -5})
		b.apply("emptied and rejected", change{Add: 5}, change{Add: -5}, change{Add: -1}, change{Add: -1})

		sleep(expiry)
		keys, err := b.ListKeys(db.Context(), "", "", 10)
		assert.Must(db, err)
		assert.EqualSlices(db, keys, []string{"emptied", "emptied and rejected", "open"})
		assert.Equal(db, db.log("deleted").Len, 0)
		assert.Equal(db, db.log("open").First, 1)
		assert.NoError(db, b.Health(db.Context(), time.Minute))

		// The cached head has gone with the key.
		assert.Equal(db, db.count(opCommit, func() { b.apply("finished", change{Add: 1}) }), 1)
		assert.DeepEqual(db, b.account("finished"), account{Balance: 1})
	})
}

func TestRetentionKeepsAKeyThatIsUsedDuringItsVisit(t *testing.T) {
	for name, used := range map[string]change{"a deposit": {Add: 5}, "a rejection": {Add: -5}} {
		runCase(t, name, func(db *database) {
			db.hurry()
			writer := db.open()
			writer.apply("a", change{Note: "closed"})
			sleep(3 * time.Second)

			// The first read is that of the visit, and the second loads the state for Finished.
			reads := 0
			db.on(bankName, opRead, func(call) error {
				reads++
				if reads == 2 {
					return assert.Err(writer.submit("a", "late", used))
				}
				return nil
			})

			db.open(removing)
			for db.log("a").Len == 1 {
				sleep(100 * time.Millisecond)
			}
			assert.Equal(db, db.log("a").Len, 2)
		})
	}
}

func (db *database) unusedFlags(key string) (flags []bool) {
	for _, row := range db.rows(key) {
		flags = append(flags, row.Entry.Unused)
	}
	return flags
}

func TestEachEntryRecordsWhetherItsKeyWasUnusedUntilThen(t *testing.T) {
	commands := []any{change{Add: -1}, change{}, change{Add: -1}, change{Add: 1}, change{Add: -1}, change{}, change{}}
	want := []bool{false, true, true, false, false, false, false}

	runCase(t, "one by one", func(db *database) {
		db.open(removing).apply("a", commands...)
		assert.EqualSlices(db, db.unusedFlags("a"), want)
	})

	runCase(t, "in one batch", func(db *database) {
		requests := deposits("a", numbers(len(commands))...)
		for i, command := range commands {
			requests[i].Command = command
		}

		db.open(removing).submitAll(requests)
		assert.EqualSlices(db, db.unusedFlags("a"), want)
	})

	runCase(t, "after a failed read", func(db *database) {
		b := db.open(removing)
		b.apply("a", change{})
		db.failOnce(bankName, opEntries)
		b.apply("a", change{})
		assert.EqualSlices(db, db.unusedFlags("a"), []bool{false, true})
	})

	runCase(t, "not in a service that removes no keys", func(db *database) {
		db.open().apply("a", change{}, change{})
		assert.EqualSlices(db, db.unusedFlags("a"), []bool{false, false})
	})

	runCase(t, "not in a deleted key", func(db *database) {
		b := db.open(removing)
		b.delete("a")
		b.apply("a", change{})
		assert.EqualSlices(db, db.unusedFlags("a"), []bool{false, false})
	})
}

func TestTheLastEntryIsReadOnlyForAKeyInTheZeroState(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(removing)
		b.apply("funded", change{Add: 5})
		b.apply("emptied", change{Add: 5}, change{Add: -5})

		// A delivery never starts from a cached head, so it has to find out whether its key is unused.
		entryReads := func(key string) int {
			return db.count(opEntries, func() { assert.Must(db, assert.Err(b.deliver(message(key, "m", 1)))) })
		}
		assert.Equal(db, entryReads("funded"), 0)
		assert.Equal(db, entryReads("emptied"), 1)
	})
}

func TestATimerWithAReplyUsesItsSender(t *testing.T) {
	reply := []any{change{Add: 1}}
	later := time.Date(2001, 1, 1, 0, 0, 0, 0, time.UTC)

	for name, test := range map[string]struct {
		send   service.Send
		unused bool
	}{
		"if accepted": {service.Send{At: later, IfAccepted: reply}, false},
		"if rejected": {service.Send{At: later, IfRejected: reply}, false},
		"both":        {service.Send{At: later, IfAccepted: reply, IfRejected: reply}, false},
		"no reply":    {service.Send{At: later}, true},
		"no timer":    {service.Send{IfRejected: reply}, true},
	} {
		runCase(t, name, func(db *database) {
			test.send.To = "b"
			test.send.Command = change{}
			b := db.open(removing, sending(reflect.TypeFor[change](), func() (service.Send, error) { return test.send, nil }))

			b.apply("a", change{}, change{})
			assert.Equal(db, db.lastRow("a").Entry.Unused, test.unused)
		})
	}
}

func TestRetentionKeepsAFinishedKeyWhileAnotherServiceMayDeliverToIt(t *testing.T) {
	run(t, func(db *database) {
		db.hurry()
		shop := db.open(withName("shop"), withViews(routeTo(bankName, "pay")))
		shop.apply("a", change{Add: 10}, pay("pay", 3))
		shop.close()

		b := db.open(removing)
		b.apply("payee", change{Note: "closed"})
		sleep(expiry)
		assert.Equal(db, db.log("payee").Len, 1)
	})
}

func TestRetentionConvertsAStateBeforeItTrimsAndThenDropsTheOldOne(t *testing.T) {
	run(t, func(db *database) {
		db.open().submitAll(deposits("a", "1", "2"))
		b := db.open(doubling(1), func(d *service.Definition) { d.Retention.Entries = time.Second })

		sleep(5 * time.Second)
		assert.Equal(db, db.log("a").State.State, `{"Balance":4}`)

		b.apply("a", change{Add: 1})
		sleep(5 * time.Second)
		assert.Equal(db, db.log("a").State, envelope.Head{Version: 1, State: `{"Balance":6}`})
	})
}

func TestHealthReportsAKeyThatRetentionCannotTrim(t *testing.T) {
	run(t, func(db *database) {
		db.writeDeposits(2, envelope.Head{State: `"other"`}, 0)
		b := db.open(func(d *service.Definition) { d.Retention.Entries = time.Second })

		sleep(5 * time.Second)
		assert.ErrorContains(db, b.Health(db.Context(), time.Hour), "goferry: retention")
		assert.Equal(db, db.log("a").First, 0)
	})
}
