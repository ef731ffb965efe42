package relay

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/fair"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/projected"
)

const (
	// maxSending limits the parcels (see [parcel]) that are sent at once. It equals the default number of lanes that
	// commit at once. With a lower limit, fewer keys would share each transaction of the store.
	maxSending = 256
	// maxFanOut is the part of maxSending that senders with several destinations may use, so that a fan-out does not take
	// all of the lanes' concurrency slots from the callers of Submit.
	maxFanOut = maxSending / 2
	// maxDetours limits the detours that run at once. A [detour] sends the letters beyond a blocked checkpoint.
	maxDetours = maxFanOut / 2

	// A send or a detour that takes unusually long, and at least minSlowAfter, stops counting towards the limits above.
	// Each limit exempts at most maxSlow such operations at a time.
	minSlowAfter = 50 * time.Millisecond
	maxSlow      = 4096

	// minSilence is the shortest time without an answer after which a destination gets no more letters.
	minSilence = time.Second
)

var errSilent = errors.New("the receiving key has not answered an earlier message or reply")

// Courier delivers the letters (see [Letter]) of one view: messages, the commands of a route, or timers. The checkpoint
// of a sending key stops at its first undelivered letter. A [detour] then delivers the later letters that need not wait
// for that one, because they have another Letter.Queue: see internal/service/DESIGN.md#messages-and-detours. Any
// process may repeat any delivery, because the destination removes duplicates.
type Courier struct {
	store envelope.Store
	mail  Mail

	sendSlots   *fair.Pool     // Every parcel needs one.
	fanOutSlots *fair.Pool     // If a sender has several parcels to send, each needs one of these too.
	detourSlots *fair.Pool     // Every detour needs one.
	detourReads *limiter       // Every detour begins with a read.
	detourWork  sync.WaitGroup // the goroutines of detours

	mu           sync.Mutex
	detourCtx    context.Context          // guarded by mu; the context of Start; nil before Start and once it has ended
	senders      map[string]*sender       // guarded by mu; by key
	destinations map[address]*destination // guarded by mu; only while they have letters in flight
	lastDequeue  time.Time                // guarded by mu; when a delivery last began for a sender with queued set
	transit      transit                  // guarded by mu
}

// destination tracks a key that has letters in flight, in order to notice that it hangs. Courier.mu guards it.
type destination struct {
	inFlight int       // the number of running sends
	heardAt  time.Time // when it last applied a letter, or else when the first send began
}

// NewCourier returns a courier that reads the senders' logs from store.
func NewCourier(store envelope.Store, mail Mail) *Courier {
	return &Courier{
		store:        store,
		mail:         mail,
		sendSlots:    fair.NewPool(maxSending, maxSlow, minSlowAfter),
		fanOutSlots:  fair.NewPool(maxFanOut, maxSlow, minSlowAfter),
		detourSlots:  fair.NewPool(maxDetours, maxSlow, minSlowAfter),
		detourReads:  newLimiter(maxCatchUpCalls),
		senders:      map[string]*sender{},
		destinations: map[address]*destination{},
	}
}

// Start allows detours until ctx ends. The returned function blocks until ctx has ended and all detours have returned.
func (c *Courier) Start(ctx context.Context) (wait func()) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.detourCtx = ctx
	return func() {
		<-ctx.Done()

		c.mu.Lock()
		c.detourCtx = nil
		for key, s := range c.senders {
			c.forgetSenderLocked(key, s)
		}
		c.mu.Unlock()

		c.detourWork.Wait()
	}
}

// View returns the view that delivers the courier's letters. The view is strict: it never skips an entry that fails.
func (c *Courier) View() envelope.View {
	put := func(_ envelope.Store, ctx context.Context, key string, rows []envelope.Row) []error {
		// done is the number of leading rows that have succeeded. All other rows get err.
		done, err := c.deliver(ctx, key, rows)
		return append(make([]error, done), slices.Repeat([]error{err}, len(rows)-done)...)
	}
	return projected.Tail(c.mail.View, put).Strict()
}

// deliver sends the letters of rows, which begin at the checkpoint of key. It returns the number of rows before the
// first one with an undelivered letter, and that row's error.
//
// deliver runs in a sweeper and waits for the destinations' lanes, but no lane ever waits for deliver. So two keys that
// send to each other cannot deadlock.
func (c *Courier) deliver(ctx context.Context, key string, rows []envelope.Row) (done int, err error) {
	lease, _ := ctx.Value(leaseKey{}).(Lease)
	letters, readable, err := c.mail.lettersOf(ctx, key, rows, lease)
	parcels := parcelsOf(letters, func(string, int64) bool { return true })
	start := rows[0].Pos
	if len(parcels) > 0 {
		c.deliveryBegan(key, start)
	}

	var sends sync.WaitGroup
	run := sends.Go
	if len(parcels) == 1 { // The usual case needs no goroutine.
		run = func(send func()) { send() }
	}

	// The failure with the lowest offset decides how far the checkpoint advances.
	end := start + int64(readable)
	blockedQueue := ""
	c.sendParcels(ctx, run, key, parcels, func(queue string, undelivered []Letter, cause error) {
		if cause != nil && undelivered[0].Offset < end {
			end = undelivered[0].Offset
			blockedQueue = queue
			err = undelivered[0].wrapError(cause)
		}
	})
	sends.Wait()

	c.deliveryEnded(key, end, blockedQueue)
	return int(end - start), err
}

// sendParcels sends each parcel of the sending key, as concurrency slots become free. It passes each send to the
// function run, which may start a goroutine for it. The function report is called once for each parcel, with c.mu held.
func (c *Courier) sendParcels(
	ctx context.Context, run func(send func()), key string, parcels []parcel,
	report func(queue string, undelivered []Letter, err error),
) {
	fansOut := len(parcels) > 1
	for _, letters := range parcels {
		release, err := c.acquireSlots(ctx, fansOut)
		run(func() {
			applied := 0
			if err == nil {
				applied, err = Submit(c.send).WithReplies(ctx, letters)
			}
			release(err == nil)

			c.mu.Lock()
			defer c.mu.Unlock()

			if s := c.senders[key]; s != nil && err == nil {
				s.activeAt = time.Now()
			}
			report(letters[0].queue(), letters[applied:], err)
		})
	}
}

// acquireSlots waits for the concurrency slots that one parcel needs. Call release even after an error.
func (c *Courier) acquireSlots(ctx context.Context, fansOut bool) (release func(succeeded bool), err error) {
	var fanOutSlot, sendSlot *fair.Slot
	release = func(succeeded bool) {
		if sendSlot != nil {
			c.sendSlots.Release(sendSlot, succeeded)
		}
		if fanOutSlot != nil {
			c.fanOutSlots.Release(fanOutSlot, succeeded)
		}
	}

	if fansOut {
		fanOutSlot, err = c.fanOutSlots.Acquire(ctx)
	}
	if err == nil {
		sendSlot, err = c.sendSlots.Acquire(ctx)
	}
	return release, err
}

// isSilentLocked reports whether a destination has letters in flight, and has stopped answering. The caller holds c.mu.
func (c *Courier) isSilentLocked(to address) bool {
	dest := c.destinations[to]
	return dest != nil && time.Since(dest.heardAt) > max(minSilence, c.sendSlots.Patience())
}

// send submits letters to their destination, but fails at once if the destination hangs. Otherwise every key that
// sends to it would hold a goroutine and a concurrency slot until the deadline.
func (c *Courier) send(ctx context.Context, letters []Letter) (applied int, err error) {
	to := letters[0].address()

	c.mu.Lock()
	if c.isSilentLocked(to) {
		c.mu.Unlock()
		return 0, errSilent
	}
	dest := c.destinations[to]
	if dest == nil {
		dest = &destination{heardAt: time.Now()}
		c.destinations[to] = dest
	}
	dest.inFlight++
	c.mu.Unlock()

	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()

		if applied > 0 {
			dest.heardAt = time.Now()
		}
		dest.inFlight--
		if dest.inFlight == 0 {
			delete(c.destinations, to)
		}
	}()
	defer failure.Recover(&err) // Submit calls the user's tracer, which may panic.

	return c.mail.Submit(ctx, letters)
}
