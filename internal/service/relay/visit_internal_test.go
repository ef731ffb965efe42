package relay

import (
	"context"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/fair"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/projected"
)

// visitEarly makes a visit that starts without a concurrency slot. Its wait for one is recorded as "await".
func (p *process) visitEarly(granted bool) error {
	await := func(context.Context) bool {
		p.calls.add("await")
		return granted
	}
	return p.visitWith(fair.WithVisit(p.t.Context(), fair.Visit{AwaitSlot: await}))
}

func TestAnEarlyVisitReadsOnlyAShortBacklogAhead(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		for backlog, want := range map[int]string{maxReadAhead: "entries await", maxReadAhead + 1: "await"} {
			p := newProcess(t, "view")
			p.commit(1)
			p.commitElsewhere(backlog - 2)
			p.commit(1)

			assert.ErrorIs(t, p.visitEarly(false), errMore)
			assert.Equal(t, p.calls.take(), want)
		}
	})
}

func TestAnEarlyVisitToALogWithoutACheckpointNeedsASlot(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := newProcess(t, "view")
		p.shared = newStore(t, "another view")
		p.watched.Store = p.shared
		p.commitElsewhere(1)

		assert.ErrorIs(t, p.visitEarly(false), errMore)
		assert.Equal(t, p.calls.take(), "read await")

		assert.NoError(t, p.visitEarly(true))
		assert.Equal(t, p.calls.take(), "read await read entries handle:0-0 move:1")
	})
}

func TestAnOwnerThatReadsTheLogConfirmsItsOwnershipOnceAHeartbeatIsDue(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		tests := map[time.Duration]string{
			heartbeatInterval - 1: "read entries handle:0-0 move:1",
			heartbeatInterval:     "read move:0 entries handle:0-0 move:1",
		}
		for age, calls := range tests {
			p := newProcess(t, "view")
			p.commit(1)
			p.handed.take("k")
			pass(age)

			p.wantVisit(nil, calls)
		}
	})
}

func TestAViewThatHasCaughtUpGetsNoHeartbeat(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := newProcess(t, "view")
		project := p.view.Project
		p.view.Project = func(
			store envelope.Store, ctx context.Context, key string, log envelope.Log,
		) (projected.Projection[string], error) {
			defer time.Sleep(3 * heartbeatInterval) // The visit goes on after its last write of the checkpoint.
			return project(store, ctx, key, log)
		}
		p.commit(1)

		p.wantVisit(nil, "handle:0-0 move:1")
	})
}

// Law NoDeliveryOutlivesItsSender: a bucket whose delivery has failed is retried even just after another process
// has written its checkpoint. The entries that were cached before that write may have been lost in a failover.
func TestRetakingAFailedBucketDropsTheCachedEntries(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := newProcess(t, envelope.TimersView)
		p.handle = func(context.Context) error { return errDown }
		p.commit(1)
		p.wantVisit(errDown, "handle:0-0 move:0")

		// The old primary's reply to a lost commit arrives during the next visit's read.
		log, err := p.shared.ReadFor(t.Context(), "k", []string{"lost"})
		assert.Must(t, err)
		entry := &envelope.Entry{Time: time.Now().UnixMicro()}
		lost := log.Append("lost", entry, envelope.Head{State: "0"}).Stored(log.Fence+1, log.Marks)
		p.watched.afterRead = func() { p.Committed("k", log.Len, lost) }
		moveCheckpoint(t, p.shared, "k", backends.Move{Stall: "failed elsewhere"})

		// Another entry takes the offset of the lost one.
		p.handle = func(context.Context) error {
			p.commitElsewhere(1)
			return nil
		}
		p.wantVisit(errMore, "read entries handle:0-0 move:1")

		p.handle = func(context.Context) error { return nil }
		p.wantVisit(nil, "read entries handle:1-1 move:2")
	})
}
