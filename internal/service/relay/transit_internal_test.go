package relay

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
)

// full reports whether a command of key that sends a message has to wait.
func (p *post) full(key string) bool {
	return Couriers{p.Courier}.Full(key, messagesTo("a", 1))
}

// admit begins to wait for the admission of such a command, and returns a channel for the result.
func (p *post) admit(ctx context.Context, key string) <-chan error {
	result := make(chan error, 1)
	go func() { result <- Couriers{p.Courier}.Admit(ctx, key, messagesTo("a", 1)) }()
	synctest.Wait()
	return result
}

func TestAFloodingSenderDelaysOnlyItself(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		p.commitEntries("k", messagesTo("a", maxTransitPerKey-1))
		assert.Equal(t, p.full("k"), false)

		p.commit("k", "a")
		assert.Equal(t, p.full("k"), true)
		assert.Equal(t, Couriers{p.Courier}.Full("k", &envelope.Entry{}), false)

		admitted := p.admit(t.Context(), "k")
		p.commitEntries("flood", messagesTo("a", maxTransit))
		assert.Equal(t, p.full("other"), false)
		assert.Equal(t, len(admitted), 0)

		assert.NoError(t, p.sweep("k"))
		synctest.Wait()
		assert.Equal(t, len(admitted), 1)
		assert.NoError(t, <-admitted)
	})
}

func TestTooManyLettersInTransitDelayEverySender(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		for key := range maxTransit / maxCountedPerKey {
			assert.Equal(t, p.full("other"), false)
			p.commitEntries(fmt.Sprint(key), messagesTo("a", maxCountedPerKey))
		}

		ctx, cancel := context.WithCancel(t.Context())
		cancelled := p.admit(ctx, "other")
		first := p.admit(t.Context(), "other")
		second := p.admit(t.Context(), "another")
		cancel()
		assert.ErrorIs(t, <-cancelled, context.Canceled)
		assert.Equal(t, len(first)+len(second), 0)

		assert.NoError(t, p.sweep("0"))
		synctest.Wait()
		assert.Equal(t, len(first)+len(second), 2)
	})
}

func TestLettersForAFailingDestinationDelayNoCommand(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		p.setFault("a", fails)
		p.commitEntries("k", messagesTo("a", maxTransitPerKey))
		admitted := p.admit(t.Context(), "k")

		assert.ErrorIs(t, p.sweep("k"), errDown)
		synctest.Wait()
		assert.Equal(t, len(admitted), 1)
	})
}

func TestEachRouteHasItsOwnLimitOnLettersInTransit(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		flooded, idle := startPost(t), startPost(t)
		flooded.mail.View = envelope.RoutePrefix + "flooded"
		idle.mail.View = envelope.RoutePrefix + "idle"
		flooded.commitEntries("k", messagesTo("a", maxTransitPerKey))

		all := Couriers{idle.Courier, flooded.Courier}
		assert.Equal(t, all.Full("k", &envelope.Entry{Sends: []envelope.Send{{Route: "idle"}}}), false)
		assert.Equal(t, all.Full("k", &envelope.Entry{Sends: []envelope.Send{{Route: "idle"}, {Route: "flooded"}}}), true)
		assert.Equal(t, all.Busy(), true)
	})
}

func TestASenderCountsOnlyItsShareTowardsTheTotal(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		const senders = maxTransit / maxCountedPerKey
		for key := range senders {
			assert.Equal(t, p.full("other"), false)
			p.commitEntries(fmt.Sprint(key), messagesTo("a", maxCountedPerKey+1))
		}
		assert.Equal(t, p.full("other"), true)

		for key := range senders {
			assert.NoError(t, p.sweep(fmt.Sprint(key)))
		}
		assert.Equal(t, p.transit.total, 0)
	})
}

func TestWaitingCommandsAreNotWokenWhileTheTotalIsAtItsLimit(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		for key := range maxTransit / maxCountedPerKey {
			p.commitEntries(fmt.Sprint(key), messagesTo("a", maxCountedPerKey))
		}
		p.commit("excess", "a")
		freed := p.capacitySignal("other", messagesTo("a", 1))

		assert.NoError(t, p.sweep("excess"))
		select {
		case <-freed:
			t.Error("the commands were woken, although there is no capacity")
		default:
		}
	})
}

func TestALetterThatADetourSendsToABusyDestinationIsInTransit(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		p.setFault("a", answersAfter(minStuckAfter/2))
		p.commit("k", "a")

		pass(minStuckAfter)
		p.wantTried("a0")
		assert.Equal(t, p.Busy(), true)

		pass(minStuckAfter / 2)
		assert.Equal(t, p.Busy(), false)
	})
}

func TestTheLettersOfAHangingSenderStopCountingAsInTransit(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		p.commit("k", "a")
		p.delayReads(time.Hour)
		pass(minStuckAfter) // The detour begins, and hangs in its first read.

		pass(2*minStuckAfter - 1)
		assert.Equal(t, p.Busy(), true)
		pass(1)
		assert.Equal(t, p.Busy(), false)
	})
}

func TestAStoppedCourierAdmitsTheWaitingCommands(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		p.commitEntries("k", messagesTo("a", maxTransitPerKey))
		admitted := p.admit(t.Context(), "k")

		p.stop()
		synctest.Wait()
		assert.Equal(t, len(admitted), 1)
		assert.Equal(t, p.Busy(), false)
	})
}
