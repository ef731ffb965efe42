package relay

import (
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
)

func TestADetourDoesNotResumeInALogThatWasDeletedAfterItsRead(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		previous := detour{next: 2, lastID: "1", lastTime: time.Now().UnixMicro()}

		resume, err := p.canResume(t.Context(), "deleted", previous, backends.Mark{Behind: true}, 3)
		assert.NoError(t, err)
		assert.Equal(t, resume, false)
	})
}

func TestADetourRetriesAFailedTimer(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPostOf(t, envelope.TimersView)
		p.setFault("b", fails)
		p.commit("k", "ab")
		pass(minStuckAfter)
		p.wantTried("a0 b1")

		pass(minBackoff)
		p.wantTried("b1")
	})
}

func TestADetourDoesNotPollTheStoreWhileASendHangs(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		p.setFault("a", hangs)
		p.commit("k", "a")
		reads := p.delayReads(0)

		// The sender is checked for as long as its letter counts as in transit.
		pass(2 * minSilence)
		assert.Equal(t, p.Busy(), false)
		assert.Equal(t, reads.take() != "", true)

		pass(minSilence)
		assert.Equal(t, reads.take(), "")
		p.wantTried("a0")
	})
}

func TestADetourRetriesTheBlockedQueueIfItIsHeldBeyondTheCheckpoint(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		p.commit("k", "a")
		pass(minStuckAfter)
		p.wantTried("a0")

		// The sweeper fails to repeat the letter that the detour has applied.
		p.setFault("a", fails)
		assert.ErrorIs(t, p.sweep("k"), errDown)
		p.wantTried("a0")

		p.commit("k", "a")
		p.wantTried("a1")
		pass(minBackoff)
		p.wantTried("a1")
	})
}
