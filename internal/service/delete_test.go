package service_test

import (
	"reflect"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/facts"
)

func (b bank) delete(key string) {
	b.db.Helper()

	assert.Must(b.db, b.Delete(b.db.Context(), key))
	sleep(0)
}

func TestDeleteLeavesATombstoneAndTheIDs(t *testing.T) {
	run(t, func(db *database) {
		var view inbox
		b := db.open(withViews(view.awaited("table")))
		b.submitAll(deposits("a", "1", "2"))

		assert.Equal(db, db.count(opScrub, func() { b.delete("a") }), 1)
		assert.EqualSlices(db, db.ids("a"), []string{envelope.TombstoneID(2)})
		assert.Equal(db, view.got(), "a0 a1 a2")
		assert.Equal(db, b.balance("a"), 0)

		b.delete("a")
		assert.ErrorIs(db, assert.Err(b.submit("a", "1", change{Add: 1})), service.ErrTrimmed)
		assert.Equal(db, db.log("a").Len, 3)
	})
}

func TestAKeyWithoutALogGetsATombstoneOnlyIfABuildRemovesKeys(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()
		assert.Equal(db, db.count(opScrub, func() { b.delete("a") }), 0)
		assert.Equal(db, db.log("a").Len, 0)

		db.open(removing).close()
		removes, err := facts.Removes(db.Context(), db.logs(factsNamespace))
		assert.Must(db, err)
		assert.Equal(db, removes, true)

		db.fail(factsNamespace, opRead)
		assert.ErrorIs(db, b.Delete(db.Context(), "a"), errAway)
		db.heal()

		b.delete("a")
		assert.EqualSlices(db, db.ids("a"), []string{envelope.TombstoneID(0)})
	})
}

func TestDeleteFailsUntilTheAwaitedViewsHaveTheTombstone(t *testing.T) {
	run(t, func(db *database) {
		var view inbox
		b := db.open(withViews(view.awaited("table")))
		b.apply("a", change{Add: 1})

		view.failFrom(1)
		assert.ErrorContains(db, b.Delete(db.Context(), "a"), "a view may still have its rows")

		view.heal()
		b.delete("a")
		assert.Equal(db, view.got(), "a0 a1")
	})
}

func TestDeleteDoesNotRecreateAKeyThatIsPurgedMeanwhile(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()
		b.apply("a", change{Add: 1})
		db.once(bankName, opLookup, func() error {
			db.purge("a")
			return nil
		})

		b.delete("a")
		assert.Equal(db, db.log("a").Len, 0)
	})
}

func TestDeleteRefusesWhatItCannotDoSafely(t *testing.T) {
	run(t, func(db *database) {
		b := db.leaveMessage()
		assert.ErrorIs(db, b.Delete(db.Context(), ""), service.ErrInvalid)
		assert.ErrorIs(db, b.Delete(db.Context(), "a"), backends.ErrHeldUp)

		b.apply("c", change{Add: 1})
		b.close()
		assert.ErrorIs(db, b.Delete(db.Context(), "c"), ferry.ErrClosed)
		assert.EqualSlices(db, []int{b.balance("a"), b.balance("c")}, []int{7, 1})
	})
}

func TestOnlyEventsStartADeletedKeyAgain(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()
		b.apply("a", change{Add: 5})
		b.delete("a")

		b.apply("a", change{Add: -1}, change{})
		assert.Equal(db, db.log("a").State, envelope.Head{State: `{"Balance":0}`, Start: 2, Deleted: true})

		b.apply("a", change{Add: 1}, change{Add: 1})
		assert.Equal(db, db.log("a").State, envelope.Head{State: `{"Balance":2}`, Start: 4})
	})
}

func TestADeletedKeyReturnsAMessageWithoutStoringItsContent(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(withMessages)
		b.apply("b", change{Add: 1})
		b.delete("b")

		b.apply("a", change{Add: 10}, change{Add: -3, Peer: "b"})
		assert.EqualSlices(db, []int{b.balance("a"), b.balance("b")}, []int{10, 0})
		assert.DeepEqual(db, *db.lastRow("b").Entry, envelope.Entry{
			Time:      time.Now().UnixMicro(),
			From:      "a",
			Rejection: service.Deleted,
			Messages:  []envelope.Message{{To: "a", Compensation: []envelope.Value{added(3)}}},
		})
	})
}

func TestADeletedKeyRejectsAReplyAndReturnsNothing(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()
		b.apply("a", change{Add: 1})
		b.delete("a")

		assert.Must(db, assert.Err(b.deliver(refund("a", "1", 5, envelope.Cause{}))))
		assert.DeepEqual(db, *db.lastRow("a").Entry, envelope.Entry{Time: time.Now().UnixMicro(), From: "sender", Rejection: service.Deleted})
	})
}

func TestAKeyThatIsUsedAgainTakesOnlyTheRepliesToItsNewEntries(t *testing.T) {
	for name, erase := range map[string]func(bank){
		"deleted": func(b bank) { b.delete("a") },
		"purged":  func(b bank) { b.db.purge("a") },
	} {
		runCase(t, name, func(db *database) {
			b := db.open()
			newCause := func() envelope.Cause {
				b.apply("a", change{Add: 1})
				row := db.lastRow("a")
				return envelope.Cause{ID: row.ID, Offset: row.Pos, Time: row.Entry.Time}
			}

			old := newCause()
			erase(b)
			current := newCause()

			// A command's cause is an entry of another key, so it says nothing about this one.
			command := routed("a", "3", 1000)
			command.Cause = old

			assert.Must(db, assert.Err(b.deliver(refund("a", "1", 10, old), refund("a", "2", 100, current), command)))
			assert.Equal(db, b.balance("a"), 1101)
		})
	}
}

func TestATombstoneRunsTheRulesButABrokenRuleDoesNotPreventIt(t *testing.T) {
	run(t, func(db *database) {
		var ruleErr error
		b := db.open(func(d *service.Definition) {
			rule := func(_ *service.Model, key string, row envelope.Row) ([]service.Send, error) {
				if !envelope.IsTombstone(row.ID) {
					return nil, nil
				}
				return []service.Send{{To: "deletions", Command: change{Note: key}}}, ruleErr
			}
			d.Views = []service.View{service.Route("erase", bankName, reflect.TypeFor[change](), rule)}
		})
		b.apply("a", change{Add: 1})
		b.apply("b", change{Add: 1})

		b.delete("a")
		assert.Equal(db, len(db.lastRow("a").Entry.Sends), 1)
		assert.EqualSlices(db, b.account("deletions").Notes, []string{"a"})

		ruleErr = errBroken
		b.delete("b")
		assert.Equal(db, db.log("b").State.Deleted, true)
	})
}

func TestTrimKeepsTheStateAndTheLastEntryAndScrubsOnlyATrimmedKey(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()
		b.submitAll(deposits("a", numbers(4)...))

		for _, test := range []struct {
			before, first int64
			scrubs        int
		}{{0, 0, 0}, {2, 2, 1}, {2, 2, 1}, {0, 2, 0}, {99, 3, 1}} {
			scrubs := db.count(opScrub, func() {
				first, err := b.Trim(db.Context(), "a", test.before)
				assert.Must(db, err)
				assert.Equal(db, first, test.first)
			})
			assert.Equal(db, scrubs, test.scrubs)
		}

		assert.Equal(db, b.balance("a"), 4)
		assert.ErrorIs(db, assert.Err(b.Trim(db.Context(), "", 1)), service.ErrInvalid)
	})
}

func TestTrimAndDeleteFailUntilAScrubSucceeds(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()
		b.submitAll(deposits("a", "1", "2"))
		db.fail(bankName, opScrub)

		for range 2 {
			assert.ErrorContains(db, assert.Err(b.Trim(db.Context(), "a", 1)), `"a" is trimmed, but`)
		}
		for range 2 {
			assert.ErrorContains(db, b.Delete(db.Context(), "a"), `"a" is deleted, but`)
		}

		db.heal()
		db.failOnce(bankName, opScrub)
		assert.Equal(db, db.count(opScrub, func() { b.delete("a") }), 2)
	})
}

func TestTrimFirstStoresTheStateOfItsOwnVersion(t *testing.T) {
	run(t, func(db *database) {
		db.open().submitAll(deposits("a", "1", "2"))

		closed := db.open(doubling(1))
		closed.close()
		assert.ErrorIs(db, assert.Err(closed.Trim(db.Context(), "a", 2)), ferry.ErrClosed)

		b := db.open(doubling(1))
		db.fail(bankName, opCommit)
		assert.ErrorIs(db, assert.Err(b.Trim(db.Context(), "a", 2)), errAway)
		assert.Equal(db, db.log("a").First, 0)
		db.heal()

		b.trim("a", 2)
		assert.EqualSlices(db, db.ids("a"), []string{"2", envelope.StateID(1, 2)})
		assert.Equal(db, db.log("a").State.State, `{"Balance":4}`)
	})
}

func TestTrimKeepsTheEntriesOfAStateThatCannotBeDecoded(t *testing.T) {
	run(t, func(db *database) {
		db.write("a", envelope.Head{State: `"other"`}, envelope.Entry{}, envelope.Entry{})

		assert.ErrorIs(db, assert.Err(db.open().Trim(db.Context(), "a", 1)), backends.ErrUndecodable)
		assert.Equal(db, db.log("a").First, 0)
	})
}

func TestTrimDoesNotConvertADeletedKey(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()
		b.apply("a", change{Add: 1})
		b.delete("a")
		b.apply("a", change{Add: -1})

		assert.Equal(db, db.count(opCommit, func() { db.open(withVersion(1)).trim("a", 9) }), 0)
		assert.Equal(db, db.log("a").First, 2)
	})
}
