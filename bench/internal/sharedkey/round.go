package sharedkey

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/schedule"
)

// The names of the contenders.
const (
	byHand          = "by hand"
	byHandWithPause = "by hand+pause"
	withDefaults    = "defaults"
	withAdvice      = "advice"
	withPoolAdvice  = "advice for pools"

	// This is the advice, in a table that has only single processes.
	withGathering = "with GatherBelow"

	// These follow the advice, except as their names say.
	withoutGathering = "without GatherBelow"
	withStallAfter   = "with StallAfter"

	// These follow the advice for a pipeline without a view.
	viewIgnored   = "view ignored"
	viewInAttempt = "view in the attempt"
)

// recommended is the schedule that the manual gives for fast stores, and the default of an outbox.
var recommended = schedule.Exponential(10 * time.Millisecond).Capped(200 * time.Millisecond).Jittered().And(schedule.Recurs(10))

// briefWork is the Work of a pool whose callers come straight back. The batcher's pause is tuned to it.
const briefWork = time.Millisecond

// workload says who writes the key.
type workload struct {
	Pipeline  string
	Attempt   time.Duration // The mean time of a batch that meets no other writer, in the slowest process.
	View      time.Duration // The mean time of a view that is not part of the attempt.
	Processes int

	// Each process gets Rate inputs per attempt and view at random times, or has so many Callers with one input at a time.
	Rate    float64
	Callers int

	Work      time.Duration // Before each input, one of the Callers works for a random time of up to this.
	QuietRate float64       // If positive, the last process has no Callers, and this in place of Rate.

	OthersFaster int     // If positive, all processes but the first are so many times as fast.
	LostReplies  float64 // See [store].
	ViewFault    string  // If it is not empty, the view has this fault for the middle third of the round.
	Padding      int     // Each ID is longer by so many bytes, and so is its row.
	ShortLived   bool    // Each input starts a process of its own.
}

// batchTime returns the mean time of a batch that meets no other writer, with its view.
func (w workload) batchTime() time.Duration { return w.Attempt + w.View }

// perSecond returns the most inputs that a process gets. A pool's callers have one each in a cycle of all processes.
func (w workload) perSecond() float64 {
	cycle := time.Duration(w.Processes)*w.Attempt + w.View
	return w.Rate/w.batchTime().Seconds() + float64(w.Callers)/cycle.Seconds()
}

func (w workload) advised() settings {
	return advise(w.Attempt, w.View, w.Processes, w.perSecond(), false)
}

// round is one measurement.
type round struct {
	workload
	Contender string
	Seed      uint64
	Attempts  int // Inputs arrive for the time of so many attempts and views.

	deviate func(*settings) // If it is not nil, it changes the advice. A child process does not get it.
}

// run measures the round, and checks the state, the rows and the answers. It must be called in a synctest bubble.
func (r round) run() (load.Sample, error) {
	remote := newStore(r.Seed, r.LostReplies)
	remote.outage = outage{fault: r.ViewFault, from: time.Now().Add(r.lasts() / 3), until: time.Now().Add(r.lasts() * 2 / 3)}
	results := newTally(r.advice().deadline, remote)

	padding := strings.Repeat(" ", r.Padding)

	var processes []process
	var offering sync.WaitGroup
	for n := range r.Processes {
		p := r.start(r.connect(remote, n))
		processes = append(processes, p)
		offering.Go(func() { r.offer(n, func(id string) { results.submit(p, id+padding) }) })
	}
	offering.Wait()

	var err error
	for _, p := range processes {
		err = errors.Join(err, p.close())
	}
	err = errors.Join(err, r.finishProjection(remote), remote.check(results.answers))

	sample := results.sample(r.lasts())
	sample.Counts[requestsPerInput] = float64(remote.requests.Load()) / float64(max(len(results.answers), 1))
	if pipelines[r.Pipeline].hasView {
		err = errors.Join(err, remote.checkView())
		sample.Counts[notInView] = float64(results.notInView)
		sample.Counts[longestLag] = 1000 * remote.longestViewLag().Seconds()
	}
	return sample, err
}

func (r round) advice() settings {
	s := r.advised()

	switch r.Contender {
	case withPoolAdvice, byHandWithPause: // The batcher takes only the deadline.
		s = advise(r.Attempt, r.View, r.Processes, r.perSecond(), true)
	case viewIgnored:
		s = advise(r.Attempt, 0, r.Processes, r.perSecond(), false)
	case viewInAttempt:
		s = advise(r.batchTime(), 0, r.Processes, r.perSecond(), false)
	case withoutGathering:
		s.lanes.GatherBelow = 0
	case withStallAfter:
		s.lanes.StallAfter = r.View
	}

	if r.deviate != nil {
		r.deviate(&s)
	}
	return s
}

func (r round) lasts() time.Duration { return time.Duration(r.Attempts) * r.batchTime() }

// connect returns the client of the process with the number n.
func (r round) connect(remote *store, n int) *client {
	roundTrip := r.Attempt / time.Duration(pipelines[r.Pipeline].requests)
	if n > 0 && r.OthersFaster > 0 {
		roundTrip /= time.Duration(r.OthersFaster)
	}
	return &client{store: remote, roundTrip: roundTrip, viewTime: cmp.Or(r.View, roundTrip)}
}

func (r round) start(c *client) process {
	if !r.ShortLived {
		return r.startContender(c)
	}

	submit := func(ctx context.Context, id string) (int, error) {
		instance := r.startContender(c)
		row, err := instance.submit(ctx, id)
		return row, errors.Join(err, instance.close())
	}
	return process{submit, func() error { return nil }}
}

func (r round) startContender(c *client) process {
	p := pipelines[r.Pipeline]

	switch r.Contender {
	case byHand:
		return startBatcher(c, p.byHand, r.Attempt, 0)
	case byHandWithPause:
		return startBatcher(c, p.byHand, r.Attempt, briefWork)
	case withDefaults:
		return p.start(c, settings{retry: recommended})
	}
	return p.start(c, r.advice())
}

// offer makes the calls of the process with the number n, and waits for them.
func (r round) offer(n int, call func(id string)) {
	end := time.Now().Add(r.lasts())

	callers, rate := r.Callers, r.Rate
	if r.QuietRate > 0 && n == r.Processes-1 {
		callers, rate = 0, r.QuietRate
	}

	var calling sync.WaitGroup
	defer calling.Wait()

	for caller := range callers {
		calling.Go(func() {
			random := r.randomFor(n, 1+caller)
			for i := 0; time.Now().Before(end); i++ {
				time.Sleep(time.Duration(random.Float64() * float64(r.Work)))
				call(fmt.Sprint(n, "-", caller, "-", i))
			}
		})
	}

	random := r.randomFor(n, 0)
	for i := 0; rate > 0 && time.Now().Before(end); i++ {
		time.Sleep(time.Duration(random.ExpFloat64() / rate * float64(r.batchTime())))
		calling.Go(func() { call(fmt.Sprint(n, "-", i)) })
	}
}

// randomFor returns one of the streams of the process with the number n. No two are the same, nor that of the store.
func (r round) randomFor(n, stream int) *rand.Rand {
	return rand.New(rand.NewPCG(r.Seed, uint64(1+n+stream*r.Processes)))
}

// finishProjection lets a sweeper write the rows or the view that the closed processes have left pending.
func (r round) finishProjection(remote *store) error {
	if !remote.isPending() {
		return nil
	}

	sweeping := pipelines[r.Pipeline].start(r.connect(remote, 0), r.advised())
	time.Sleep(time.Minute + 10*r.View)
	return sweeping.close()
}
