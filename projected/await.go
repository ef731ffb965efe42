package projected

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/store/entryread"
	"github.com/goferry/goferry/schedule"
)

// awaitBackoff spaces the store reads of [Provided.Await]. A projection of the key in this process cuts the wait
// short.
var awaitBackoff = schedule.Exponential(20*time.Millisecond).Capped(2*time.Second).JitteredBetween(0.5, 1)

// Await waits until the view of key includes the entry with this ID. Use it for a client that got the status
// [Committed], and now wants to read its own write. Await only reads, so a sweeper or a later batch must do the
// projecting. It returns one of three statuses:
//
//   - [Projected], as soon as the view includes the entry.
//   - [Committed], if ctx ends before that.
//   - [Unknown], at once, if the record does not have the entry.
//
// Unknown does not prove that the input was never applied. Its commit may still be under way. Or the
// record may keep only its latest IDs, and have forgotten this ID.
//
// If the step has accepted an input, and Await later returns Unknown without an error, the record has forgotten
// the ID. Do not resend that input, because it would be applied a second time.
//
// Await reads the store at intervals that grow to two seconds. It also reads at once each time that
// this process finishes a projection of the key. It retries a failed read. Await returns an error only
// if a read fails permanently, or if ctx ends before any read has succeeded. On PostgreSQL with a
// synchronous standby, a read that finds the entry succeeds only once the standby has the entry.
//
// Await panics if [ProjectedWrite].Find is nil.
func (p Provided[E, K, I, ID, O]) Await(ctx context.Context, key K, id ID) (Status, error) {
	return p.await(ctx, key, id)
}

// await implements [Provided.Await].
func (b *bound[R, E, K, I, ID, S, O]) await(ctx context.Context, key K, id ID) (Status, error) {
	if b.w.Find == nil {
		panic("projected: Await: ProjectedWrite.Find is nil")
	}

	// Subscribe before the first read, so that no projection after that read is missed.
	signal, unsubscribe := b.w.awaiters.subscribe(b.storeKey(key))
	defer unsubscribe()

	lastKnown := Unknown
	backoff := awaitBackoff.Start()
	for {
		status, err := b.confirmedStatus(ctx, key, id, lastKnown)
		if err == nil {
			lastKnown = status
		}
		isFinal := err == nil && status != Committed
		if isFinal || failure.IsPermanent(err) {
			return status, awaitError(key, err)
		}

		delay, _ := backoff.Next(nil)
		timer := time.NewTimer(delay)
		select {
		case <-signal:
		case <-timer.C:
		case <-ctx.Done():
		}
		timer.Stop()

		if lastKnown == Committed && ctx.Err() != nil {
			return Committed, nil
		}
		if ctx.Err() != nil {
			return Unknown, awaitError(key, cmp.Or(err, ctx.Err()))
		}
	}
}

// awaitError adds the operation and the key to err. It returns nil if err is nil.
func awaitError(key any, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("projected: await%s: %w", failure.Key(key, err), err)
}

// confirmedStatus reads the status of the entry with this ID. It returns a new status only once a failover cannot undo it.
func (b *bound[R, E, K, I, ID, S, O]) confirmedStatus(ctx context.Context, key K, id ID, lastKnown Status) (Status, error) {
	var status Status
	var findErr error
	err := entryread.Confirmed(&b.w.Fold, b.env, ctx, key, id, func(ctx context.Context, record S) bool {
		status, findErr = b.w.Find(b.env, ctx, key, record, id)
		return findErr == nil && status != Unknown && status != lastKnown
	})
	if err != nil {
		return Unknown, err
	}
	return status, findErr
}

// awaiters has the goroutines that are blocked in [Provided.Await]. Each is signalled when this process has projected
// its key. A signal only means "read the store again", so it may be spurious, and sending it never blocks. A nil
// *awaiters sends no signals.
type awaiters[K comparable] struct {
	// count is the number of waiting callers. While it is 0, projections do not take mu.
	count atomic.Int64

	mu      sync.Mutex
	signals map[storeKey[K]][]chan struct{} // guarded by mu; one channel per waiting caller
}

func newAwaiters[K comparable]() *awaiters[K] {
	return &awaiters[K]{signals: map[storeKey[K]][]chan struct{}{}}
}

// subscribe returns a channel that is signalled after each projection of key, and a function that ends the
// subscription.
func (a *awaiters[K]) subscribe(key storeKey[K]) (signal chan struct{}, unsubscribe func()) {
	// A key that is not equal to itself, such as NaN, could never be removed from the map.
	if a == nil || key != key {
		return nil, func() {}
	}
	signal = make(chan struct{}, 1)

	a.mu.Lock()
	defer a.mu.Unlock()

	a.count.Add(1)
	a.signals[key] = append(a.signals[key], signal)
	return signal, func() { a.unsubscribe(key, signal) }
}

func (a *awaiters[K]) unsubscribe(key storeKey[K], signal chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.count.Add(-1)
	leave(a.signals, key, signal)
}

// notifyAwaiters signals the callers of [Provided.Await] that wait for key.
func (b *bound[R, E, K, I, ID, S, O]) notifyAwaiters(key K) {
	a := b.w.awaiters
	if a == nil || a.count.Load() == 0 {
		return
	}

	a.mu.Lock()
	defer a.mu.Unlock()

	for _, signal := range a.signals[b.storeKey(key)] {
		select {
		case signal <- struct{}{}:
		default: // The caller has yet to receive the previous signal.
		}
	}
}
