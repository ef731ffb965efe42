package service_test

import (
	"testing"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/relay"
)

// readsOf returns how often the batches of key read it while do runs.
func (db *database) readsOf(key string, do func()) (reads int) {
	for _, c := range db.callsDuring(bankName, opLookup, do) {
		if c.key == key {
			reads++
		}
	}
	return reads
}

// transfer moves 1 from "a" to "b", and returns the letter that a delivery from memory makes of its message.
func (b bank) transfer() relay.Letter {
	result, err := b.submit("a", "transfer", change{Add: -1, Peer: "b"})
	assert.Must(b.db, err)
	sleep(0)

	letters, err := relay.Messages(nil).Letters("a", result.Row)
	assert.Must(b.db, err)
	return letters[0]
}

func TestAMessageStartsFromAnOlderHead(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(withMessages)
		b.apply("a", change{Add: 9})
		transfer := func() { b.apply("a", change{Add: -1, Peer: "b"}) }

		assert.EqualSlices(db, []int{db.readsOf("b", transfer), db.readsOf("b", transfer), db.readsOf("b", transfer)}, []int{1, 0, 0})
		assert.Equal(db, b.balance("b"), 3)
	})
}

func TestAMessageReadsIfTheHeadIsNewerThanItsSender(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(withMessages)
		b.apply("a", change{Add: 9})

		release := db.hold("a")
		background(func() error { return assert.Err(b.submit("a", "transfer", change{Add: -1, Peer: "b"})) })
		b.apply("b", change{Add: 10})

		assert.Equal(db, db.readsOf("b", release), 1)
		assert.Equal(db, b.balance("b"), 11)
	})
}

// The epochs of two services cannot be compared, and a route may lead to another service.
func TestARoutedCommandAlwaysReads(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(withRoutes("pay"))
		b.apply("a", change{Add: 9})
		b.apply("b", change{Add: 10})

		assert.Equal(db, db.readsOf("b", func() { b.apply("a", change{Add: -1, Peer: "b", Via: "pay"}) }), 1)
		assert.Equal(db, b.balance("b"), 11)
	})
}

// forgetBeforeNextCommit lets retention forget the ID of a message to "b" just before the next commit, as if the
// committing process had been frozen since it checked its lease. It leaves the fence of "b" unchanged.
func (db *database) forgetBeforeNextCommit(letter relay.Letter) {
	var trimmed []durable.StoredEntry
	for _, row := range db.rows("b") {
		trimmed = append(trimmed, durable.StoredEntry{Pos: row.Pos, ID: row.ID})
		if row.ID == letter.ID {
			break
		}
	}

	db.once(bankName, opCommit, func() error {
		lacking, err := db.engine(bankName).ExpireLog(db.Context(), "b", trimmed)
		assert.NoError(db, err)
		assert.Equal(db, lacking, "")
		return nil
	})
}

// Law RetentionRepeatsNoDelivery: the cached head includes the message, so neither its fence nor the commit's check of
// the ID would stop a repeat.
func TestARepeatedMessageNeverStartsFromANewerHead(t *testing.T) {
	tests := map[string]func(relay.Letter) relay.Letter{
		"from memory":    func(l relay.Letter) relay.Letter { return l },
		"from the store": func(l relay.Letter) relay.Letter { l.Epoch = 0; return l },
	}
	for name, source := range tests {
		runCase(t, name, func(db *database) {
			b := db.open(withMessages)
			b.apply("a", change{Add: 9})
			letter := b.transfer()
			b.apply("b", change{Add: 10})

			db.forgetBeforeNextCommit(letter)
			assert.Must(db, assert.Err(b.deliver(source(letter))))
			assert.Equal(db, b.balance("b"), 11)
		})
	}
}

// Law RetentionRepeatsNoDelivery: a caller's command in the same batch could start from that head, but the message must
// not.
func TestARepeatedMessageMakesItsWholeBatchRead(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(withMessages)
		b.apply("a", change{Add: 9})
		letter := b.transfer()

		release := db.hold("b")
		background(func() error { return assert.Err(b.submit("b", "first", change{Add: 10})) })
		background(func() error { return assert.Err(b.deliver(letter)) })
		background(func() error { return assert.Err(b.submit("b", "last", change{Add: 100})) })

		// The first commit has begun. A start from its head would add one, which fails only while the ID is remembered.
		assert.Equal(db, db.count(opCommit, release), 1)
		assert.Equal(db, b.balance("b"), 111)
	})
}

// Law RetentionRepeatsNoDelivery: another process has applied the message. The older head then has an outdated
// fence, so its commit fails, and the read that follows is subject to the lease.
func TestAnOlderHeadDoesNotRepeatAForgottenMessage(t *testing.T) {
	run(t, func(db *database) {
		b, other := db.open(withMessages), db.open(withMessages)
		b.apply("b", change{Add: 10})
		result, err := b.submit("a", "deposit", change{Add: 9})
		assert.Must(db, err)

		letter := message("b", "m", 1)
		assert.Must(db, assert.Err(other.deliver(letter)))
		other.apply("b", change{Add: 100})

		letter.Epoch = result.Row.Entry.Epoch
		letter.Lease = relay.NewLease()
		sleep(relay.LeaseTime - time.Second)

		db.forgetBeforeNextCommit(letter)
		db.once(bankName, opCommit, func() error {
			time.Sleep(2 * time.Second)
			return nil
		})

		deliver := func() { assert.ErrorIs(db, assert.Err(b.deliver(letter)), relay.ErrExpired) }
		assert.Equal(db, db.count(opCommit, deliver), 1)
		assert.Equal(db, b.balance("b"), 111)
	})
}
