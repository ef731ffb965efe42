package relay

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/pipeline/fair"
	"github.com/goferry/goferry/projected"
)

const (
	// maxSending bounds the destinations that are sent to at once. It is the default number of lanes that
	// commit at once: with fewer, the store's shared transactions are smaller.
	maxSending = 256
	// maxFanOut is the part of those for senders with several destinations, so that a fan-out leaves
	// lanes to callers.
	maxFanOut = maxSending / 2
	// maxSlow bounds the operations that only wait, and no longer count.
	maxSlow = 4096
	// minPatience is the shortest time for which an operation counts.
	minPatience = 50 * time.Millisecond
	// silence is the shortest time without an answer after which a destination gets no more messages.
	silence = time.Second
)

var errSilent = errors.New("the destination has not answered an earlier message")

// Courier delivers the letters of one view: messages, the commands of a route, or timers. The checkpoint
// of a sender stops at its first undelivered letter, and a detour delivers the later ones of other queues:
// see docs/adr/0087. Any process may repeat any delivery, because the destination removes duplicates.
type Courier struct {
	store   envelope.Store
	mail    Mail
	sending *fair.Pool
	fanOut  *fair.Pool
	detours *fair.Pool
	work    sync.WaitGroup

	mu        sync.Mutex
	life      context.Context       // guarded by mu; nil unless Run is running
	senders   map[string]*sender    // guarded by mu
	receivers map[address]*receiver // guarded by mu; those with letters in flight
	began     time.Time             // guarded by mu; when a queued sender's delivery last began
	transit   transit               // guarded by mu
}

type receiver struct {
	inFlight int
	heard    time.Time // its last answer, or the first letter in flight
}

// NewCourier returns a courier that reads the senders' logs from store.
func NewCourier(store envelope.Store, mail Mail) *Courier {
	return &Courier{
		store: store, mail: mail,
		sending: fair.NewPool(maxSending, maxSlow, minPatience), fanOut: fair.NewPool(maxFanOut, maxSlow, minPatience),
		detours: fair.NewPool(maxFanOut/2, maxSlow, minPatience),
		senders: map[string]*sender{}, receivers: map[address]*receiver{},
	}
}

// Start allows detours until ctx ends. The result waits for that, and for their end.
func (c *Courier) Start(ctx context.Context) (wait func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.life = ctx
	return func() {
		<-ctx.Done()
		c.mu.Lock()
		c.life = nil
		for key, s := range c.senders {
			c.forget(key, s)
		}
		c.mu.Unlock()
		c.work.Wait()
	}
}

// View returns the strict view that delivers the mail.
func (c *Courier) View() envelope.View {
	return projected.Tail(c.mail.View, func(_ envelope.Store, ctx context.Context, key string, rows []envelope.Row) []error {
		done, err := c.deliver(ctx, key, rows)
		return append(make([]error, done), slices.Repeat([]error{err}, len(rows)-done)...)
	}).Strict()
}

// deliver returns the number of rows before the first with
// an undelivered letter. It runs in a sweeper, and lanes never wait for it, so transfers in opposite
// directions cannot deadlock.
func (c *Courier) deliver(ctx context.Context, key string, rows []envelope.Row) (done int, err error) {
	lease, _ := ctx.Value(leaseKey{}).(Lease)
	letters, readable, err := c.mail.lettersOf(key, rows, lease)
	start, parcels := rows[0].Pos, parcelsOf(letters, func(string, int64) bool { return true })
	if len(parcels) > 0 {
		c.watch(key, start)
	}
	end, blocking := start+int64(readable), ""
	var sends sync.WaitGroup
	run := sends.Go
	if len(parcels) == 1 { // The usual case needs no goroutine.
		run = func(send func()) { send() }
	}
	c.sendAll(ctx, run, key, parcels, func(queue string, undelivered []Letter, cause error) {
		if cause != nil && undelivered[0].Offset < end {
			end, blocking, err = undelivered[0].Offset, queue, undelivered[0].failed(cause)
		}
	})
	sends.Wait()
	c.delivered(key, end, blocking)
	return int(end - start), err
}

// sendAll passes the sending of each parcel to run, as slots become free. It calls report once
// for each, with c.mu held.
func (c *Courier) sendAll(ctx context.Context, run func(send func()), key string, parcels [][]Letter, report func(queue string, undelivered []Letter, err error)) {
	for _, letters := range parcels {
		release, err := c.acquire(ctx, len(parcels) > 1)
		run(func() {
			applied := 0
			if err == nil {
				applied, err = Submit(c.send).WithReplies(ctx, letters)
			}
			release(err == nil)
			c.mu.Lock()
			defer c.mu.Unlock()
			if s := c.senders[key]; s != nil && err == nil {
				s.active = time.Now()
			}
			report(letters[0].queue(), letters[applied:], err)
		})
	}
}

// acquire waits for the slots of one parcel.
func (c *Courier) acquire(ctx context.Context, fansOut bool) (release func(succeeded bool), err error) {
	var part, slot *fair.Slot
	release = func(succeeded bool) {
		if slot != nil {
			c.sending.Release(slot, succeeded)
		}
		if part != nil {
			c.fanOut.Release(part, succeeded)
		}
	}
	if fansOut {
		part, err = c.fanOut.Acquire(ctx)
	}
	if err == nil {
		slot, err = c.sending.Acquire(ctx)
	}
	return release, err
}

// silent reports whether a destination has letters in flight, and has stopped answering. c.mu is held.
func (c *Courier) silent(to address) bool {
	r := c.receivers[to]
	return r != nil && time.Since(r.heard) > max(silence, c.sending.Patience())
}

// send fails at once for a destination that hangs. Otherwise every key that sends to it would hold
// a goroutine and a slot until the deadline.
func (c *Courier) send(ctx context.Context, letters []Letter) (applied int, err error) {
	to := letters[0].address()
	c.mu.Lock()
	if c.silent(to) {
		c.mu.Unlock()
		return 0, errSilent
	}
	r := c.receivers[to]
	if r == nil {
		r = &receiver{heard: time.Now()}
		c.receivers[to] = r
	}
	r.inFlight++
	c.mu.Unlock()

	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if applied > 0 {
			r.heard = time.Now()
		}
		if r.inFlight--; r.inFlight == 0 {
			delete(c.receivers, to)
		}
	}()
	defer failure.Recover(&err) // Submit calls the tracer.
	return c.mail.Submit(ctx, letters)
}
