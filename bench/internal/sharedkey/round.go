package sharedkey

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
)

// The names of the contenders.
const (
	byHand          = "by hand"
	byHandWithPause = "by hand+pause"
	withDefaults    = "defaults"
	withAdvice      = "advice"

	// These follow the advice, except for GatherBelow and Linger.
	withGathering    = "with GatherBelow"
	withoutGathering = "without GatherBelow"
	withoutLinger    = "without Linger"
	gatheringInstead = "GatherBelow for Linger"
)

// briefWork is the Work of a pool whose callers come straight back. The batcher's pause is tuned to it.
const briefWork = time.Millisecond

// workload says who writes the key.
type workload struct {
	Pipeline  string
	Attempt   time.Duration // The mean time of a batch that meets no other writer, in the slowest process.
	Processes int

	// Each process gets Rate inputs per attempt at random times, or has so many Callers with one input at a time.
	Rate    float64
	Callers int

	Work      time.Duration // Before each input, one of the Callers works for a random time of up to this.
	QuietRate float64       // If positive, the last process has no Callers, and this in place of Rate.

	OthersFaster int     // If positive, all processes but the first are so many times as fast.
	LostReplies  float64 // See [store].
	ShortLived   bool    // Each input starts a process of its own.
}

// round is one measurement.
type round struct {
	workload
	Contender string
	Seed      uint64
	Attempts  int // Inputs arrive for the time of so many attempts.

	deviate func(*settings) // If it is not nil, it changes the advice. A child process does not get it.
}

// run measures the round, and checks the state, the rows and the answers. It must be called in a synctest bubble.
func (r round) run() (load.Sample, error) {
	remote := newStore(r.Seed, r.LostReplies)
	results := newTally(r.advice().deadline)

	var processes []process
	var offering sync.WaitGroup
	for n := range r.Processes {
		p := r.start(r.connect(remote, n))
		processes = append(processes, p)
		offering.Go(func() { r.offer(n, func(id string) { results.submit(p, id) }) })
	}
	offering.Wait()

	var err error
	for _, p := range processes {
		err = errors.Join(err, p.close())
	}
	err = errors.Join(err, r.finishRows(remote), remote.check(results.answers))
	if r.Pipeline == aWholeRecord {
		err = errors.Join(err, remote.checkView())
	}
	return results.sample(r.lasts()), err
}

func (r round) advice() settings {
	s := advise(r.Attempt, r.Processes)

	switch r.Contender {
	case withGathering:
		s.lanes.GatherBelow = gatherBelowFor(r.Attempt)
	case withoutGathering:
		s.lanes.GatherBelow = 0
	case withoutLinger:
		s.lanes.Linger = 0
	case gatheringInstead:
		s.lanes.GatherBelow = gatherBelowFor(r.Attempt)
		s.lanes.Linger = 0
	}

	if r.deviate != nil {
		r.deviate(&s)
	}
	return s
}

func (r round) lasts() time.Duration { return time.Duration(r.Attempts) * r.Attempt }

// connect returns the client of the process with the number n.
func (r round) connect(remote *store, n int) *client {
	roundTrip := r.Attempt / time.Duration(pipelines[r.Pipeline].requests)
	if n > 0 && r.OthersFaster > 0 {
		roundTrip /= time.Duration(r.OthersFaster)
	}
	return &client{store: remote, roundTrip: roundTrip}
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
		time.Sleep(time.Duration(random.ExpFloat64() / rate * float64(r.Attempt)))
		calling.Go(func() { call(fmt.Sprint(n, "-", i)) })
	}
}

// randomFor returns one of the streams of the process with the number n. No two are the same, nor that of the store.
func (r round) randomFor(n, stream int) *rand.Rand {
	return rand.New(rand.NewPCG(r.Seed, uint64(1+n+stream*r.Processes)))
}

// finishRows lets a sweeper write the rows that the closed outboxes have left in the record.
func (r round) finishRows(remote *store) error {
	if !remote.isPending() {
		return nil
	}

	sweeping := startOutbox(r.connect(remote, 0), settings{})
	time.Sleep(time.Minute)
	return sweeping.close()
}
