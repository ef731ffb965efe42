package share_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/lazy"
	"github.com/goferry/goferry/internal/store/share"
)

var noDeadline time.Time

func enqueue(g *share.Group[time.Duration], op time.Duration) *share.Ticket[time.Duration] {
	ticket := new(share.Ticket[time.Duration])
	g.Enqueue(ticket, op)
	return ticket
}

func TestTicketsShareACallUnlessTheyAreAbandoned(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		g, sizes := sleeping(share.Config[time.Duration]{})
		running := enqueue(g, time.Hour)
		synctest.Wait()

		queued := []*share.Ticket[time.Duration]{enqueue(g, 0), enqueue(g, 0), enqueue(g, 0)}
		queued[1].Abandon()
		running.Abandon()

		assert.ErrorIs(t, running.Await(t.Context(), noDeadline), context.Canceled)
		assert.NoError(t, queued[0].Await(t.Context(), noDeadline))
		assert.NoError(t, queued[2].Await(t.Context(), noDeadline))
		assert.EqualSlices(t, *sizes, []int{1, 2})

		g.Close()
		assert.ErrorIs(t, enqueue(g, 0).Await(t.Context(), noDeadline), share.ErrClosed)
	})
}

func TestANotificationPrecedesTheResultAndBlocksNoWorker(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var ticket share.Ticket[int]
		g := share.New(share.Config[int]{Workers: 1, Max: 1, Run: func(context.Context, []int) []error {
			ticket.Notify(share.ErrAlone)
			return []error{nil}
		}})
		g.Enqueue(&ticket, 0)
		synctest.Wait()
		g.Close()

		assert.ErrorIs(t, ticket.Await(t.Context(), noDeadline), share.ErrAlone)
		assert.NoError(t, ticket.Await(t.Context(), noDeadline))
	})
}

// countingDone counts the calls of Done.
type countingDone struct {
	context.Context
	calls int
}

func (c *countingDone) Done() <-chan struct{} {
	c.calls++
	return c.Context.Done()
}

func TestAPatientTicketWatchesItsContextOnlyInALongWait(t *testing.T) {
	for name, test := range map[string]struct {
		call     time.Duration
		limit    time.Duration
		answered bool
		watches  bool
	}{
		"short":                {time.Millisecond, time.Second, true, false},
		"long":                 {time.Second, 0, true, true},
		"beyond the deadline":  {time.Hour, 0, false, true},
		"beyond a long limit":  {2 * time.Second, time.Second, false, true},
		"beyond a short limit": {100 * time.Millisecond, time.Millisecond, false, true},
	} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			g, _ := sleeping(share.Config[time.Duration]{})
			defer g.Close()

			patient, cancel := context.WithTimeout(context.WithValue(t.Context(), lazy.PatientKey{}, true), time.Minute)
			defer cancel()
			ctx := &countingDone{Context: patient}

			ticket := enqueue(g, test.call)
			defer ticket.Abandon()

			deadline := noDeadline
			if test.limit > 0 {
				deadline = time.Now().Add(test.limit)
			}

			assert.Equal(t, ticket.Await(ctx, deadline) == nil, test.answered)
			assert.Equal(t, ctx.calls > 0, test.watches)
		})
	}
}
