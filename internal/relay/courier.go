package relay

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/fair"
)

const (
	// maxSending bounds the destinations that are sent to at once, so that a fan-out leaves lanes
	// to callers.
	maxSending = 128
	// maxSlow bounds the operations that only wait, and no longer count.
	maxSlow = 4096
	// minPatience is the shortest time for which an operation counts.
	minPatience = 50 * time.Millisecond
	// silence is the shortest time without an answer after which a destination gets no more messages.
	silence = time.Second
)

var errSilent = errors.New("the destination has not answered an earlier message")

// Letter is a message on its way.
type Letter struct {
	envelope.Message
	ID, From string
	// After is the ID of a message that must be applied first, if any.
	After string

	offset int64 // of the sending entry
}

// Submit applies letters from one key to one destination, in order. With an error, it says how many
// were applied.
type Submit func(ctx context.Context, letters []Letter) (applied int, err error)

// Courier delivers messages. The checkpoint of a sender stops at its first undelivered message, and
// a detour delivers the later ones for other destinations: see docs/adr/0087. Any process may repeat
// any delivery, because the destination removes duplicates.
type Courier struct {
	store   envelope.Store
	submit  Submit
	sending *fair.Pool
	detours *fair.Pool
	work    sync.WaitGroup

	mu        sync.Mutex
	life      context.Context      // guarded by mu; nil unless Run is running
	senders   map[string]*sender   // guarded by mu
	receivers map[string]*receiver // guarded by mu; those with letters in flight
	transit   transit              // guarded by mu
}

type receiver struct {
	inFlight int
	heard    time.Time // its last answer, or the first letter in flight
}

// NewCourier returns a courier that reads the senders' logs from store.
func NewCourier(store envelope.Store, submit Submit) *Courier {
	return &Courier{
		store: store, submit: submit,
		sending: fair.NewPool(maxSending, maxSlow, minPatience), detours: fair.NewPool(maxSending/2, maxSlow, minPatience),
		senders: map[string]*sender{}, receivers: map[string]*receiver{},
		transit: transit{commands: map[string]bool{}},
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

// Deliver is the function of the messages' view. It returns the number of rows before the first
// with an undelivered message. It runs in a sweeper, and lanes never wait for it, so transfers in
// opposite directions cannot deadlock.
func (c *Courier) Deliver(ctx context.Context, key string, rows []envelope.Row) (done int, err error) {
	start, parcels := rows[0].Pos, parcelsOf(key, rows, func(string, int64) bool { return true })
	if len(parcels) > 0 {
		c.watch(key, start)
	}
	end, blocking := start+int64(len(rows)), ""
	var sends sync.WaitGroup
	c.sendAll(ctx, &sends, parcels, func(to string, undelivered []Letter, cause error) {
		if cause != nil && undelivered[0].offset < end {
			end, blocking, err = undelivered[0].offset, to, fmt.Errorf("message to %s: %w", failure.Quote(to), cause)
		}
	})
	sends.Wait()
	c.delivered(key, end, blocking)
	return int(end - start), err
}

// parcelsOf returns the messages of rows that are wanted, by destination and in order.
func parcelsOf(key string, rows []envelope.Row, wanted func(to string, offset int64) bool) (parcels [][]Letter) {
	index := map[string]int{}
	for _, row := range rows {
		for n, message := range row.Entry.Messages {
			if !wanted(message.To, row.Pos) {
				continue
			}
			letter := Letter{Message: message, ID: envelope.MessageID(key, row, n), From: key, offset: row.Pos}
			if i, ok := index[message.To]; ok {
				letter.After = parcels[i][len(parcels[i])-1].ID
				parcels[i] = append(parcels[i], letter)
			} else {
				index[message.To], parcels = len(parcels), append(parcels, []Letter{letter})
			}
		}
	}
	return parcels
}

// sendAll starts a goroutine in sends for each parcel, as slots become free. It calls report once
// for each, with c.mu held.
func (c *Courier) sendAll(ctx context.Context, sends *sync.WaitGroup, parcels [][]Letter, report func(to string, undelivered []Letter, err error)) {
	for _, letters := range parcels {
		slot, err := c.sending.Acquire(ctx)
		sends.Go(func() {
			applied := 0
			if err == nil {
				applied, err = c.send(ctx, letters)
				c.sending.Release(slot, err == nil)
			}
			c.mu.Lock()
			defer c.mu.Unlock()
			if s := c.senders[letters[0].From]; s != nil && err == nil {
				s.active = time.Now()
			}
			report(letters[0].To, letters[applied:], err)
		})
	}
}

// silent reports whether a destination has letters in flight, and has stopped answering. c.mu is held.
func (c *Courier) silent(to string) bool {
	r := c.receivers[to]
	return r != nil && time.Since(r.heard) > max(silence, c.sending.Patience())
}

// send fails at once for a destination that hangs. Otherwise every key that sends to it would hold
// a goroutine and a slot until the deadline.
func (c *Courier) send(ctx context.Context, letters []Letter) (applied int, err error) {
	to := letters[0].To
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

	applied, err = c.submit(ctx, letters)

	c.mu.Lock()
	defer c.mu.Unlock()
	if applied > 0 {
		r.heard = time.Now()
	}
	if r.inFlight--; r.inFlight == 0 {
		delete(c.receivers, to)
	}
	return applied, err
}
