package ferry

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// LogObserver makes an observer that logs a warning for each failed batch, each overdue call, each failed
// projection that no caller waited for, and rejected inputs. A batch that is split is not a failure,
// although its parts may be. The records have the key, the error and the number of inputs, but never an
// input. The text of a call's error is up to the call.
//
// Rejections are logged at most once a second for each limit, with their number since the last
// record and the latest key. Later ones in the same second are counted in the next record, which is
// written at the next rejection. [Ferry.Stats] has the exact numbers at any time.
//
// If most attempts are throttled, or most inputs succeed after their callers have left, it logs "wasted
// work" with the setting that helps, at most once in ten seconds.
//
// LogObserver panics if log is nil.
func LogObserver(log *slog.Logger) Observer {
	if log == nil {
		panic("ferry: LogObserver: log is nil")
	}
	var refused refusals
	wasted := &wasteLog{log: log}
	return Observer{
		BatchEnded: func(ctx context.Context, b Batch, err error) {
			if err != nil && !b.Split {
				logBatch(ctx, log, "batch failed", b, slog.Any("error", err))
			}
			wasted.ended(ctx, b, err)
		},
		Overdue: func(b Batch) {
			logBatch(context.Background(), log, "batch call overdue", b, slog.Any("error", ErrStillOut))
		},
		ProjectionFailed: func(key any, err error) {
			log.LogAttrs(context.Background(), slog.LevelWarn, "projection failed", slog.Any("key", key), slog.Any("error", err))
		},
		Overloaded: func(key any, bound Bound) {
			if n := refused.toTell(bound); n > 0 {
				log.LogAttrs(context.Background(), slog.LevelWarn, "inputs refused",
					slog.String("bound", string(bound)), slog.Int("count", n), slog.Any("key", key))
			}
		},
	}
}

// LogSlow makes an observer that writes a warning to log for each call that took longer than limit,
// whether it failed or not. Use [Observers] to join it to others. It panics if log is nil.
func LogSlow(log *slog.Logger, limit time.Duration) Observer {
	if log == nil {
		panic("ferry: LogSlow: log is nil")
	}
	return Observer{BatchEnded: func(ctx context.Context, b Batch, _ error) {
		if time.Since(b.Start) > limit {
			logBatch(ctx, log, "batch slow", b, slog.Duration("limit", limit))
		}
	}}
}

func logBatch(ctx context.Context, log *slog.Logger, what string, b Batch, why slog.Attr) {
	log.LogAttrs(ctx, slog.LevelWarn, what,
		slog.Any("key", b.Key), slog.Int("size", b.Size),
		slog.Duration("wait", b.Wait), slog.Duration("took", time.Since(b.Start)), why)
}

// refusals counts refused inputs for the log.
type refusals struct {
	mu    sync.Mutex
	count map[Bound]int       // guarded by mu; since the last record
	told  map[Bound]time.Time // guarded by mu; the time of the last record
}

// toTell counts one more refusal. It returns how many to log now, 0 if the last record is less than
// a second old. There is no timer for what is left over: an observer has no end at which it could
// be stopped.
func (r *refusals) toTell(bound Bound) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.told == nil {
		r.count, r.told = map[Bound]int{}, map[Bound]time.Time{}
	}
	r.count[bound]++
	if last, before := r.told[bound]; before && time.Since(last) < time.Second {
		return 0
	}
	n := r.count[bound]
	r.count[bound], r.told[bound] = 0, time.Now()
	return n
}
