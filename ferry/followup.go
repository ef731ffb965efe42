package ferry

import (
	"context"
	"time"

	"github.com/goferry/goferry/internal/callctx"
	"github.com/goferry/goferry/schedule"
)

// A follow-up is what a call does after its commit: the projection of a view. It runs in its own
// goroutine, so that the call can return without it. It is then detached, and the key's next batch
// can commit. Releasing the lane instead would run the batch function twice for one key at a time.
//
// A call waits for its follow-up however slow it is, except in these cases:
//
//   - Waiting would make a caller of the key miss its deadline: see nearDeadline.
//   - No caller waits for the result any more: see checkStall.
//   - It is expected to hang, because the key's last one did, or the last hangStreak of all keys.
//     Then it is a probe, for which the call waits only briefly.
//
// While a key has a detached follow-up, its calls skip theirs, and a sweeper does the work.
const (
	hangAfter     = 5 * time.Second // A follow-up that fails or is abandoned after this long has hung.
	hangStreak    = 8
	probePatience = 100 * time.Millisecond
	maxDetached   = 2048 // With so many, all calls skip their follow-ups.
)

// followUp is guarded by Ferry.mu, until released is closed.
type followUp struct {
	began    time.Duration
	probe    bool
	detached bool
	cancel   context.CancelFunc
	released chan struct{} // closed when it has returned or is detached
}

// FollowUp implements [callctx.Teller].
func (c *callContext[K, I, O]) FollowUp(ctx context.Context, work func(context.Context) error) callctx.Progress {
	f := c.ferry
	// Under schedule.Holding the work may use a resource that is valid only during the call.
	if f.cfg.StallAfter < 0 || ctx.Err() != nil || ctx.Value(schedule.SlotKey{}) == nil {
		_ = work(ctx)
		return callctx.Finished
	}
	own, cancel := outlasting(ctx)
	u := &followUp{began: f.clock.now(), cancel: cancel, released: make(chan struct{})}
	key, started, skip := f.startFollowUp(c, u)
	if !started {
		cancel()
		if skip {
			return callctx.Skipped
		}
		_ = work(ctx)
		return callctx.Finished
	}
	c.following.Store(true)
	go func() {
		defer f.workers.alive.Done()
		err := ErrGoexit
		defer func() { f.endFollowUp(c, key, u, err != nil, isTimeout(own.Err())) }()
		err = work(own)
	}()
	f.awaitFollowUp(ctx, c, u)
	if u.detached {
		return callctx.Detached
	}
	return callctx.Finished
}

// outlasting returns a context with the values and the deadline of ctx that does not end with the
// call. It hides the Teller, which a pipeline inside the view must not take for its own.
func outlasting(ctx context.Context) (context.Context, context.CancelFunc) {
	values := context.WithValue(context.WithoutCancel(ctx), callctx.TellerKey{}, nil)
	if deadline, ok := ctx.Deadline(); ok {
		return context.WithDeadline(values, deadline)
	}
	return context.WithCancel(values)
}

// startFollowUp makes u the follow-up of c. It does not if the work is to be skipped, or if c has
// returned or is running another follow-up.
func (f *Ferry[K, I, O]) startFollowUp(c *callContext[K, I, O], u *followUp) (key K, started, skip bool) {
	f.mu.Lock()
	defer f.unlock()
	if c.lane.batch == nil || c.lane.batch.context != c || c.followUp != nil {
		return key, false, false
	}
	key = c.lane.key
	if f.detached[key] != nil || len(f.detached) >= maxDetached {
		return key, false, true
	}
	c.followUp, u.probe = u, f.hangs >= hangStreak || f.setbacks.of(key).hung
	if u.probe {
		f.stall(c, stalledFollowUp)
	}
	f.watch(c, u.began)
	f.workers.alive.Add(1)
	return key, true, false
}

// awaitFollowUp blocks until u has returned or is detached. Meanwhile it passes on a cancellation.
func (f *Ferry[K, I, O]) awaitFollowUp(ctx context.Context, c *callContext[K, I, O], u *followUp) {
	var impatient <-chan time.Time
	if u.probe {
		impatient = time.After(probePatience)
	}
	for ended := ctx.Done(); ; {
		select {
		case <-u.released:
			return
		case <-ended:
			if ended = nil; !isTimeout(ctx.Err()) {
				u.cancel()
			}
		case <-impatient:
			f.mu.Lock()
			if c.followUp == u {
				f.detach(c)
			}
			f.unlock()
		}
	}
}

// hurry detaches the follow-up of c, if it has one that has run for Config.StallAfter. Otherwise
// callers with short deadlines would deprive the others of a healthy view's result.
func (f *Ferry[K, I, O]) hurry(c *callContext[K, I, O]) {
	if c.followUp != nil && f.clock.now()-c.followUp.began >= f.cfg.StallAfter {
		f.detach(c)
	}
}

// detach lets c return without its follow-up.
func (f *Ferry[K, I, O]) detach(c *callContext[K, I, O]) {
	u := c.followUp
	c.followUp, u.detached, f.detached[c.lane.key] = nil, true, u
	if f.clock.now()-u.began >= hangAfter {
		f.hangs++
	}
	close(u.released)
}

func (f *Ferry[K, I, O]) endFollowUp(c *callContext[K, I, O], key K, u *followUp, failed, expired bool) {
	u.cancel()
	c.following.Store(false)
	f.mu.Lock()
	defer f.unlock()
	switch s, took := f.setbacks.of(key), f.clock.now()-u.began; {
	case !failed:
		f.hangs = 0
		if s.hung {
			f.setbacks.set(key, setback{limit: s.limit})
		}
	case took >= hangAfter || expired && took >= f.cfg.StallAfter:
		f.setbacks.set(key, setback{limit: s.limit, hung: true})
		if !u.probe {
			f.hangs++
		}
	}
	if u.detached {
		delete(f.detached, key)
		f.checkDrained()
	} else {
		c.followUp = nil
		close(u.released)
	}
}

// hasCallers reports whether a caller still waits for b.
func (b *batch[K, I, O]) hasCallers() bool {
	for w := range b.waiters.all {
		if !w.gone {
			return true
		}
	}
	return false
}
