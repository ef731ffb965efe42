package grid

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	"github.com/goferry/goferry/schedule"
)

// Paced returns c with a quota of so many reads, and as many writes, per minute. A tenth of it may be
// used at once, and the rest accrues evenly. Zero means the default of the API, 60, and a negative
// number no limit. Call it before c is used.
func (c *Client) Paced(perMinute int) *Client {
	if perMinute = cmp.Or(perMinute, 60); perMinute > 0 {
		limit, burst := rate.Limit(perMinute)*0.9/60, max(1, perMinute/10)
		c.reads = bucket{rate.NewLimiter(limit, burst), semaphore.NewWeighted(1)}
		c.writes = bucket{rate.NewLimiter(limit, burst), semaphore.NewWeighted(1)}
	}
	return c
}

// Backlog returns how long it takes until the quota allows another write.
func (c *Client) Backlog() time.Duration { return c.writes.backlog() }

// creditKey is the context key of [OnCredit].
type creditKey struct{}

// OnCredit returns a context in which only the first read waits for the quota, and later calls make
// up for the others. It is for requests that another writer must not come between.
func OnCredit(ctx context.Context) context.Context {
	return context.WithValue(ctx, creditKey{}, new(atomic.Bool))
}

// bucket is a quota. The zero value has no limit.
type bucket struct {
	tokens *rate.Limiter
	line   *semaphore.Weighted // Reservations would not do: cancelled ones mostly keep their tokens.
}

func (b bucket) backlog() time.Duration {
	if b.tokens == nil {
		return 0
	}
	return time.Duration(max(0, 1-b.tokens.Tokens()) / float64(b.tokens.Limit()) * float64(time.Second))
}

// charge takes a token without waiting. The service forgets calls after a minute, and so does it.
func (b bucket) charge() {
	if b.tokens != nil && b.backlog() < time.Minute {
		b.tokens.Reserve()
	}
}

// await takes a token when there is one, in the order of the callers. It fails only once ctx has ended.
func (b bucket) await(ctx context.Context) error {
	if begun, ok := ctx.Value(creditKey{}).(*atomic.Bool); !(ok && begun.Swap(true)) && b.backlog() > 0 {
		if b.line.Acquire(ctx, 1) == nil {
			defer b.line.Release(1)
		}
		if err := schedule.Sleep(ctx, b.backlog()); err != nil { // Also if ctx ended in the line.
			return &Failure{Err: err, Cause: causeQuota}
		}
	}
	b.charge()
	return nil
}
