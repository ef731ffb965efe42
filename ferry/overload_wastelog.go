package ferry

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/internal/base/logkey"
)

const (
	// wastePeriod is how long batches are watched before their counts are evaluated.
	wastePeriod = 10 * time.Second
	// wasteSettling is the first part of a period, whose batches are not counted.
	wasteSettling = wastePeriod / 2
	// minWaste is how many abandoned inputs or throttled attempts a period needs before its waste is logged.
	minWaste = 10
)

const (
	adviceWithoutRetry = "if the store has a quota, put a rate limiter or, usually better, throttle.Retry around each of its requests: " +
		"see docs/tuning.md#if-the-store-throttles"

	// adviceWithRetry does not say that the quota is used up, because a limit that allows no burst refuses long before that.
	adviceWithRetry = "the store keeps refusing requests: look up its kind of limit in the table at docs/tuning.md#if-the-store-throttles"
)

// wasteLog logs when most of the work is wasted by overload, and names the setting that helps. An outage wastes work
// too, but no setting helps against it. To tell them apart, wasteLog looks at the batches that the store has served:
// those that succeeded, and those in which a read succeeded after a failed one. The latter matter because a flooded
// quota is spent on reads, so that no batch succeeds at all.
//
//   - Overload lasts, while the batches that have waited out an outage are served together at its end. So a period
//     begins with a served batch that has an abandoned input or a throttled attempt, and only its second half counts.
//   - A quota throttles even the batches that are served, while a shard that is down leaves those alone.
//
// An attempt whose error has no class counts as throttled, because a driver's throttles look like that. But so do a
// store's own conflicts and a dead node behind a balancer. If such errors prevail, the warning only says that attempts fail.
//
// A period is evaluated by the first batch that ends after wastePeriod has passed. There is no timer, because an
// observer is never closed and so could not stop one.
type wasteLog struct {
	log      *slog.Logger
	counting atomic.Bool // A period has begun. Until then, healthy batches need no lock.

	mu     sync.Mutex
	period wasteCounts // guarded by mu
}

// wasteCounts describes the batches that have ended in the second half of one period.
type wasteCounts struct {
	began     time.Time
	throttled int // the number of throttled attempts
	served    int // the number of batches that the store has served
	delayed   int // how many of those had a throttled attempt
	withRetry int // how many of those met a throttle in throttle.Retry
	succeeded int // the number of batches that succeeded

	unclassified int // how many of the throttled attempts had an error without a class

	// These fields cover only the batches that succeeded. The others are logged as failures.
	inputs     int           // the number of all their inputs
	abandoned  int           // the number of inputs whose callers had stopped waiting
	latest     Batch         // the latest batch with abandoned inputs
	latestTook time.Duration // how long the call of latest took
}

// batchEnded counts b. If that completes a period, it reports the period's waste.
func (w *wasteLog) batchEnded(ctx context.Context, b Batch, err error) {
	b.Throttled += int(b.unclassified) // Unlike a metric, the rules above can tell a quota from an outage.

	ok := succeeded(err)
	beginsPeriod := (ok || b.readRecovered) && (b.Abandoned > 0 || b.Throttled > 0)
	if !beginsPeriod && !w.counting.Load() {
		return
	}

	period, isOver := w.count(b, ok)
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

	age := time.Since(w.period.began)
	if age >= wasteSettling {
		w.period.add(b, succeeded)
	}

	isOver = age >= wastePeriod
	w.counting.Store(!isOver)
	return w.period, isOver
}

// add includes b in the counts.
func (c *wasteCounts) add(b Batch, succeeded bool) {
	c.throttled += b.Throttled
	c.unclassified += int(b.unclassified)
	if !succeeded && !b.readRecovered {
		return
	}

	c.served++
	if b.Throttled > 0 {
		c.delayed++
	}
	if b.usesRetry {
		c.withRetry++
	}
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
	mostlyThrottled := c.throttled >= minWaste && c.throttled > c.succeeded && 2*c.delayed > c.served
	mostlyAbandoned := c.abandoned >= minWaste && 2*c.abandoned > c.inputs

	switch {
	case mostlyThrottled && !c.areThrottlesCertain():
		log.LogAttrs(ctx, slog.LevelWarn, "wasted work: most attempts fail",
			slog.Int("failed", c.throttled), slog.Int("succeeded", c.succeeded),
			slog.String("advice", "possible causes are conflicts, a node that is down, and a quota; "+adviceWithoutRetry))
	case mostlyThrottled:
		log.LogAttrs(ctx, slog.LevelWarn, "wasted work: most attempts are throttled",
			slog.Int("throttled", c.throttled), slog.Int("succeeded", c.succeeded),
			slog.String("advice", c.quotaAdvice()))
	case mostlyAbandoned:
		log.LogAttrs(ctx, slog.LevelWarn, "wasted work: most batches finish after their callers have left",
			slog.Int("abandoned", c.abandoned), slog.Int("inputs", c.inputs),
			logkey.Attr(c.latest.Key), slog.Duration("wait", c.latest.Wait), slog.Duration("took", c.latestTook),
			slog.String("advice", c.advice()))
	}
}

// areThrottlesCertain reports whether the errors, or throttle.Retry, say that the store has rejected the attempts.
func (c wasteCounts) areThrottlesCertain() bool {
	return 2*c.unclassified < c.throttled || c.usesRetry()
}

// usesRetry reports whether most of the delayed batches met a throttle in throttle.Retry.
func (c wasteCounts) usesRetry() bool { return 2*c.withRetry > c.delayed }

// quotaAdvice says what to do about throttled attempts.
func (c wasteCounts) quotaAdvice() string {
	if c.usesRetry() {
		return adviceWithRetry
	}
	return adviceWithoutRetry
}

// advice names the settings that shorten the callers' wait. They depend on where most of it was spent: in the queue,
// or in the batch function. A limit on the queue shortens no wait while callers block in front of it.
func (c wasteCounts) advice() string {
	if c.latest.Wait > 2*c.latestTook {
		return "inputs wait too long in the queue: lower MaxQueuedPerKey, and use Overflow Reject rather than Wait"
	}
	return "batches take too long: lower MaxInFlight and MaxQueuedPerKey, and use Overflow Reject rather than Wait"
}
