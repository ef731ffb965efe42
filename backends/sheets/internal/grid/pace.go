package grid

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/goferry/goferry/schedule"
)

// Paced returns c with a quota of so many reads, and as many writes, per minute. A tenth of it may be
// used at once, and the rest accrues evenly. Zero means the default of the API, 60, and a negative
// number no limit. Call it before c is used.
func (c *Client) Paced(perMinute int) *Client {
	if perMinute = cmp.Or(perMinute, 60); perMinute > 0 {
		limit, burst := rate.Limit(perMinute)*0.9/60, max(1, perMinute/10)
		c.reads, c.writes = rate.NewLimiter(limit, burst), rate.NewLimiter(limit, burst)
	}
	return c
}

// Backlog returns how long it takes until the quota allows another write.
func (c *Client) Backlog() time.Duration {
	if c.writes == nil {
		return 0
	}
	return time.Duration(max(0, 1-c.writes.Tokens()) / float64(c.writes.Limit()) * float64(time.Second))
}

// creditKey is the context key of [OnCredit].
type creditKey struct{}

// OnCredit returns a context in which only the first read waits for the quota, and later calls make
// up for the others. It is for requests that another writer must not come between.
func OnCredit(ctx context.Context) context.Context {
	return context.WithValue(ctx, creditKey{}, new(atomic.Bool))
}

// await takes a token from bucket, which may be nil. Unlike [rate.Limiter.Wait] it fails only once
// ctx has ended, which is how callers tell a timeout from a failure of the service.
func await(ctx context.Context, bucket *rate.Limiter) error {
	if bucket == nil {
		return nil
	}
	token := bucket.Reserve()
	if begun, ok := ctx.Value(creditKey{}).(*atomic.Bool); ok && begun.Swap(true) || token.Delay() == 0 {
		return nil
	}
	if err := schedule.Sleep(ctx, token.Delay()); err != nil {
		token.Cancel()
		return &Failure{Err: err, Cause: causeQuota}
	}
	return nil
}
