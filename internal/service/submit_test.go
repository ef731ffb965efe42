package service_test

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service"
)

func TestADuplicateGetsTheStoredEntry(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()
		first, err := b.submit("a", "withdrawal", change{Add: -5})
		assert.Must(db, err)

		sleep(time.Millisecond)
		b.apply("a", change{Add: 10})

		again, err := b.submit("a", "withdrawal", change{Add: -5})
		assert.Must(db, err)
		assert.Equal(db, again.Row.Pos, 0)
		assert.Equal(db, again.Row.Entry.Time, first.Row.Entry.Time)
		assert.Equal(db, again.Row.Entry.Rejection, string(overdrawn))
		assert.Equal(db, b.balance("a"), 10)
	})
}

func TestAnIDWithAnotherCommandIsAMismatchThatRevealsNothing(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()
		assert.Must(db, assert.Err(b.submit("a", "1", change{Add: 5})))

		result, err := b.submit("a", "1", change{Add: 6})
		assert.DeepEqual(db, ferryError(db, err), &ferry.Error{Key: "a", Sent: true, Err: service.ErrMismatch})
		assert.DeepEqual(db, result, service.Result{})
		assert.Equal(db, b.balance("a"), 5)
	})
}

func TestADuplicateOfATrimmedEntryIsNotApplied(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()
		b.submitAll(deposits("a", "1", "2"))
		b.trim("a", 1)

		assert.ErrorIs(db, assert.Err(b.submit("a", "1", change{Add: 1})), service.ErrTrimmed)
		assert.Equal(db, b.balance("a"), 2)
	})
}

func TestAnInvalidRequestIsNotSent(t *testing.T) {
	longest := strings.Repeat("x", 1000)

	run(t, func(db *database) {
		b := db.open()

		for want, r := range map[string]service.Request{
			"the key is empty":                {ID: "1", Command: change{}},
			"the key has 1001 bytes":          {Key: longest + "x", ID: "1", Command: change{}},
			"the key contains NUL":            {Key: "a\x00", ID: "1", Command: change{}},
			"the ID is empty":                 {Key: "a", Command: change{}},
			"the ID contains NUL or invalid":  {Key: "a", ID: "\xff", Command: change{}},
			"the ID has the reserved prefix":  {Key: "a", ID: "goferry:1", Command: change{}},
			"is not in Definition.Commands":   {Key: "a", ID: "1", Command: 1},
			"the expected offset is negative": {Key: "a", ID: "1", Command: change{}, ExpectedOffset: new(int64(-1))},
			"the metadata has an empty name":  {Key: "a", ID: "1", Command: change{}, Metadata: map[string]string{"": "x"}},
		} {
			_, err := b.SubmitRequest(db.Context(), r)
			assert.ErrorIs(db, err, service.ErrInvalid)
			assert.ErrorContains(db, err, want)
			assert.Equal(db, ferryError(db, err).Sent, false)
		}

		assert.Equal(db, db.log("a").Len, 0)
		assert.NoError(db, assert.Err(b.submit(longest, longest, change{})))
	})
}

func TestTheLowestLimitOnACommandApplies(t *testing.T) {
	const bytes = len(`{"Add":10}`)

	for name, limit := range map[string]option{
		"MaxCommandBytes": func(d *service.Definition) { d.MaxCommandBytes, d.Lanes.MaxWeight = bytes, 100 },
		"MaxWeight":       func(d *service.Definition) { d.MaxCommandBytes, d.Lanes.MaxWeight = 100, bytes },
		"MaxQueuedWeight": func(d *service.Definition) { d.Lanes.MaxQueuedWeight = bytes },
	} {
		runCase(t, name, func(db *database) {
			b := db.open(limit)
			b.apply("a", change{Add: 10})

			_, err := b.submit("a", "large", change{Add: 100})
			assert.ErrorIs(db, err, service.ErrInvalid)
			assert.ErrorIs(db, err, backends.ErrTooLarge)
			assert.ErrorIs(db, assert.Err(b.submit("a", "huge", change{Note: strings.Repeat("x", 999)})), backends.ErrTooLarge)

			// A build with a higher limit may have committed the message.
			assert.NoError(db, assert.Err(b.deliver(message("a", "large", 100))))
		})
	}
}

func (b bank) depositAt(id string, offset int64) error {
	r := service.Request{Key: "a", ID: id, Command: change{Add: 1}, ExpectedOffset: &offset}
	return assert.Err(b.SubmitRequest(b.db.Context(), r))
}

func TestOnlyANewRequestMustHaveTheExpectedOffset(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()
		assert.NoError(db, b.depositAt("first", 0))

		for _, offset := range []int64{0, 2} {
			err := b.depositAt("second", offset)
			assert.ErrorIs(db, err, service.ErrWrongOffset)
			assert.Equal(db, ferryError(db, err).Unknown, false)
		}

		assert.NoError(db, b.depositAt("second", 1))
		assert.NoError(db, b.depositAt("first", 0))
		assert.Equal(db, b.balance("a"), 2)
	})
}

func TestTheCallerMayChangeTheExpectedOffsetWhileItsRequestIsQueued(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()
		release := db.hold("a")
		background(func() error { return b.depositAt("first", 0) })

		r := service.Request{Key: "a", ID: "second", Command: change{Add: 1}, ExpectedOffset: new(int64(1))}
		queued := background(func() error { return assert.Err(b.SubmitRequest(db.Context(), r)) })
		*r.ExpectedOffset = 9

		release()
		assert.NoError(db, <-queued)
	})
}

func TestAWrongOffsetIsCertainOnceAnotherEntryHasIt(t *testing.T) {
	run(t, func(db *database) {
		b, other := db.open(), db.open()
		db.once(bankName, opCommit, func() error { return other.depositAt("other", 0) })

		err := b.depositAt("mine", 0)
		assert.ErrorIs(db, err, service.ErrWrongOffset)
		assert.Equal(db, ferryError(db, err).Unknown, false)
	})
}

func TestAFailureAfterAnAttemptThatMayBeWrittenIsUnknown(t *testing.T) {
	run(t, func(db *database) {
		var broken atomic.Bool
		b := db.open(beforeDecide(func(account, change) error {
			if broken.Load() {
				return errBroken
			}
			return nil
		}))
		db.once(bankName, opCommit, func() error {
			broken.Store(true)
			return &backends.Error{Class: backends.ErrUnknown}
		})

		_, err := b.submit("a", "1", change{Add: 1})
		assert.DeepEqual(db, ferryError(db, err), &ferry.Error{Key: "a", Sent: true, Unknown: true, Err: errBroken})

		_, err = b.submit("a", "2", change{Add: 1})
		assert.DeepEqual(db, ferryError(db, err), &ferry.Error{Key: "a", Sent: true, Err: errBroken})
	})
}

func TestACommitIsRetriedTwentyTimes(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()
		db.fail(bankName, opCommit)

		commits := db.count(opCommit, func() { assert.ErrorIs(db, assert.Err(b.submit("a", "1", change{})), errAway) })
		assert.Equal(db, commits, 21)
	})
}

// withFanOut makes the note "fan out" send as many messages to the key "peer" as one key may have in transit.
func withFanOut(d *service.Definition) {
	d.Messages = func(_ string, event any) []service.Message {
		one := []service.Message{{To: "peer", Command: change{}}}
		switch event.(change).Note {
		case "fan out":
			return slices.Repeat(one, 1024)
		case "send":
			return one
		}
		return nil
	}
}

func TestCommandsThatSendWaitWhileTheOutboxIsFull(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(withFanOut)
		release := db.hold("peer")
		b.apply("a", change{Note: "fan out"})

		sends := service.Request{Key: "a", ID: "sends", Command: change{Note: "send"}}
		single := background(func() error { return assert.Err(b.SubmitRequest(db.Context(), sends)) })

		requests := deposits("a", "before", "bulk", "after")
		requests[1].Command = sends.Command
		bulk := background(func() error { return b.submitAll(requests)[2] })
		assert.Equal(db, len(single)+len(bulk), 0)
		assert.Equal(db, db.lastRow("a").ID, "before")

		// A caller that gives up has written nothing.
		ctx, cancel := context.WithCancel(db.Context())
		sends.ID = "cancelled"
		cancelled := background(func() error { return assert.Err(b.SubmitRequest(ctx, sends)) })
		cancelledBulk := background(func() error {
			_, errs := b.SubmitAll(ctx, []service.Request{sends})
			return errs[0]
		})
		cancel()
		assert.DeepEqual[error](db, <-cancelled, &ferry.Error{Key: "a", Err: context.Canceled})
		assert.DeepEqual[error](db, <-cancelledBulk, &ferry.Error{Key: "a", Err: context.Canceled})

		// Neither a command that sends nothing nor a delivery waits.
		b.apply("a", change{Add: 1})
		letter := message("a", "sends", 0)
		letter.Command.Data = `{"Note":"send"}`
		assert.NoError(db, assert.Err(b.deliver(letter)))

		release()
		assert.NoError(db, <-single)
		assert.NoError(db, <-bulk)
		assert.Must(db, b.WaitIdle(db.Context()))
		assert.Equal(db, db.log("peer").Len, 1024+3)
		assert.Equal(db, b.balance("a"), 3)
	})
}

func TestACommandThatWaitsForTheOutboxIsRefusedOnceCloseHasBegun(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(withFanOut)
		release := db.hold("peer")
		b.apply("a", change{Note: "fan out"})

		waiting := background(func() error { return assert.Err(b.submit("a", "sends", change{Note: "send"})) })
		closed := background(func() error { return b.Close(db.Context()) })
		release()

		assert.DeepEqual[error](db, <-waiting, &ferry.Error{Key: "a", Err: ferry.ErrClosed})
		assert.NoError(db, <-closed)
		assert.Equal(db, db.log("a").Len, 1)
	})
}
