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

func TestTicketsShareACallUnlessTheyAreAbandoned(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		g, sizes := sleeping(share.Config[time.Duration]{})
		running := g.Enqueue(time.Hour)
		synctest.Wait()

		queued := []*share.Ticket[time.Duration]{g.Enqueue(0), g.Enqueue(0), g.Enqueue(0)}
		queued[1].Abandon()
		running.Abandon()

		assert.ErrorIs(t, <-running.Answer(), context.Canceled)
		assert.NoError(t, <-queued[0].Answer())
		assert.NoError(t, <-queued[2].Answer())
		assert.EqualSlices(t, *sizes, []int{1, 2})

		g.Close()
		assert.ErrorIs(t, <-g.Enqueue(0).Answer(), share.ErrClosed)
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
		call      time.Duration
		answered  bool
		doneCalls int
	}{
		"short":               {time.Millisecond, true, 0},
		"long":                {time.Second, true, 1},
		"beyond the deadline": {time.Hour, false, 1},
	} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			g, _ := sleeping(share.Config[time.Duration]{})
			defer g.Close()

			patient, cancel := context.WithTimeout(context.WithValue(t.Context(), lazy.PatientKey{}, true), time.Minute)
			defer cancel()
			ctx := &countingDone{Context: patient}

			ticket := g.Enqueue(test.call)
			defer ticket.Abandon()
			answered := ticket.Await(ctx, func(stop <-chan struct{}) bool {
				select {
				case <-ticket.Answer():
					return true
				case <-stop:
					return false
				}
			})

			assert.Equal(t, answered, test.answered)
			assert.Equal(t, ctx.calls, test.doneCalls)
		})
	}
}
