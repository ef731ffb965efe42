package service_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/hint"
	"github.com/goferry/goferry/internal/service"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/relay"
)

func TestAMessageIsAppliedOrCompensatedWithoutAScan(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(withMessages)

		b.apply("a", change{Add: 10}, change{Add: -3, Peer: "b"})
		assert.Equal(db, b.balance("b"), 3)
		assert.Equal(db, db.lastRow("b").Entry.From, "a")

		b.apply("a", change{Add: 4, Peer: "b"})
		assert.Equal(db, db.lastRow("b").Entry.Rejection, string(overdrawn))
		assert.Equal(db, db.lastRow("a").Entry.From, "b")
		assert.EqualSlices(db, []int{b.balance("a"), b.balance("b")}, []int{7, 3})
	})
}

func TestEveryEventOfAnEntrySendsItsMessages(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(withMessages, func(d *service.Definition) {
			d.Decide = func(_, command any) ([]any, error) { return []any{command, command}, nil }
		})

		b.apply("a", change{Add: -1, Peer: "b"})
		assert.Equal(db, b.balance("a"), -2)
		assert.Equal(db, db.log("b").Len, 2)
	})
}

func TestAnInvalidMessageFailsTheCommandThatSendsIt(t *testing.T) {
	for name, invalid := range map[string]service.Message{
		"destination":  {Command: change{}},
		"command":      {To: "b", Command: 1},
		"compensation": {To: "b", Command: change{}, IfRejected: []any{1}},
	} {
		runCase(t, name, func(db *database) {
			b := db.open(func(d *service.Definition) {
				d.Messages = func(string, any) []service.Message { return []service.Message{invalid} }
			})

			assert.ErrorIs(db, assert.Err(b.submit("a", "1", change{Add: 1})), service.ErrInvalid)
			assert.Equal(db, db.log("a").Len, 0)
		})
	}
}

// leaveMessage stores a transfer of 3 from "a" to "b" at offset 1, whose message no running build can deliver.
func (db *database) leaveMessage() bank {
	b := db.open(withMessages, beforeDecide(func(_ account, c change) error {
		if c.Add == 3 {
			return errBroken
		}
		return nil
	}))
	b.apply("a", change{Add: 10}, change{Add: -3, Peer: "b"})
	return b
}

func TestABuildWithoutMessagesRegistersNoCheckpointButDeliversThoseOfOthers(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()
		b.apply("c", change{Add: 1})
		sleep(2 * time.Second)
		assert.Equal(db, len(db.log("c").Marks), 0)
		b.close()

		db.leaveMessage().close()
		b = db.open()
		assert.Must(db, b.WaitIdle(db.Context()))
		assert.Equal(db, b.balance("b"), 3)
	})
}

func TestARepeatedDeliveryKeepsItsOutcomeEvenAfterATrim(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()

		for range 2 {
			letters := []relay.Letter{routed("a", "1", -5), routed("a", "2", 5), message("a", "3", -9), message("a", "4", 5)}
			applied, err := b.deliver(letters...)
			assert.Must(db, err)
			assert.Equal(db, applied, 4)
			for i, letter := range letters {
				assert.Equal(db, letter.Rejected, i == 0)
			}

			assert.Equal(db, b.balance("a"), 10)
			b.trim("a", 4)
		}
		assert.Equal(db, db.log("a").Len, 4)
	})
}

func TestALetterDoesNotOvertakeItsPredecessor(t *testing.T) {
	for name, letters := range map[string][2]relay.Letter{
		"a message":                 {message("a", "1", 1), message("a", "2", 5)},
		"an accepted command":       {routed("a", "1", 1), routed("a", "2", 5)},
		"a rejected routed command": {routed("a", "1", -1), routed("a", "2", 5)},
	} {
		runCase(t, name, func(db *database) {
			b := db.open()
			first, second := letters[0], letters[1]
			second.After = first.ID

			applied, err := b.deliver(second)
			assert.ErrorContains(db, err, "an earlier message")
			assert.Equal(db, applied, 0)

			assert.NoError(db, assert.Err(b.deliver(first)))
			assert.NoError(db, assert.Err(b.deliver(second)))
			assert.Equal(db, db.log("a").Len, 2)
		})
	}
}

func TestOnlyTheLettersBeforeAFailureCountAsApplied(t *testing.T) {
	run(t, func(db *database) {
		failing := message("a", "2", 0)
		failing.Command.Data = `{"Note":"fail"}`

		applied, err := db.open().deliver(message("a", "1", 1), failing, message("a", "3", 1))
		assert.ErrorIs(db, err, errBroken)
		assert.Equal(db, applied, 1)
	})
}

func TestMoreLettersThanTheQueueHoldsAreAllApplied(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(func(d *service.Definition) { d.Lanes.MaxQueuedPerKey = 2 })

		var letters []relay.Letter
		for i, amount := range []int{1, 1, 1, 1, -9, 1, 1} {
			letters = append(letters, routed("a", strconv.Itoa(i), amount))
		}

		applied, err := b.deliver(letters...)
		assert.Must(db, err)
		assert.Equal(db, applied, 7)
		assert.Equal(db, b.balance("a"), 6)
		for i, letter := range letters {
			assert.Equal(db, letter.Rejected, i == 4)
		}
	})
}

func TestALetterWithAnExpiredLeaseCanOnlyBeADuplicate(t *testing.T) {
	run(t, func(db *database) {
		applied, late := message("a", "1", 1), message("a", "2", 1)
		applied.Lease = relay.NewLease()
		late.Lease = applied.Lease

		b := db.open()
		assert.NoError(db, assert.Err(b.deliver(applied)))
		b.close()

		sleep(relay.LeaseTime + time.Second)
		b = db.open()
		assert.NoError(db, assert.Err(b.deliver(applied)))
		assert.ErrorIs(db, assert.Err(b.deliver(late)), relay.ErrExpired)
		assert.Equal(db, b.balance("a"), 1)
	})
}

func TestTheCommitOfAMessageCarriesTheWitnessOfItsSender(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(withMessages)
		b.apply("a", change{Add: 10})

		commits := db.callsDuring(bankName, opCommit, func() { b.apply("a", change{Add: -3, Peer: "b"}) })
		assert.Equal(db, len(hint.Of(commits[0].ctx).Witnesses), 0)
		assert.Equal(db, len(hint.Of(commits[1].ctx).Witnesses), 1)
	})
}

func TestOnlyAReplyDoesNotRecreateARemovedKey(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()

		assert.NoError(db, assert.Err(b.deliver(refund("a", "1", 5, envelope.Cause{}))))
		assert.Equal(db, db.log("a").Len, 0)

		assert.NoError(db, assert.Err(b.submit("a", "caller"+envelope.ReplySuffix, change{Add: 1})))
		assert.NoError(db, assert.Err(b.deliver(refund("a", "1", 5, envelope.Cause{}))))
		assert.Equal(db, b.balance("a"), 6)
	})
}

func TestRejectMessagesCompensatesTheSenderOnce(t *testing.T) {
	run(t, func(db *database) {
		b := db.leaveMessage()

		rejected, err := b.RejectMessages(db.Context(), "a", 1, "closed")
		assert.Must(db, err)
		assert.Equal(db, rejected, 1)
		assert.Equal(db, db.lastRow("b").Entry.Rejection, "closed")

		sleep(0)
		assert.Equal(db, b.balance("a"), 10)

		assert.Must(db, db.open(withMessages).WaitIdle(db.Context()))
		assert.EqualSlices(db, []int{b.balance("a"), b.balance("b")}, []int{10, 0})
	})
}

func TestRejectMessagesDoesNotCountAMessageThatWasApplied(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(func(d *service.Definition) {
			d.Messages = func(key string, _ any) []service.Message {
				if key != "a" {
					return nil
				}
				return []service.Message{{To: "b", Command: change{Add: 1}}, {To: "c", Command: change{Note: "fail"}}}
			}
		})
		b.apply("a", change{Add: 1})

		rejected, err := b.RejectMessages(db.Context(), "a", 0, "closed")
		assert.Must(db, err)
		assert.Equal(db, rejected, 1)
		assert.Equal(db, db.log("b").Len, 1)
	})
}

func TestRejectMessagesReportsInvalidArgumentsAndOutages(t *testing.T) {
	run(t, func(db *database) {
		b := db.leaveMessage()

		assert.ErrorContains(db, assert.Err(b.RejectMessages(db.Context(), "", 1, "closed")), "the key is empty")
		assert.ErrorIs(db, assert.Err(b.RejectMessages(db.Context(), "a", 1, "")), service.ErrInvalid)

		db.fail(bankName, opCommit)
		_, err := b.RejectMessages(db.Context(), "a", 1, "closed")
		assert.ErrorIs(db, err, errAway)
		assert.ErrorContains(db, err, "goferry: reject messages")
	})
}
