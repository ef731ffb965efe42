package route

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"strconv"
	"sync"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/relay"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

const (
	// radix is the factor between the levels of the [wheel]. A bucket of level 0 holds the timers of one second, and a
	// bucket of each higher level spans radix times as long as one of the level below.
	radix = 64
	// collectInterval is how often delivered buckets are deleted. It also limits the time for one collection.
	collectInterval = time.Minute
	// maxDeletions limits the buckets that are deleted at once. Concurrent deletions share transactions.
	maxDeletions = 32
)

// wheel holds the timers of a service in a hierarchical timing wheel. Each bucket is a log of the timers that are due
// within one span of time, and higher levels have longer spans. A bucket opens at a fixed time, and a relay then
// delivers it like any other key that sends commands. At level 0 its timers fire, and at a higher level they move to a
// bucket of a lower level.
//
// A level has about 128 buckets however many timers wait. A bucket's key says when the bucket opens, so one scan of the
// pending keys finds all that is due. The wheel keeps no current position, so a timer that is written late cannot land
// behind that position and be missed.
type wheel struct {
	store envelope.Store // the buckets
	logs  *Logs          // the same buckets without injected faults, for listing and deleting them

	committed func(stored envelope.Log) // Router.TimersCommitted

	lanes   *ferry.Ferry[string, appendRequest, string] // append timers to buckets
	relay   *relay.Relay                                // delivers the open buckets through courier
	courier *relay.Courier
}

// Timers creates the timing wheel, which a service with routes needs. The caller runs the sweeper of the returned
// relay. The returned view delivers nothing: it only registers the checkpoint of the wheel's logs, and reports their
// lag. It ignores the store that it is passed, and uses the wheel's own.
func (r *Router) Timers() (*relay.Relay, envelope.View) {
	w := &wheel{committed: r.TimersCommitted}
	w.store, w.logs = r.Open(envelope.TimersOf(r.Name))

	// A bucket is pending from its first timer on, but the sweeper must see it only once it has opened.
	courier, view := r.newCourier(w.store, relay.Mail{View: envelope.TimersView, Letters: bucketLetters})
	allPending := view.PendingKeys
	view.PendingKeys = func(store envelope.Store, ctx context.Context) iter.Seq2[string, error] {
		return envelope.OpenSlots(allPending(store, ctx))
	}
	w.courier = courier
	w.relay = relay.New(w.store, view)
	w.relay.Sweeper.Every = schedule.Forever().Delayed(untilNextSecond) // Buckets open on whole seconds.

	config := ferry.Config{Overflow: ferry.Wait, Values: ferry.NoValues}
	bucketOf := func(req appendRequest) string { return req.key }
	w.lanes = ferry.PerKey(config, bucketOf, r.newAppender(w.store, w.commit).Call)
	r.wheel = w

	return w.relay, envelope.View{
		Name:     view.Name,
		Register: func(_ envelope.Store, ctx context.Context) error { return view.Register(w.store, ctx) },
		Lag: func(_ envelope.Store, ctx context.Context) (backends.Lag, error) {
			return envelope.TimerLag(w.store, ctx)
		},
	}
}

// untilNextSecond replaces a schedule's delay by the time until the next whole second.
func untilNextSecond(time.Duration) time.Duration {
	return time.Until(time.Now().Truncate(time.Second).Add(time.Second))
}

// runWheel deletes delivered buckets until ctx ends, and then closes the wheel's lanes. It begins at once, with the
// buckets that earlier processes have left.
func (r *Router) runWheel(ctx context.Context) {
	var wait time.Duration
	for schedule.Sleep(ctx, wait) == nil {
		r.Collect(ctx)
		wait = collectInterval
	}

	// A timer whose append this cancels is sent again, because no checkpoint has passed it.
	_ = r.wheel.lanes.Close(ctx)
}

// Collect deletes the buckets whose timers are all delivered. It ignores errors: the next call continues the work.
func (r *Router) Collect(ctx context.Context) {
	w := r.wheel
	if w == nil {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, collectInterval)
	defer cancel()
	var deletions sync.WaitGroup
	defer deletions.Wait()

	running := make(chan struct{}, maxDeletions)
	for key, err := range envelope.OpenSlots(w.logs.Keys(ctx)) {
		if err != nil {
			return
		}

		running <- struct{}{}
		deletions.Go(func() {
			w.deleteIfDelivered(ctx, key)
			<-running
		})
	}
}

// deleteIfDelivered deletes the bucket with the given key if its checkpoint has passed all its timers. A timer that
// arrives after the read changes the fence, so the deletion fails and the bucket stays.
func (w *wheel) deleteIfDelivered(ctx context.Context, key string) {
	log, err := w.store.Read(ctx, key)
	mark, _ := log.Mark(envelope.TimersView)
	if err == nil && log.Len > 0 && mark.Shown == log.Len {
		_ = w.logs.Delete(ctx, key, log)
	}
}

// add appends timers to the buckets that their letters name. It is a [relay.Submit].
func (w *wheel) add(ctx context.Context, letters []relay.Letter) (int, error) {
	requests := make([]appendRequest, len(letters))
	for i, l := range letters {
		entry := envelope.Entry{Time: time.Now().UnixMicro(), Command: l.Command, Metadata: l.Metadata}
		requests[i] = appendRequest{key: l.To, id: l.ID, entry: entry, lease: l.Lease}
	}

	storedIDs, errs := w.lanes.SubmitAll(ctx, requests)
	for i, err := range errs {
		if err != nil || storedIDs[i] == "" {
			return i, cmp.Or(err, relay.ErrExpired)
		}
	}
	return len(letters), nil
}

// commit commits timers to a bucket. If the bucket's opening time has passed, the timers are overdue, so commit starts
// their delivery.
func (w *wheel) commit(
	store envelope.Store, ctx context.Context, key string, read, next envelope.Log,
) (envelope.Log, error) {
	stored, err := store.Commit(ctx, key, read, next)
	if err != nil {
		return stored, err
	}

	if w.committed != nil {
		w.committed(stored)
	}
	if envelope.SlotOf(key).IsOpen() {
		w.courier.Committed(key, stored)
		w.relay.Committed(key, read.Len, stored)
	}
	return stored, nil
}

// letterToWheel returns the letter that adds the timer c to the wheel.
func (c command) letterToWheel() (relay.Letter, error) {
	data, err := json.Marshal(c)
	return c.letterToBucket(envelope.Value{Data: envelope.JSON(data)}, envelope.TopLevel), err
}

// letterToBucket returns the letter that adds the timer c, in its encoded form, to a bucket. The bucket is at the
// lowest level that reaches the due time, and at most at maxLevel.
func (c command) letterToBucket(encoded envelope.Value, maxLevel int) relay.Letter {
	// All times are in seconds. span is the time that one bucket of the level covers, and a level takes the timers that
	// are due within 2*radix spans from now.
	wait := c.Due - time.Now().Unix()
	level := 0
	span := int64(1)
	for wait >= 2*radix*span && level < maxLevel {
		level++
		span *= radix
	}

	// A bucket above level 0 opens half its span early, which leaves time to move its timers down.
	start := c.Due - c.Due%span
	bucket := envelope.Slot{Opens: time.Unix(start-span/2, 0), Level: level}

	// A letter's Queue must be the same each time the letter is built. The default, which is the bucket's key, depends on
	// the clock, so the due time names the queue instead. No key contains NUL, so this name cannot collide with the queue
	// of a destination key.
	queue := "\x00" + strconv.FormatInt(c.Due, 10)

	return relay.Letter{
		Message: envelope.Message{To: bucket.Key(), Command: encoded},
		ID:      c.ID,
		From:    c.From,
		Service: envelope.TimersView,
		Queue:   queue,
	}
}

// bucketLetters returns the letter for the timer in a row of the bucket with the given key. At level 0 the letter
// fires the timer, and at a higher level it moves the timer down.
func bucketLetters(key string, row envelope.Row) ([]relay.Letter, error) {
	bucket := envelope.SlotOf(key)
	if !bucket.IsOpen() {
		return nil, projected.ErrBehind // The clock was set back after the scan.
	}

	var c command
	if err := json.Unmarshal([]byte(row.Entry.Command.Data), &c); err != nil {
		return nil, fmt.Errorf("%w: a timer: %w", backends.ErrUndecodable, err)
	}

	if bucket.Level > 0 {
		// The timer must move to a lower level, whatever the clock says. If it were added to this bucket again, it would be
		// dropped as a duplicate of itself, and lost.
		return []relay.Letter{c.letterToBucket(row.Entry.Command, bucket.Level-1)}, nil
	}

	letter := c.letterToDestination()
	letter.Queue = c.ID // Timers are unrelated, so none waits for another.
	return []relay.Letter{letter}, nil
}
