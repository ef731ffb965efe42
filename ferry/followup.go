package ferry

import (
	"context"
	"errors"
	"time"

	"github.com/goferry/goferry/internal/pipeline/callctx"
)

// A follow-up is the work that a call does after its commit: the projection of a view. It runs in its own
// goroutine, so that the call can return without it. The follow-up is then detached, and the key's next
// batch can commit. Releasing the lane instead would run the batch function twice for one key at a time.
//
// A call waits for its follow-up however slow it is, except in these cases:
//
//   - Waiting would make a caller of the key miss its deadline: see nearDeadline.
//   - No caller waits for the result any more: see checkStallLocked.
//   - The follow-up is expected to hang, because the key's previous one did, or the last hangStreak
//     follow-ups of all keys did. Then it is a probe, for which the call waits only probeTimeout.
//
// While a key has a detached follow-up, its calls skip their own, and a sweeper does that work. Their commits
// change the fence of a record, which makes its detached projection fail. So the key's commits then wait
// for the next follow-up: see attemptFailed.
//
// All of this needs a positive Config.StallAfter.
const (
	// hangAfter is the running time after which a follow-up that fails or is detached counts as hanging.
	hangAfter = 5 * time.Second
	// hangMemory is how long after a hang the key's next follow-up is a probe. A key that is idle for so long
	// waits for its view again.
	hangMemory = 25 * time.Second
	// hangStreak is the number of hangs without a success, over all keys, from which follow-ups are probes.
	hangStreak = 8
	// probeTimeout is how long a call waits for a probe before it detaches it.
	probeTimeout = 100 * time.Millisecond
	// maxDetached is the number of detached follow-ups from which calls skip theirs.
	maxDetached = 2048
)

// followUp is one run of the work after a commit. It is in callContext.followUp while its call waits for it,
// and then in Ferry.detached until it returns or is replaced. A key has at most one in those two fields, and
// a replacement begins its work only after the old one has returned, so a key's follow-ups never overlap.
// Ferry.mu guards stage and returned. The other fields do not change once it has started.
type followUp struct {
	stage    followUpStage
	began    time.Duration
	minWait  time.Duration // It is not detached before it has run this long, unless its call is overdue.
	probe    bool          // It is expected to hang, so its call waits only probeTimeout.
	cancel   context.CancelFunc
	released chan callctx.WorkState // gets one message, when the follow-up has returned or is detached
	returned chan struct{}          // nil unless a replacement waits for this follow-up; closed when it returns
}

// followUpStage is the state of a running follow-up. It only advances, one step at a time.
type followUpStage int

const (
	awaited     followUpStage = iota // Its call waits for it.
	detached                         // Its call has continued without it.
	overtaken                        // The key has committed again since it was detached.
	replaceable                      // An attempt has then failed without hanging. The key's next call replaces it.
)

// CanDetach implements [callctx.CallProgress]. The rules above rely on one call per key, which a keyless ferry lacks.
func (c *callContext[K, I, O]) CanDetach() bool {
	return c.ferry.cfg.StallAfter > 0 && !c.ferry.keyless
}

// FollowUp implements [callctx.CallProgress]. It starts work as the follow-up of c, and waits until that has
// returned or is detached. If ctx has ended or c cannot have a follow-up, work runs in this goroutine.
func (c *callContext[K, I, O]) FollowUp(ctx context.Context, work callctx.Work) callctx.WorkState {
	f := c.ferry
	if ctx.Err() != nil {
		return runInline(ctx, work)
	}

	workCtx, cancel := followUpContext(ctx)
	u := &followUp{began: f.clock.now(), cancel: cancel, released: make(chan callctx.WorkState, 1)}

	key, previousReturned, started, skip := f.registerFollowUp(c, u)
	if !started {
		cancel()
		if skip {
			return callctx.Skipped
		}
		return runInline(ctx, work)
	}

	c.followUpRunning.Store(true)
	go f.runFollowUp(workCtx, c, key, u, previousReturned, work)
	return f.awaitFollowUp(ctx, c, u)
}

// runInline runs work in the calling goroutine. It drops the error, which the ferry needs only to track a
// follow-up. The pipeline gets the outcome from work itself.
func runInline(ctx context.Context, work callctx.Work) callctx.WorkState {
	_ = work(ctx, func(bool) {})
	return callctx.Finished
}

// followUpContext returns a context with the values and the deadline of ctx that is not cancelled when the
// call returns. It hides the [callctx.CallProgress], which a pipeline inside the view must not mistake for its own.
func followUpContext(ctx context.Context) (context.Context, context.CancelFunc) {
	values := context.WithValue(context.WithoutCancel(ctx), callctx.CallProgressKey{}, nil)
	if deadline, ok := ctx.Deadline(); ok {
		return context.WithDeadline(values, deadline)
	}
	return context.WithCancel(values)
}

// registerFollowUp tries to make u the follow-up of c. There are three outcomes:
//
//   - started is set, and runFollowUp must be started. If u replaces an earlier follow-up of the key,
//     previousReturned is closed when that has returned. Otherwise it is nil.
//   - skip is set, and the work is left to a sweeper.
//   - Neither is set, because the call has returned or is already waiting for another follow-up.
func (f *Ferry[K, I, O]) registerFollowUp(
	c *callContext[K, I, O], u *followUp,
) (key K, previousReturned chan struct{}, started, skip bool) {
	f.mu.Lock()
	defer f.unlockAndWake()

	callReturned := c.lane.batch == nil || c.lane.batch.context != c
	if callReturned || c.followUp != nil {
		return key, nil, false, false
	}

	key = c.lane.key
	history := f.histories.get(key)
	previous := f.detached[key]
	switch {
	case previous != nil && previous.stage != replaceable:
		previous.stage = overtaken
		return key, nil, false, true
	case previous != nil:
		previousReturned = make(chan struct{})
		previous.returned = previousReturned
		previous.cancel()
		delete(f.detached, key)
	case len(f.detached) >= maxDetached:
		return key, nil, false, true
	}

	expectHang := f.hangs >= hangStreak || u.began < history.hungUntil
	c.followUp = u
	u.minWait = history.minWait
	u.probe = history.minWait == 0 && expectHang
	if history.minWait > 0 {
		// The minimum wait applies to one follow-up only.
		f.histories.set(key, keyHistory{batchLimit: history.batchLimit})
	}

	if u.probe {
		f.stallLocked(c, stalledFollowUp)
	}
	f.watchLocked(c, u.began)
	f.workers.alive.Add(1)
	return key, previousReturned, true, false
}

// runFollowUp is the goroutine of the follow-up u. It runs work, and reports a failure to the observer if no
// caller will see it.
func (f *Ferry[K, I, O]) runFollowUp(
	ctx context.Context, c *callContext[K, I, O], key K, u *followUp, previousReturned chan struct{}, work callctx.Work,
) {
	defer f.workers.alive.Done()

	err := ErrGoexit // This stays if work ends the goroutine.
	defer func() {
		// Both are read first, because endFollowUp cancels ctx.
		cancelled := errors.Is(ctx.Err(), context.Canceled) && errors.Is(err, context.Canceled)
		expired := isTimeout(ctx.Err())

		failed := err != nil
		unreported := f.endFollowUp(c, key, u, failed, expired)
		if failed && unreported && !cancelled {
			f.cfg.Observer.projectionFailed(key, err)
		}
	}()

	if previousReturned != nil {
		<-previousReturned
	}
	err = work(ctx, func(conflict bool) { f.attemptFailed(key, u, conflict) })
}

// awaitFollowUp blocks until u has returned or is detached. If ctx is cancelled meanwhile, it cancels u.
func (f *Ferry[K, I, O]) awaitFollowUp(ctx context.Context, c *callContext[K, I, O], u *followUp) callctx.WorkState {
	var probeExpired <-chan time.Time
	if u.probe {
		probeExpired = time.After(probeTimeout)
	}

	done := ctx.Done()
	for {
		select {
		case progress := <-u.released:
			return progress

		case <-done:
			done = nil
			// The context of u has the same deadline, so a timeout need not be passed on.
			if !isTimeout(ctx.Err()) {
				u.cancel()
			}

		case <-probeExpired:
			f.mu.Lock()
			if c.followUp == u {
				f.detachLocked(c)
			}
			f.unlockAndWake()
		}
	}
}

// detachIfSlowLocked detaches the follow-up of c, if there is one that has run for Config.StallAfter and for
// its minWait. Without the first condition, callers with short deadlines would deprive the others of a healthy
// view's result.
func (f *Ferry[K, I, O]) detachIfSlowLocked(c *callContext[K, I, O]) {
	u := c.followUp
	if u != nil && f.clock.now()-u.began >= max(f.cfg.StallAfter, u.minWait) {
		f.detachLocked(c)
	}
}

// detachLocked lets the call c return while its follow-up keeps running.
func (f *Ferry[K, I, O]) detachLocked(c *callContext[K, I, O]) {
	u := c.followUp
	c.followUp = nil
	u.stage = detached
	f.detached[c.lane.key] = u

	if f.clock.now()-u.began >= hangAfter {
		f.hangs++
	}
	u.released <- callctx.Detached
}

// attemptFailed is called when an attempt of u to project a record has failed. If later commits of the key
// have overtaken u, further commits would make its retries and every probe fail too. So unless u has hung,
// the key's next call replaces it, and keeps further commits away by waiting for the replacement.
//
// A conflict proves that only the commits were in the way. After one, that call waits for twice as long as u
// took, even if callers miss their deadlines.
func (f *Ferry[K, I, O]) attemptFailed(key K, u *followUp, conflict bool) {
	f.mu.Lock()
	defer f.mu.Unlock()

	took := f.clock.now() - u.began
	hung := !conflict && took >= hangAfter
	if u.stage != overtaken || hung {
		return
	}

	history := keyHistory{batchLimit: f.histories.get(key).batchLimit, minWait: f.cfg.StallAfter}
	if conflict {
		history.minWait = max(history.minWait, 2*took)
	}
	u.stage = replaceable
	f.histories.set(key, history)
}

// endFollowUp records that u has returned, and releases its call if that still waits. expired says whether
// the context of u had reached its deadline. It reports whether the outcome of u reaches no caller.
func (f *Ferry[K, I, O]) endFollowUp(c *callContext[K, I, O], key K, u *followUp, failed, expired bool) (unreported bool) {
	u.cancel()
	c.followUpRunning.Store(false)

	f.mu.Lock()
	defer f.unlockAndWake()

	took := f.clock.now() - u.began
	if u.returned != nil {
		// u has been replaced, and registerFollowUp has removed it from f.detached.
		close(u.returned)
		return true
	}
	f.trackHangsLocked(key, u, took, failed, expired)

	if u.stage != awaited {
		delete(f.detached, key)
		f.checkDrainedLocked()
		return true
	}

	c.followUp = nil
	u.released <- callctx.Finished
	return c.batch == nil || !c.batch.hasCallersLocked()
}

// trackHangsLocked updates f.hangs and the history of key with the outcome of u. Together they decide whether
// later follow-ups are probes.
func (f *Ferry[K, I, O]) trackHangsLocked(key K, u *followUp, took time.Duration, failed, expired bool) {
	history := f.histories.get(key)
	ranOutOfTime := expired && took >= f.cfg.StallAfter
	hungRecently := u.began < history.hungUntil

	switch {
	case !failed:
		f.hangs = 0
		if history.hungUntil > 0 || history.minWait > 0 {
			f.histories.set(key, keyHistory{batchLimit: history.batchLimit})
		}

	case u.stage == replaceable:
		// Keep the minimum wait that attemptFailed has stored for the next follow-up.

	case took >= hangAfter || ranOutOfTime || hungRecently:
		f.histories.set(key, keyHistory{batchLimit: history.batchLimit, hungUntil: u.began + took + hangMemory})
		if !u.probe {
			f.hangs++
		}
	}
}

// hasCallersLocked reports whether a caller still waits for b.
func (b *batch[K, I, O]) hasCallersLocked() bool {
	for w := range b.waiters.all {
		if !w.callerGone {
			return true
		}
	}
	return false
}
