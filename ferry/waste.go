package ferry

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/failure"
)

// waste counts the work of one call of the batch function that helps no caller of Submit.
type waste struct {
	abandoned atomic.Int32 // see Batch.Abandoned
	throttled atomic.Int32 // see Batch.Throttled; only attempts that were retried, as addTo adds the last one
}

// addTo sets b.Abandoned and b.Throttled for a call that has ended with err.
func (w *waste) addTo(b *Batch, err error) {
	b.Abandoned = int(w.abandoned.Load())
	b.Throttled = int(w.throttled.Load())
	if err != nil && !b.Split && isThrottled(err) {
		b.Throttled++
	}
}

// isThrottled reports whether err says that the store has rejected an attempt for now.
func isThrottled(err error) (throttled bool) {
	ignorePanic(func() { // The methods of the error are user code.
		rejected := failure.IsNotWritten(err) || failure.After(err) > 0
		throttled = rejected && !failure.IsConflict(err) && !failure.IsPermanent(err) && !isTimeout(err)
	})
	return throttled
}

// Retrying implements [callctx.CallProgress]. It counts the failed attempt if the store has throttled it.
func (c *callContext[K, I, O]) Retrying(err error) {
	if !isThrottled(err) {
		return
	}

	c.ferry.mu.Lock()
	defer c.ferry.mu.Unlock()

	if c.batch != nil {
		c.batch.waste.throttled.Add(1)
	}
}

const (
	// wastePeriod is how long batches are counted before the counts are evaluated.
	wastePeriod = 10 * time.Second
	// minWaste is how many abandoned inputs or throttled attempts a period needs before its waste is logged.
	minWaste = 10
)

// wasteLog logs when most of a period's work was wasted, and names the setting that helps. A period begins with a
// batch that has an abandoned input or a throttled attempt. It is evaluated by the first batch that ends after
// wastePeriod has passed. There is no timer, because an observer is never closed and so could not stop one.
type wasteLog struct {
	log      *slog.Logger
	counting atomic.Bool // A period has begun. Until then, healthy batches need no lock.

	mu     sync.Mutex
	period wasteCounts // guarded by mu
}

// wasteCounts describes the batches that have ended in one period.
type wasteCounts struct {
	began     time.Time
	throttled int // the number of throttled attempts
	succeeded int // the number of batches that succeeded

	// These fields cover only the batches that succeeded. The others are logged as failures.
	inputs     int           // the number of all their inputs
	abandoned  int           // the number of inputs whose callers had stopped waiting
	latest     Batch         // the latest batch with abandoned inputs
	latestTook time.Duration // how long the call of latest took
}

// batchEnded counts b. If that completes a period, it reports the period's waste.
func (w *wasteLog) batchEnded(ctx context.Context, b Batch, err error) {
	healthy := b.Abandoned == 0 && b.Throttled == 0
	if healthy && !w.counting.Load() {
		return
	}

	period, isOver := w.count(b, err == nil)
	if isOver {
		period.report(ctx, w.log)
	}
}

// count adds b to the current period, or begins one. It returns the counts so far, and whether the period is over.
func (w *wasteLog) count(b Batch, succeeded bool) (period wasteCounts, isOver bool) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if !w.counting.Load() {
		w.period = wasteCounts{began: time.Now()}
	}
	w.period.add(b, succeeded)

	isOver = time.Since(w.period.began) >= wastePeriod
	w.counting.Store(!isOver)
	return w.period, isOver
}

// add includes b in the counts.
func (c *wasteCounts) add(b Batch, succeeded bool) {
	c.throttled += b.Throttled
	if !succeeded {
		return
	}

	c.succeeded++
	c.inputs += b.Size
	c.abandoned += b.Abandoned
	if b.Abandoned > 0 {
		c.latest = b
		c.latestTook = time.Since(b.Start)
	}
}

// report logs one warning if most of the period's work was wasted.
func (c wasteCounts) report(ctx context.Context, log *slog.Logger) {
	// If nothing succeeds the store is down, and no setting helps.
	mostlyThrottled := c.throttled >= minWaste && c.throttled > c.succeeded && c.succeeded > 0
	mostlyAbandoned := c.abandoned >= minWaste && 2*c.abandoned > c.inputs

	switch {
	case mostlyThrottled:
		log.LogAttrs(ctx, slog.LevelWarn, "wasted work: most attempts are throttled",
			slog.Int("throttled", c.throttled), slog.Int("succeeded", c.succeeded),
			slog.String("advice", "if the store has a quota, put a rate limiter just below it in the store's functions"))
	case mostlyAbandoned:
		log.LogAttrs(ctx, slog.LevelWarn, "wasted work: most batches finish after their callers have left",
			slog.Int("abandoned", c.abandoned), slog.Int("inputs", c.inputs),
			slog.Any("key", c.latest.Key), slog.Duration("wait", c.latest.Wait), slog.Duration("took", c.latestTook),
			slog.String("advice", c.advice()))
	}
}

// advice names the settings that shorten the callers' wait. They depend on where most of it was spent: in the queue,
// or in the batch function.
func (c wasteCounts) advice() string {
	if c.latest.Wait > 2*c.latestTook {
		return "inputs wait too long in the queue: lower MaxQueuedPerKey"
	}
	return "batches take too long: lower MaxInFlight and MaxQueuedPerKey"
}
