package relay

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/schedule"
)

// answersAfter returns the fault of a destination that is slow, but applies its letters.
func answersAfter(d time.Duration) func(context.Context) error {
	return func(ctx context.Context) error { return schedule.Sleep(ctx, d) }
}

// delayedStore records when a read of a log begins, and delays it.
type delayedStore struct {
	envelope.Store
	delay time.Duration
	reads *journal
}

func (s delayedStore) Read(ctx context.Context, key string) (envelope.Log, error) {
	s.reads.add("read")
	if err := schedule.Sleep(ctx, s.delay); err != nil {
		return envelope.Log{}, err
	}
	return s.Store.Read(ctx, key)
}

// delayReads delays every later read of a log, and returns the record of those reads. No detour may be running.
func (p *post) delayReads(delay time.Duration) *journal {
	p.Courier.mu.Lock()
	defer p.Courier.mu.Unlock()

	reads := &journal{}
	p.store = delayedStore{Store: p.store, delay: delay, reads: reads}
	return reads
}

// sweepUpTo delivers key as a sweeper does that has read log before the latest commits.
func (p *post) sweepUpTo(key string, log envelope.Log) error {
	_, err := p.View().Project(p.store, p.t.Context(), key, log)
	return err
}

func TestEachAppliedParcelPostponesTheDetour(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		p.setFault("a", answersAfter(minStuckAfter-1))
		p.setFault("b", answersAfter(2*(minStuckAfter-1)))
		p.commit("k", "ab")

		assert.NoError(t, p.sweep("k"))
		p.wantTried("a0 b1")
	})
}

func TestAPageWithoutLettersPostponesTheDetour(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		p.commitEntries("k", &envelope.Entry{})
		firstPage := readLog(t, p.store, "k")
		p.commit("k", "a")

		pass(minStuckAfter / 2)
		assert.NoError(t, p.sweepUpTo("k", firstPage))

		pass(minStuckAfter - 1)
		p.wantTried("")
		pass(1)
		p.wantTried("a1")
	})
}

func TestADetourIsRememberedWhileItIsAheadOfTheCheckpoint(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		p.commit("k", "a")
		firstPage := readLog(t, p.store, "k")
		p.commit("k", "b")
		pass(minStuckAfter)
		p.wantTried("a0 b1")

		assert.NoError(t, p.sweepUpTo("k", firstPage))
		p.wantTried("a0")

		p.commit("k", "c")
		pass(minStuckAfter)
		p.wantTried("c2")
	})
}

func TestTheWaitForTheNextDetourCountsFromTheEndOfTheLast(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		const readTime = minBackoff - minStuckAfter/2
		p := startPost(t)
		p.setFault("a", fails)
		p.commit("k", "a")
		reads := p.delayReads(readTime)

		// The first detour fails to send. The second follows at once, and ends shortly before the backoff does.
		pass(minStuckAfter + 2*readTime)
		assert.Equal(t, reads.take(), "read read")

		pass(minStuckAfter - 1)
		assert.Equal(t, reads.take(), "")
		pass(1)
		assert.Equal(t, reads.take(), "read")
	})
}

// A timer that is still set would keep the sender in memory until it fires.
func TestAForgottenSenderLeavesNoTimer(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		p.commit("k", "a")
		timer := p.senders["k"].checkTimer

		assert.NoError(t, p.sweep("k"))
		assert.Equal(t, timer.Stop(), false)
	})
}

func TestADetourThatWaitsForASlotEndsWithTheCourier(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		for key := range maxDetours + 1 {
			p.commit(fmt.Sprint(key), "a")
		}
		reads := p.delayReads(time.Hour)

		pass(minStuckAfter)
		assert.Equal(t, len(strings.Fields(reads.take())), maxDetours)

		p.stop()
		assert.Equal(t, reads.take(), "")
	})
}
