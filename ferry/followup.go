package ferry

import (
	"context"
	"errors"
	"time"

	"github.com/goferry/goferry/internal/pipeline/callctx"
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
// While a key has a detached follow-up, its calls skip theirs, and a sweeper does the work. Their commits
// defeat the projection of a record, so the next one gets a turn without any: see attemptFailed.
//
// All of this needs a positive Config.StallAfter.
const (
	hangAfter     = 5 * time.Second  // A follow-up that fails or is abandoned after this long has hung.
	hangMemory    = 25 * time.Second // A key that is idle for so long after a hang waits for its view again.
	hangStreak    = 8
	probePatience = 100 * time.Millisecond
	maxDetached   = 2048 // With so many, all calls skip their follow-ups.
)

// followUp is one run of the work after a commit. It is in the callContext of its call while the call
// waits for it, and then in Ferry.detached until it returns or is replaced. A key has at most one in these
// places, and a replacement begins its work only after the old one has returned, so they never overlap.
// Ferry.mu guards stage and returned. The other fields do not change once it has started.
type followUp struct {
	stage    followUpStage
	began    time.Duration
	turn     time.Duration // It is not detached earlier.
	probe    bool
	cancel   context.CancelFunc
	released chan callctx.Progress // gets one message, when it has returned or is detached
	returned chan struct{}         // made by the one that replaces it
}

// followUpStage only advances, one step at a time.
type followUpStage int

const (
	awaited   followUpStage = iota // Its call waits for it.
	detached                       // Its call has gone on without it.
	overtaken                      // The key has committed since then.
	lost                           // It has failed since then, without hanging. The key's next call replaces it.
)

// CanDetach implements [callctx.Teller]. The rules above rely on one call per key, which a keyless ferry lacks.
func (c *callContext[K, I, O]) CanDetach() bool {
	return c.ferry.cfg.StallAfter > 0 && !c.ferry.keyless
}

// FollowUp implements [callctx.Teller].
func (c *callContext[K, I, O]) FollowUp(ctx context.Context, work callctx.Work) callctx.Progress {
	f := c.ferry
	if ctx.Err() != nil {
		_ = work(ctx, func(bool) {})
		return callctx.Finished
	}
	own, cancel := outlasting(ctx)
	u := &followUp{began: f.clock.now(), cancel: cancel, released: make(chan callctx.Progress, 1)}
	key, replaced, started, skip := f.startFollowUp(c, u)
	if !started {
		cancel()
		if skip {
			return callctx.Skipped
		}
		_ = work(ctx, func(bool) {})
		return callctx.Finished
	}
	c.following.Store(true)
	go func() {
		defer f.workers.alive.Done()
		err := ErrGoexit
		defer func() {
			cancelled := errors.Is(own.Err(), context.Canceled) && errors.Is(err, context.Canceled)
			if unheard := f.endFollowUp(c, key, u, err != nil, isTimeout(own.Err())); unheard && err != nil && !cancelled {
				f.cfg.Observer.projectionFailed(key, err)
			}
		}()
		if replaced != nil {
			<-replaced
		}
		err = work(own, func(conflict bool) { f.attemptFailed(key, u, conflict) })
	}()
	return f.awaitFollowUp(ctx, c, u)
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
// returned or is running another follow-up. If u replaces a lost one, replaced is closed when that has returned.
func (f *Ferry[K, I, O]) startFollowUp(c *callContext[K, I, O], u *followUp) (key K, replaced chan struct{}, started, skip bool) {
	f.mu.Lock()
	defer f.unlock()
	if c.lane.batch == nil || c.lane.batch.context != c || c.followUp != nil {
		return key, nil, false, false
	}
	key = c.lane.key
	s := f.setbacks.of(key)
	switch previous := f.detached[key]; {
	case previous != nil && previous.stage != lost:
		previous.stage = overtaken
		return key, nil, false, true
	case previous != nil:
		replaced = make(chan struct{})
		previous.returned = replaced
		previous.cancel()
		delete(f.detached, key)
	case len(f.detached) >= maxDetached:
		return key, nil, false, true
	}
	c.followUp, u.turn, u.probe = u, s.turn, s.turn == 0 && (f.hangs >= hangStreak || u.began < s.hungUntil)
	if s.turn > 0 {
		f.setbacks.set(key, setback{limit: s.limit})
	}
	if u.probe {
		f.stall(c, stalledFollowUp)
	}
	f.watch(c, u.began)
	f.workers.alive.Add(1)
	return key, replaced, true, false
}

// awaitFollowUp blocks until u has returned or is detached. Meanwhile it passes on a cancellation.
func (f *Ferry[K, I, O]) awaitFollowUp(ctx context.Context, c *callContext[K, I, O], u *followUp) callctx.Progress {
	var impatient <-chan time.Time
	if u.probe {
		impatient = time.After(probePatience)
	}
	for ended := ctx.Done(); ; {
		select {
		case progress := <-u.released:
			return progress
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
	if c.followUp != nil && f.clock.now()-c.followUp.began >= max(f.cfg.StallAfter, c.followUp.turn) {
		f.detach(c)
	}
}

// detach lets c return without its follow-up.
func (f *Ferry[K, I, O]) detach(c *callContext[K, I, O]) {
	u := c.followUp
	c.followUp, u.stage, f.detached[c.lane.key] = nil, detached, u
	if f.clock.now()-u.began >= hangAfter {
		f.hangs++
	}
	u.released <- callctx.Detached
}

// attemptFailed notes that u, which projects a record, has tried and failed. If commits of the key have
// overtaken it, they would defeat its retries and every probe too. So unless it hung, the key's next call
// replaces it, and waits for its own. After a conflict, which proves that only the commits were in the way,
// that call waits twice as long as u took even if callers miss their deadlines.
func (f *Ferry[K, I, O]) attemptFailed(key K, u *followUp, conflict bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	took := f.clock.now() - u.began
	if u.stage != overtaken || !conflict && took >= hangAfter {
		return
	}
	s := setback{limit: f.setbacks.of(key).limit, turn: f.cfg.StallAfter}
	if conflict {
		s.turn = max(s.turn, 2*took)
	}
	u.stage = lost
	f.setbacks.set(key, s)
}

// endFollowUp notes that u has returned, and reports whether its outcome reaches no caller.
func (f *Ferry[K, I, O]) endFollowUp(c *callContext[K, I, O], key K, u *followUp, failed, expired bool) (unheard bool) {
	u.cancel()
	c.following.Store(false)
	f.mu.Lock()
	defer f.unlock()
	switch s, took := f.setbacks.of(key), f.clock.now()-u.began; {
	case u.returned != nil:
		close(u.returned)
		return true
	case !failed:
		f.hangs = 0
		if s.hungUntil > 0 || s.turn > 0 {
			f.setbacks.set(key, setback{limit: s.limit})
		}
	case u.stage == lost:
	case took >= hangAfter || expired && took >= f.cfg.StallAfter || u.began < s.hungUntil:
		f.setbacks.set(key, setback{limit: s.limit, hungUntil: u.began + took + hangMemory})
		if !u.probe {
			f.hangs++
		}
	}
	if u.stage != awaited {
		delete(f.detached, key)
		f.checkDrained()
		return true
	}
	c.followUp = nil
	u.released <- callctx.Finished
	return c.batch == nil || !c.batch.hasCallers()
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
