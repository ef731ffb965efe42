package grid

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	"github.com/goferry/goferry/schedule"
)

// Pacer keeps the requests of any number of clients within the quota of one account. A tenth of the
// quota may be used at once, and the rest accrues evenly. The zero value has no limit.
type Pacer struct {
	reads, writes quota

	mu           sync.Mutex
	reservations int // guarded by mu: see Reserve
}

// The parts of the quota that accrue for background work while it has a reservation. At the default
// quota they allow a sync every ten seconds.
const (
	reservedReads  = 0.2
	reservedWrites = 0.1
)

// NewPacer returns a pacer for so many reads, and as many writes, per minute. Zero means the default
// of the API, 60, and a negative number no limit.
func NewPacer(perMinute int) *Pacer {
	perMinute = cmp.Or(perMinute, 60)
	if perMinute < 0 {
		return &Pacer{}
	}
	return &Pacer{reads: newQuota(perMinute, reservedReads), writes: newQuota(perMinute, reservedWrites)}
}

// Reserve sets a part of the quota aside for background work, until release is called. Background
// work then cannot use up what callers wait for, nor they what it waits for.
func (p *Pacer) Reserve() (release func()) {
	p.addReservation(1)
	return func() { p.addReservation(-1) }
}

func (p *Pacer) addReservation(n int) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.reservations += n
	p.reads.divide(p.reservations > 0)
	p.writes.divide(p.reservations > 0)
}

// AwaitBackground blocks until the quota allows background work to begin, or ctx ends.
func (p *Pacer) AwaitBackground(ctx context.Context) error {
	if err := p.writes.awaitBackground(ctx); err != nil {
		return err
	}
	return p.reads.awaitBackground(ctx)
}

// Paced returns c with a pacer of its own: see [NewPacer]. Call it before c is used.
func (c *Client) Paced(perMinute int) *Client { return c.PacedBy(NewPacer(perMinute)) }

// PacedBy returns c with a pacer that other clients may share. Call it before c is used.
func (c *Client) PacedBy(p *Pacer) *Client {
	c.reads, c.writes = p.reads, p.writes
	return c
}

// Backlog returns how long it takes until the quota allows another write.
func (c *Client) Backlog() time.Duration { return c.writes.callers.timeUntil(1) }

// OutOfQuota reports whether a read or a write would have to wait for the pacer, or was throttled a moment ago.
func (c *Client) OutOfQuota() bool {
	return c.Backlog() > 0 || c.reads.callers.timeUntil(1) > 0 || c.health.isThrottled()
}

// Prepay blocks until the quota allows a write, and takes its token for the next [Client.Batch].
// Otherwise the clients of one pacer would all go ahead on the same token. It fails only once ctx has
// ended.
func (c *Client) Prepay(ctx context.Context) error {
	if c.prepaid.Load() {
		return nil
	}

	// Another operation of this client may be ahead in the line, and one token serves both.
	delay := func() time.Duration {
		if c.prepaid.Load() {
			return 0
		}
		return c.Backlog()
	}
	return c.writes.callers.waitInLine(ctx, delay, func() {
		if !c.prepaid.Swap(true) {
			c.writes.callers.charge()
		}
	})
}

// chargeWrite takes the token of a batch without waiting.
func (c *Client) chargeWrite(ctx context.Context) {
	if creditOf(ctx).inBackground() {
		c.writes.chargeBackground()
		return
	}

	// Once the bucket has filled up again, the prepaid token would be one too many.
	prepaid := c.prepaid.Swap(false)
	if !prepaid || c.writes.callers.timeUntil(c.writes.callers.surplus()) == 0 {
		c.writes.callers.charge()
	}
}

// credit lets the requests of one operation borrow their tokens.
type credit struct {
	background bool
	begun      atomic.Bool
}

// creditKey is the context key of a *credit.
type creditKey struct{}

func creditOf(ctx context.Context) *credit {
	c, _ := ctx.Value(creditKey{}).(*credit)
	return c
}

func (c *credit) inBackground() bool { return c != nil && c.background }

// OnCredit returns a context in which only the first read waits for the quota, and later calls make
// up for the others. It is for requests that another writer must not come between.
func OnCredit(ctx context.Context) context.Context {
	return context.WithValue(ctx, creditKey{}, &credit{})
}

// InBackground returns a context for the requests that follow [Pacer.AwaitBackground]. None of them
// waits for the quota, and later background work makes up for them.
func InBackground(ctx context.Context) context.Context {
	return context.WithValue(ctx, creditKey{}, &credit{background: true})
}

// yieldKey is the context key of the condition of [Yielding].
type yieldKey struct{}

// Yielding returns a context for background work that holds nothing that callers need. As long as while reports
// true, each request waits for the part of the quota that [Pacer.Reserve] has set aside, or for a token that callers
// leave. Otherwise it waits in line with them.
func Yielding(ctx context.Context, while func() bool) context.Context {
	return context.WithValue(ctx, yieldKey{}, while)
}

// WithoutYielding undoes [Yielding], for requests that callers may be waiting for.
func WithoutYielding(ctx context.Context) context.Context { return Yielding(ctx, nil) }

func yields(ctx context.Context) bool {
	while, _ := ctx.Value(yieldKey{}).(func() bool)
	return while != nil && while()
}

// quota is the limit on reads, or on writes. While it is divided, background work has a bucket of
// its own, and also uses the tokens that callers leave. Copies share their tokens. The zero value has
// no limit.
type quota struct {
	perMinute           int
	reserved            float64 // the part of perMinute that accrues in background while divided
	divided             *atomic.Bool
	callers, background bucket
}

func newQuota(perMinute int, reserved float64) quota {
	q := quota{perMinute: perMinute, reserved: reserved, divided: new(atomic.Bool)}
	q.callers = newBucket(q.limit(0.9), max(1, perMinute/10))
	q.background = newBucket(q.limit(reserved), max(1, perMinute/30))
	return q
}

func (q quota) limit(part float64) rate.Limit { return rate.Limit(float64(q.perMinute) * part / 60) }

// divide gives the callers' bucket all of the quota, or all that the other bucket does not have.
// A larger bucket would have to refill more slowly to stay within a minute's quota, so busy callers would wait longer.
func (q quota) divide(divided bool) {
	if q.perMinute == 0 {
		return
	}

	part, burst := 0.9, q.perMinute/10
	if divided {
		part -= q.reserved
		burst -= q.background.tokens.Burst()
	}
	q.callers.tokens.SetLimit(q.limit(part))
	q.callers.tokens.SetBurst(max(1, burst))
	q.divided.Store(divided)
}

func (q quota) isDivided() bool { return q.divided != nil && q.divided.Load() }

// await takes the token of a request. It fails only once ctx has ended.
func (q quota) await(ctx context.Context) error {
	credit := creditOf(ctx)
	switch {
	case credit.inBackground():
		q.chargeBackground()
	case credit != nil && credit.begun.Swap(true):
		q.callers.charge()
	case yields(ctx):
		return q.awaitYielding(ctx)
	default:
		return q.callers.await(ctx)
	}
	return nil
}

func (q quota) chargeBackground() {
	callersHaveSurplus := q.callers.timeUntil(q.callers.surplus()) == 0
	if q.isDivided() && !callersHaveSurplus {
		q.background.charge()
		return
	}
	q.callers.charge()
}

// awaitBackground blocks until chargeBackground finds a token.
func (q quota) awaitBackground(ctx context.Context) error {
	if !q.isDivided() {
		return q.callers.await(ctx)
	}
	return q.background.waitInLine(ctx, q.backgroundDelay, func() {})
}

// awaitYielding takes the token of a request that yields. Unlike [quota.awaitBackground] it never goes ahead without
// one, because a long series of such requests would exceed the quota.
func (q quota) awaitYielding(ctx context.Context) error {
	for q.isDivided() && yields(ctx) {
		taken := false
		err := q.background.waitInLine(ctx, q.backgroundDelay, func() {
			taken = q.backgroundDelay() == 0
			if taken {
				q.chargeBackground()
			}
		})
		if err != nil || taken {
			return err
		}
	}
	return q.callers.await(ctx)
}

// backgroundDelay returns how long it takes until chargeBackground finds a token in a divided quota.
func (q quota) backgroundDelay() time.Duration {
	return min(q.background.timeUntil(1), q.callers.timeUntil(q.callers.surplus()))
}

// bucket is a token bucket that can be overdrawn. The zero value has no limit.
type bucket struct {
	tokens *rate.Limiter
	line   *semaphore.Weighted // Reservations would not do: cancelled ones mostly keep their tokens.
}

func newBucket(limit rate.Limit, burst int) bucket {
	return bucket{rate.NewLimiter(limit, burst), semaphore.NewWeighted(1)}
}

// timeUntil returns how long it takes until the bucket holds n tokens.
func (b bucket) timeUntil(n int) time.Duration {
	if b.tokens == nil {
		return 0
	}
	seconds := max(0, float64(n)-b.tokens.Tokens()) / float64(b.tokens.Limit())
	return time.Duration(seconds * float64(time.Second)).Round(time.Microsecond)
}

// surplus returns the number of tokens from which on the bucket is nearly full.
func (b bucket) surplus() int {
	if b.tokens == nil {
		return 0
	}
	return max(1, b.tokens.Burst()-1)
}

// charge takes a token without waiting. The service forgets calls after a minute, and so does it.
func (b bucket) charge() {
	if b.tokens != nil && b.timeUntil(1) < time.Minute {
		b.tokens.Reserve()
	}
}

// await takes a token when there is one, in the order of the callers. It fails only once ctx has ended.
func (b bucket) await(ctx context.Context) error {
	return b.waitInLine(ctx, func() time.Duration { return b.timeUntil(1) }, b.charge)
}

// waitInLine waits for those who came earlier, then for as long as delay says, and then calls take.
func (b bucket) waitInLine(ctx context.Context, delay func() time.Duration, take func()) error {
	if b.line == nil {
		return nil
	}

	if !b.line.TryAcquire(1) && b.line.Acquire(ctx, 1) != nil {
		return &Failure{Err: schedule.Sleep(ctx, 0), Cause: causeQuota}
	}
	defer b.line.Release(1)

	// Requests on credit may take tokens meanwhile. Waiting for those, too, has no bound.
	for range 2 {
		wait := delay()
		if wait == 0 {
			break
		}
		if err := schedule.Sleep(ctx, wait); err != nil {
			return &Failure{Err: err, Cause: causeQuota}
		}
	}
	take()
	return nil
}
