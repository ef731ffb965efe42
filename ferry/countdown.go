package ferry

import (
	"context"
	"time"
)

// countdown wakes a caller shortly before its deadline, so that a hanging view does not turn its
// commit into an error. It first fires a fifth of the caller's time before the deadline, at most a
// second, and again whenever half of the rest has passed. The zero value never fires.
type countdown struct {
	timer    *time.Timer
	fired    <-chan time.Time
	deadline time.Time
	lead     time.Duration // from the next firing to the deadline
	firings  int
}

// lastCall is the firing from which a caller settles for a provisional answer: a twentieth of its
// time before the deadline. The earlier ones leave time for the commit of a queued input.
const lastCall = 3

func (f *Ferry[K, I, O]) startCountdown(ctx context.Context) countdown {
	deadline, ok := ctx.Deadline()
	if !ok || f.cfg.StallAfter <= 0 {
		return countdown{}
	}
	left := time.Until(deadline)
	lead := min(left/5, time.Second)
	timer, ok := f.timerPool.Get().(*time.Timer)
	if ok {
		timer.Reset(left - lead)
	} else {
		timer = time.NewTimer(left - lead)
	}
	return countdown{timer: timer, fired: timer.C, deadline: deadline, lead: lead}
}

func (f *Ferry[K, I, O]) stopCountdown(cd *countdown) {
	if cd.timer != nil {
		cd.timer.Stop()
		f.timerPool.Put(cd.timer)
	}
}

// next counts a firing and arms the timer for the next.
func (cd *countdown) next() {
	cd.firings++
	if cd.lead /= 2; cd.firings < lastCall || cd.lead >= time.Millisecond {
		cd.timer.Reset(time.Until(cd.deadline) - cd.lead)
	}
}

// nearDeadline does what it can to get w an answer in time. If w is queued, the batch ahead of it
// stops waiting for its view. If w is in flight and this is the last call, w takes its provisional
// answer. Only the goroutine of the caller calls it.
func (f *Ferry[K, I, O]) nearDeadline(w *waiter[K, I, O], last bool) {
	var c *callContext[K, I, O]
	f.mu.Lock()
	switch {
	case w.state == settled || w.gone || w.lane.batch == nil:
	case w.state != inFlight:
		f.hurry(w.lane.batch.context)
	case last:
		c = w.lane.batch.context
	}
	f.unlock()
	if c == nil {
		return
	}
	out, known := provisionalAnswer(c.provisional(), w.input)
	f.mu.Lock()
	defer f.unlock()
	switch {
	case w.state != inFlight:
	case known:
		w.early, w.gone = &out, true
	default:
		f.hurry(c) // Only the call can answer, for example because a wrapper has changed the types.
	}
}

// provisionalAnswer asks answers, which may be nil. It runs user code, and ignores a panic.
func provisionalAnswer[I, O any](answers func(I) (O, bool), input I) (out O, known bool) {
	if answers != nil {
		quietly(func() { out, known = answers(input) })
	}
	return out, known
}
