package projected

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/backends"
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

// blockers are the entries at which a visit has left its views stalled. Joined views note theirs concurrently.
type blockers struct {
	mu    sync.Mutex
	marks []backends.Mark // guarded by mu
}

// note remembers mark if it is stalled. b is nil outside a visit.
func (b *blockers) note(mark backends.Mark) {
	if b == nil || mark.Stall == "" {
		return
	}

	b.mu.Lock()
	defer b.mu.Unlock()

	b.marks = append(b.marks, backends.Mark{View: mark.View, Shown: mark.Shown})
}

func (b *blockers) all() []backends.Mark {
	b.mu.Lock()
	defer b.mu.Unlock()

	return slices.Clone(b.marks)
}

// poll visits a key in backoff only if an operator has requested it, or if a view has got past the entry
// that caused the backoff, as after a discard. A failed read is not reported: the visit after the backoff
// repeats it.
func (r *sweep[K, ID]) poll(key K) {
	ctx, cancel := context.WithTimeout(r.ctx, r.Timeout)
	defer cancel()
	r.mu.Lock()
	blocked := r.keys[key].blocked
	r.mu.Unlock()
	requested := false
	_ = contained(func() (err error) {
		requested, err = r.retryRequested(ctx, key, r.wiring.views(), blocked)
		return err
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.keys[key]
	if requested {
		e.until, e.jitter, e.woken = time.Now(), 0, true
		e.blocked = nil
	}
	r.release(key, e, false)
}

// retryRequested reports whether the checkpoint of key in one of views has a retry request, or is
// beyond its offset in blocked.
func (b *bound[R, E, K, I, ID, S, O]) retryRequested(ctx context.Context, key K, views []string, blocked []backends.Mark) (bool, error) {
	var record S
	if err := b.w.Fold.ReadAgain(b.env, ctx, key, nil, &record); err != nil {
		return false, err
	}
	log, ok := any(&record).(checkpointed)
	passed := func(old backends.Mark) bool {
		mark, _ := log.Mark(old.View)
		return mark.Shown > old.Shown
	}
	if ok && slices.ContainsFunc(blocked, passed) {
		return true, nil
	}
	return ok && slices.ContainsFunc(views, func(view string) bool {
		mark, _ := log.Mark(view)
		return operator.HasRetry(mark.Stall)
	}), nil
}
