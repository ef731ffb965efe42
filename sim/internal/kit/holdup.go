package kit

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sourcegraph/conc"
)

// A hold-up stops one of the user's functions between two requests, and runs another meanwhile.
//
// In virtual time it cannot sleep until the other returns: if that waits for a lock of the first, the clock never moves again.
// So it spins, which keeps the clock still too, and then it cannot wait for a fake with latency. Such hold-ups are repeated in
// real time, unless that would take long.

// maxRepeated is the most virtual time that a subtest may have taken if its hold-ups are to be repeated. The repetition gets twice
// as much real time, in which a short sleep lasts a millisecond or longer.
const maxRepeated = 5 * time.Second

// holdUpNotes says whether the hold-ups of a subtest need to be repeated, and what that costs.
type holdUpNotes struct {
	gaveUp  bool          // A function that was held up has gone on before the other had returned.
	listing time.Duration // The time of the checks that list pending keys, which may lag. They are not repeated.

	deadline time.Time // It is zero except in the repetition.
}

func (n *holdUpNotes) repeats() bool  { return !n.deadline.IsZero() }
func (n *holdUpNotes) timeIsUp() bool { return n.repeats() && time.Now().After(n.deadline) }

// repeatHoldUps continues a subtest whose hold-ups have given up in virtual time, of which it took so much. It calls tooSlow
// if the fake is too slow for that.
func (c crowd) repeatHoldUps(t T, took time.Duration, holdUps func(crowd) *Violation, tooSlow func()) {
	switch latency := took - c.holdUps.listing; {
	case latency == 0: // The cause was a lock, which holds in real time too.
	case latency > maxRepeated:
		tooSlow()
	default:
		t.ThenInRealTime(func(t T, store *Store) {
			again := newCrowd(t, store, Effort{Seed: c.effort.Seed})
			again.holdUps.deadline = time.Now().Add(2 * maxRepeated)
			if again.play(t, holdUps) && again.holdUps.timeIsUp() {
				tooSlow()
			}
		})
	}
}

func slowFakeGap(law Law) Gap {
	return Gap{
		What: "hold-ups in a fake with latency",
		Why:  fmt.Sprintf("%q would take too long in real time: test the fake with less latency too", law.Name),
	}
}

// holdUp runs project when slow has consulted its context so many times. held says whether that has happened, and
// gaveUp whether slow then went on before project had returned.
func (c crowd) holdUp(calls int, slow func(context.Context), project func()) (held, gaveUp bool) {
	started, finished := make(chan struct{}), make(chan struct{})
	start := sync.OnceFunc(func() { close(started) })

	var beside conc.WaitGroup
	defer beside.Wait()
	defer start()
	beside.Go(func() {
		defer close(finished)
		<-started
		project()
	})

	var timedOut atomic.Bool
	ctx := &expiring{Context: c.ctx, cancel: func() { // It waits in place of being cancelled.
		start()
		timedOut.Store(!c.awaitBriefly(finished))
	}}
	ctx.remaining.Store(int64(calls))

	slow(ctx)
	if timedOut.Load() {
		c.holdUps.gaveUp = true
	}
	return ctx.expired(), timedOut.Load()
}

// awaitBriefly reports whether finished is closed in time. It gives up soon, because its caller may hold a lock or a
// connection that the projection needs.
func (c crowd) awaitBriefly(finished <-chan struct{}) bool {
	if !c.effort.Virtual {
		select {
		case <-finished:
			return true
		case <-time.After(250 * time.Millisecond):
			return false
		}
	}

	// Virtual time stands still while a goroutine waits for a lock, so no timer would fire.
	for range 500_000 {
		select {
		case <-finished:
			return true
		default:
			runtime.Gosched()
		}
	}
	return false
}
