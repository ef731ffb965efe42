package relay

import (
	"context"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// leaveOldEntry makes the key pending, as a process would that crashed a while ago.
func (p *process) leaveOldEntry() {
	p.commitElsewhere(1)
	pass(takeoverAfter)
}

// addToOldEntry commits to a key that is already pending.
func (p *process) addToOldEntry() {
	p.leaveOldEntry()
	p.commit(1)
}

// failOnce commits an entry whose first delivery fails.
func (p *process) failOnce() {
	healthy := p.handle
	p.handle = func(context.Context) error { return errDown }
	p.commit(1)
	assert.ErrorIs(p.t, p.visit(), errDown)

	p.handle = healthy
	p.calls.take()
}

func TestWhichReadsWaitBehindABacklog(t *testing.T) {
	const (
		messages = envelope.MessagesView
		full     = maxBacklogReads
	)
	for name, test := range map[string]struct {
		view    string
		prepare func(*process)
		hanging int // reads of other keys
		timeout time.Duration
		want    error
	}{
		"an old message":         {messages, (*process).leaveOldEntry, full, time.Second, projected.ErrBehind},
		"an old routed command":  {envelope.RoutePrefix + "r", (*process).leaveOldEntry, full, time.Second, projected.ErrBehind},
		"a retry":                {messages, (*process).failOnce, full, time.Second, projected.ErrBehind},
		"not below the bound":    {messages, (*process).leaveOldEntry, full - 1, time.Second, nil},
		"not a live key":         {messages, (*process).addToOldEntry, full, time.Second, nil},
		"not a subscription":     {"mail", (*process).failOnce, full, time.Second, nil},
		"not timers":             {envelope.TimersView, (*process).leaveOldEntry, full, time.Second, nil},
		"until the others hang":  {messages, (*process).leaveOldEntry, full, 2*LateAfter + time.Second, nil},
		"for half of their time": {messages, (*process).leaveOldEntry, full, 2*LateAfter - time.Second, projected.ErrBehind},
	} {
		t.Run(name, func(t *testing.T) {
			assert.InBubble(t, func(t *testing.T) {
				p := newProcess(t, test.view)
				test.prepare(p)
				for range test.hanging {
					assert.Must(t, assert.Err(p.backlogReads.Acquire(t.Context())))
				}

				ctx, cancel := context.WithTimeout(t.Context(), test.timeout)
				defer cancel()
				assert.ErrorIs(t, p.visitWith(ctx), test.want)
			})
		})
	}
}

func TestABacklogHasABoundedNumberOfHeartbeats(t *testing.T) {
	const full = maxBacklogHeartbeats
	for name, test := range map[string]struct {
		prepare func(*process)
		others  int // deliveries that have a heartbeat
		calls   string
	}{
		"below the bound": {(*process).leaveOldEntry, full - 1, "read entries entries handle:0-0 move:0 move:0 move:1"},
		"an old message":  {(*process).leaveOldEntry, full, "read entries entries handle:0-0 move:1"},
		"a retry":         {(*process).failOnce, full, "read entries handle:0-0 move:1"},
		"a live key":      {(*process).addToOldEntry, full, "read entries entries handle:0-1 move:0 move:0 move:2"},
	} {
		t.Run(name, func(t *testing.T) {
			assert.InBubble(t, func(t *testing.T) {
				p := newProcess(t, envelope.MessagesView)
				p.handle = func(ctx context.Context) error { return schedule.Sleep(ctx, 2*heartbeatInterval+1) }
				test.prepare(p)
				for range test.others {
					assert.Must(t, assert.Err(p.admitHeartbeat(t.Context(), "other")))
				}

				p.wantVisit(nil, test.calls)
				assert.Equal(t, len(p.backlogHeartbeats), test.others)
			})
		})
	}
}
