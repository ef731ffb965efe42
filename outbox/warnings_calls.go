package outbox

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/base/logkey"
	"github.com/goferry/goferry/internal/base/stack"
	"github.com/goferry/goferry/internal/base/sweeplog"
	"github.com/goferry/goferry/projected"
)

// This file warns of faults that only calls meet. They leave no key pending, so neither the lag nor a sweeper shows them.

// onceAMinute bounds the rate of a warning.
type onceAMinute struct {
	mu       sync.Mutex
	unlogged int       // guarded by mu; the failures since the last warning
	warned   time.Time // guarded by mu
}

// count adds a failure. If a warning is due, it returns their number since the last one.
func (l *onceAMinute) count() (failed int, due bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.unlogged++
	if time.Since(l.warned) < time.Minute {
		return 0, false
	}

	failed = l.unlogged
	l.unlogged = 0
	l.warned = time.Now()
	return failed, true
}

func (p *pipeline[S, I, Row]) warnOfFullRecord(ctx context.Context, log *slog.Logger, key string, storedBytes, refusedBytes int) {
	failed, due := p.fullRecords.count()
	if !due {
		return
	}

	log.WarnContext(ctx, "outbox: a record is too full for an input; shrink the state or the Window, or raise the store's limit",
		logkey.Attr(key), "stored_bytes", storedBytes, "refused_bytes", refusedBytes, "failed_commits", failed)
}

func warnOfMissingWindow(ctx context.Context, log *slog.Logger, key string) {
	log.WarnContext(ctx, "outbox: a key was last written without a Window, so retries of its earlier inputs are applied again; "+
		"stop any writers that have none", logkey.Attr(key))
}

// fallbackLog warns if the commit of [Atomic] always fails. No caller notices that, because the two writes take
// over. A nil fallbackLog does nothing.
type fallbackLog struct {
	mu     sync.Mutex
	streak sweeplog.Streak // guarded by mu
}

// wroteThrough ends the series of failures.
func (l *fallbackLog) wroteThrough() {
	if l == nil {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	l.streak = sweeplog.Streak{}
}

// fellBack is called after a commit's Swap has succeeded. cause is the error of the commit of [Atomic], or nil if it was not called.
// Both had the same token, so neither another writer nor a duplicate explains that error.
func (l *fallbackLog) fellBack(ctx context.Context, log *slog.Logger, key string, cause error) {
	if l == nil || cause == nil || errors.Is(cause, backends.ErrConflict) {
		return
	}

	if duration, due := l.count(); due {
		log.WarnContext(ctx, "outbox: the commit of Atomic keeps failing, so each batch also takes the five requests",
			logkey.Attr(key), duration, "error", projected.Redact(cause.Error()), stack.Attr(cause))
	}
}

// count adds a failure. If a warning is due, it returns for how long the request has failed.
func (l *fallbackLog) count() (duration slog.Attr, due bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if !l.streak.Fail() {
		return slog.Attr{}, false
	}
	return l.streak.MarkWarned(), true
}
