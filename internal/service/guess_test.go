package service_test

import (
	"encoding/json"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/hint"
	"github.com/goferry/goferry/internal/service"
	"github.com/goferry/goferry/internal/service/envelope"
)

// reads returns how many reads the batches of one deposit to key make.
func (b bank) reads(key string) int {
	return b.db.count(opLookup, func() { b.apply(key, change{Add: 1}) })
}

func TestTheSoleWriterOfAKeyReadsItOnce(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()

		assert.EqualSlices(db, []int{b.reads("a"), b.reads("a"), b.reads("b"), b.reads("a")}, []int{1, 0, 1, 0})
		assert.Equal(db, b.balance("a"), 3)
	})
}

func TestEveryBatchReadsIfTheEngineCannotCheckAGuess(t *testing.T) {
	run(t, func(db *database) {
		db.wrap = withoutOptions
		b := db.open()

		assert.EqualSlices(db, []int{b.reads("a"), b.reads("a")}, []int{1, 1})
	})
}

func TestAfterAnotherWriterAKeyIsReadUntilItIsAloneAgain(t *testing.T) {
	run(t, func(db *database) {
		b, other := db.open(), db.open()
		b.apply("a", change{Add: 1})
		other.apply("a", change{Add: 10})

		assert.EqualSlices(db, []int{b.reads("a"), b.reads("a"), b.reads("a")}, []int{1, 1, 0})
		assert.Equal(db, b.balance("a"), 14)
	})
}

func TestAStaleHeadNeverDecidesAResult(t *testing.T) {
	run(t, func(db *database) {
		b, other := db.open(), db.open()
		b.apply("a", change{Add: 1})
		other.apply("a", change{Add: 10})

		result, err := b.submit("a", "withdrawal", change{Add: -5})
		assert.Must(db, err)
		assert.Equal(db, result.Row.Entry.Rejection, "")
		assert.Equal(db, b.balance("a"), 6)
	})
}

func TestOnlyASmallBatchSkipsItsRead(t *testing.T) {
	for size, want := range map[int]int{4: 0, 5: 1} {
		runCase(t, strconv.Itoa(size), func(db *database) {
			b := db.open()
			release := db.hold("a")
			for i := range 1 + size {
				background(func() error { return assert.Err(b.submit("a", strconv.Itoa(i), change{Add: 1})) })
			}

			assert.Equal(db, db.count(opLookup, release), want)
			assert.Equal(db, b.balance("a"), 1+size)
		})
	}
}

func TestDeliveriesFromTheStoreAndLinkedRequestsAlwaysRead(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()
		b.apply("a", change{Add: 1})

		deliver := func() { assert.Must(db, assert.Err(b.deliver(message("a", "m", 1)))) }
		assert.Equal(db, db.count(opLookup, deliver), 1)
		assert.Equal(db, db.count(opLookup, func() { b.submitAll(deposits("a", "1", "2")) }), 1)
		assert.Equal(db, db.count(opLookup, func() { b.submitAll(deposits("a", "3")) }), 0)
	})
}

func TestEveryBatchReadsUntilAllViewsHaveStarted(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(withViews(since(time.Now().Add(time.Second), new(inbox).subscription("mail"))))
		assert.EqualSlices(db, []int{b.reads("a"), b.reads("a")}, []int{1, 1})

		sleep(time.Second)
		assert.Equal(db, b.reads("a"), 0)
	})
}

func TestADeletedKeyIsReadUntilItIsUsedAgain(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()
		b.apply("a", change{Add: 1})
		assert.Must(db, b.Delete(db.Context(), "a"))

		assert.Equal(db, db.count(opCommit, func() { b.apply("a", change{Add: -1}) }), 1)
		assert.EqualSlices(db, []int{b.reads("a"), b.reads("a")}, []int{1, 0})
	})
}

func TestACommitWhoseHeadIsNotCachedRemovesTheOlderHead(t *testing.T) {
	run(t, func(db *database) {
		b, other := db.open(), db.open()
		b.apply("a", change{Add: 1})
		other.delete("a")

		// The delivery does not take the cached head, and its rejection leaves the key deleted.
		assert.Must(db, assert.Err(b.deliver(message("a", "m", 1))))
		assert.Equal(db, db.lastRow("a").Entry.Rejection, service.Deleted)

		// A start from the older head would cost a failed commit.
		assert.Equal(db, db.count(opCommit, func() { b.apply("a", change{Add: 1}) }), 1)
	})
}

func TestACommitDropsTheStateOfAnotherVersionThatATrimHasMadeUseless(t *testing.T) {
	run(t, func(db *database) {
		db.open().apply("a", change{Add: 1})
		b := db.open(withVersion(1))
		b.apply("a", change{Add: 1}, change{Add: 1})

		assert.Must(db, assert.Err(db.logs(bankName).Trim(db.Context(), "a", 1)))
		assert.Equal(db, b.reads("a"), 1)
		assert.Equal(db, db.log("a").State.Previous.Offset, 1)

		assert.Must(db, assert.Err(db.logs(bankName).Trim(db.Context(), "a", 2)))
		assert.Equal(db, b.reads("a"), 1)
		assert.Equal(db, db.log("a").State.Previous, envelope.Snapshot{})
		assert.Equal(db, b.reads("a"), 0)
	})
}

func TestACommitTellsTheEngineWhatItHasSkippedAndWhichViewsAreIdle(t *testing.T) {
	hintsOf := func(b bank, c change) hint.Commit {
		return hint.Of(b.db.callsDuring(bankName, opCommit, func() { b.apply("a", c) })[0].ctx)
	}
	const messages, pay, ship = envelope.MessagesView, "goferry:route:pay", "goferry:route:ship"

	runCase(t, "with mail", func(db *database) {
		b := db.open(withMessages, withRoutes("pay", "ship"))

		assert.Equal(db, hintsOf(b, change{Add: 9}).Unread, false)
		assert.Equal(db, hintsOf(b, change{Add: 9}).Unread, true)
		assert.EqualSlices(db, hintsOf(b, change{Add: 1}).Idle, []string{messages, pay, ship})
		assert.EqualSlices(db, hintsOf(b, change{Add: -1, Peer: "b"}).Idle, []string{pay, ship})
		assert.EqualSlices(db, hintsOf(b, change{Add: -1, Peer: "b", Via: "pay"}).Idle, []string{messages, ship})
		assert.EqualSlices(db, hintsOf(b, change{Add: -1, Peer: "b", Via: "ship"}).Idle, []string{messages, pay})
		assert.Equal(db, b.balance("b"), 3)
	})

	runCase(t, "without mail", func(db *database) {
		b := db.open()

		assert.EqualSlices(db, hintsOf(b, change{Add: 1}).Idle, []string{messages})
		assert.EqualSlices(db, hintsOf(b, change{Add: 1}).Idle, nil)
	})
}

// ledger is a state that is large enough for the cache of decoded states.
type ledger struct {
	Padding  string
	Revision revision
	Totals   map[string]int
	Extra    any
}

// revision is the number of events in a [ledger]. It counts how often each value is decoded.
type revision int

var decodes = struct {
	sync.Mutex
	of map[revision]int
}{of: map[revision]int{}}

func (r revision) MarshalJSON() ([]byte, error) { return json.Marshal(int(r)) }

func (r *revision) UnmarshalJSON(data []byte) error {
	err := json.Unmarshal(data, (*int)(r))

	decodes.Lock()
	defer decodes.Unlock()

	decodes.of[*r]++
	return err
}

func (r revision) decodes() int {
	decodes.Lock()
	defer decodes.Unlock()

	return decodes.of[r]
}

// ledgers is a service whose evolve modifies the state in place. It shows what decide has seen and evolve has returned.
type ledgers struct {
	bank
	seen, evolved ledger
}

// openLedgers opens a service whose states have padding bytes and the given Extra.
func (db *database) openLedgers(padding int, extra any) *ledgers {
	l := new(ledgers)
	l.bank = db.open(func(d *service.Definition) {
		d.StateType = reflect.TypeFor[ledger]()
		d.Decide = func(state, command any) ([]any, error) {
			l.seen = state.(ledger)
			return []any{command}, nil
		}
		d.Evolve = func(state, event any) any {
			next := state.(ledger)
			if next.Totals == nil {
				next.Totals = map[string]int{}
			}
			next.Totals["sum"] += event.(change).Add
			next.Revision++
			next.Padding = strings.Repeat("x", padding)
			next.Extra = extra

			l.evolved = next
			return next
		}
	})
	return l
}

// decodesOf deposits 1, and returns how often that has decoded the stored state, which must have the revision stored.
func (l *ledgers) decodesOf(stored revision) int {
	before := stored.decodes()
	l.apply("a", change{Add: 1})

	assert.Equal(l.db, l.seen.Revision, stored)
	return stored.decodes() - before
}

// warmLedgers returns a service that has cached the decoded state of the key "a", at revision 2 and with a sum of 2.
func (db *database) warmLedgers() *ledgers {
	l := db.openLedgers(300, nil)
	l.apply("a", change{Add: 1}, change{Add: 1})
	return l
}

func TestALargeStateIsNotDecodedFromTheThirdCommandOn(t *testing.T) {
	run(t, func(db *database) {
		l := db.openLedgers(300, nil)
		l.apply("a", change{Add: 1})

		assert.EqualSlices(db, []int{l.decodesOf(1), l.decodesOf(2), l.decodesOf(3)}, []int{1, 0, 0})
		assert.Equal(db, l.seen.Totals["sum"], 3)
	})
}

func TestASmallStateIsDecodedForEveryCommand(t *testing.T) {
	run(t, func(db *database) {
		l := db.openLedgers(1, nil)
		l.apply("a", change{Add: 1})

		assert.EqualSlices(db, []int{l.decodesOf(1), l.decodesOf(2), l.decodesOf(3)}, []int{1, 1, 1})
	})
}

func TestAStateThatJSONChangesIsDecodedForEveryCommand(t *testing.T) {
	run(t, func(db *database) {
		l := db.openLedgers(300, 7)
		l.apply("a", change{Add: 1}, change{Add: 1})

		assert.Equal(db, l.decodesOf(2), 1)
		assert.Equal(db, l.seen.Extra, any(7.0))
	})
}

func TestABatchThatReadsStillUsesTheDecodedState(t *testing.T) {
	run(t, func(db *database) {
		l := db.warmLedgers()

		before := revision(2).decodes()
		assert.Must(db, assert.Err(l.deliver(message("a", "m", 1))))
		assert.Equal(db, revision(2).decodes(), before)
		assert.Equal(db, l.seen.Totals["sum"], 2)
	})
}

func TestAReaderNeitherTakesNorChangesTheDecodedState(t *testing.T) {
	run(t, func(db *database) {
		l := db.warmLedgers()

		state, _, err := l.State(db.Context(), "a")
		assert.Must(db, err)
		state.(ledger).Totals["sum"] = 99

		assert.Equal(db, l.decodesOf(2), 0)
		assert.Equal(db, l.seen.Totals["sum"], 2)
	})
}

func TestMemoryThatEvolveKeepsCannotChangeTheDecodedState(t *testing.T) {
	run(t, func(db *database) {
		l := db.warmLedgers()
		db.once(bankName, opCommit, func() error {
			l.evolved.Totals["sum"] = 99
			return nil
		})
		l.apply("a", change{Add: 1})
		l.evolved.Totals["other"] = 99

		assert.Equal(db, l.decodesOf(3), 0)
		assert.DeepEqual(db, l.seen.Totals, map[string]int{"sum": 3})
	})
}

func TestAnAttemptThatFailsLeavesNoTraceInTheDecodedState(t *testing.T) {
	run(t, func(db *database) {
		l := db.warmLedgers()
		db.failOnce(bankName, opCommit)

		assert.Equal(db, l.decodesOf(2), 1)
		assert.Equal(db, l.seen.Totals["sum"], 2)
		assert.Equal(db, l.decodesOf(3), 0)
		assert.Equal(db, l.seen.Totals["sum"], 3)
	})
}

func TestADuplicateLeavesNoTraceInTheDecodedState(t *testing.T) {
	run(t, func(db *database) {
		l := db.warmLedgers()
		for range 2 {
			assert.Must(db, assert.Err(l.submit("a", "deposit", change{Add: 5})))
		}

		assert.Equal(db, l.decodesOf(3), 1)
		assert.Equal(db, l.seen.Totals["sum"], 7)
	})
}

func TestTheDecodedStateIsNotUsedAfterAnotherWriter(t *testing.T) {
	run(t, func(db *database) {
		l := db.warmLedgers()
		db.openLedgers(300, nil).apply("a", change{Add: 5})

		// A delivery reads the log, so no failed commit takes the stale state out of the cache first.
		assert.Must(db, assert.Err(l.deliver(message("a", "m", 1))))
		assert.Equal(db, l.seen.Totals["sum"], 7)
		assert.Equal(db, l.evolved.Totals["sum"], 8)
	})
}

func TestTheDecodedStateIsNotUsedAfterADeletion(t *testing.T) {
	run(t, func(db *database) {
		l := db.warmLedgers()
		assert.Must(db, l.Delete(db.Context(), "a"))

		l.apply("a", change{Add: 1})
		assert.DeepEqual(db, l.seen, ledger{})
	})
}
