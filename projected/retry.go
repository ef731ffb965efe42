package projected

import (
	"context"
	"slices"
	"time"

	"github.com/goferry/goferry/internal/pipeline/operator"
)

// pollsPerRound is how many keys in backoff a round reads to find an operator's retry request. More
// keys take turns, so that the outage of a view does not add a read for each of them.
const pollsPerRound = 8

// shouldPoll reports whether this round polls a key in backoff. r.mu is held.
func (r *sweep[K, ID]) shouldPoll(e *entry) bool {
	every := (len(r.keys) + pollsPerRound - 1) / pollsPerRound
	return (r.rounds+e.phase)%every == 0 && !time.Now().Before(e.retryAfter) && len(r.wiring.views()) > 0
}

// poll visits a key in backoff only if an operator has requested it. A failed read is not reported:
// the visit after the backoff repeats it.
func (r *sweep[K, ID]) poll(key K) {
	ctx, cancel := context.WithTimeout(r.ctx, r.Timeout)
	defer cancel()
	requested := false
	_ = contained(func() (err error) {
		requested, err = r.retryRequested(ctx, key, r.wiring.views())
		return err
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.keys[key]
	if requested {
		e.until, e.jitter, e.woken = time.Now(), 0, true
	}
	r.release(key, e, false)
}

// retryRequested reports whether the checkpoint of key in one of views has a retry request.
func (b *bound[R, E, K, I, ID, S, O]) retryRequested(ctx context.Context, key K, views []string) (bool, error) {
	var record S
	if err := b.w.Fold.ReadAgain(b.env, ctx, key, nil, &record); err != nil {
		return false, err
	}
	log, ok := any(&record).(checkpointed)
	return ok && slices.ContainsFunc(views, func(view string) bool {
		mark, _ := log.Mark(view)
		return operator.HasRetry(mark.Stall)
	}), nil
}
