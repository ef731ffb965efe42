package relay

import (
	"context"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

func TestLiveDeliveriesHaveABoundedNumberOfHeartbeats(t *testing.T) {
	const (
		full    = maxLiveHeartbeats
		with    = "handle:0-0 move:0 move:0 move:1"
		without = "handle:0-0 move:1"
	)
	for name, test := range map[string]struct {
		view   string
		others int // deliveries that have a heartbeat
		calls  string
	}{
		"below the bound":    {envelope.MessagesView, full - 1, with},
		"a message":          {envelope.MessagesView, full, without},
		"a routed command":   {envelope.RoutePrefix + "r", full, without},
		"not a subscription": {"mail", full, with},
		"not timers":         {envelope.TimersView, full, with},
	} {
		t.Run(name, func(t *testing.T) {
			assert.InBubble(t, func(t *testing.T) {
				p := newProcess(t, test.view)
				p.handle = func(ctx context.Context) error { return schedule.Sleep(ctx, 2*heartbeatInterval+1) }
				p.commit(1)
				for range test.others {
					p.liveHeartbeats <- struct{}{}
				}

				p.wantVisit(nil, test.calls)
				assert.Equal(t, len(p.liveHeartbeats), test.others)
			})
		})
	}
}

// The sweeper neither warns of a conflict nor backs off after one.
func TestATakeoverEndsTheVisitWithAConflict(t *testing.T) {
	for name, test := range map[string]struct {
		onceCancelled func(context.Context) error
		isConflict    bool
	}{
		"the context's error": {context.Context.Err, true},
		"a client's error":    {func(context.Context) error { return errDown }, true},
		"not a postponement":  {func(context.Context) error { return projected.ErrBehind }, false},
		"not a panic":         {func(context.Context) error { panic("a bug") }, false},
	} {
		t.Run(name, func(t *testing.T) {
			assert.InBubble(t, func(t *testing.T) {
				p := newProcess(t, "view")
				p.handle = func(ctx context.Context) error {
					moveCheckpoint(t, p.shared, "k", backends.Move{})
					<-ctx.Done()
					return test.onceCancelled(ctx)
				}
				p.commit(1)

				err := p.visit()
				assert.Equal(t, failure.IsConflict(err), test.isConflict)
				assert.Equal(t, err != nil, true)
			})
		})
	}
}
