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
	byHand       = "by hand"
	withDefaults = "defaults"
	withAdvice   = "advice"
)

// workload says who writes the key.
type workload struct {
	Pipeline  string
	Attempt   time.Duration // The mean time of a batch that meets no other writer, in the slowest process.
	Processes int

	// Each process gets Rate inputs per attempt at random times, or has so many Callers with one input at a time.
	Rate    float64
	Callers int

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
	return results.sample(r.lasts()), err
}

func (r round) advice() settings {
	s := advise(r.Attempt, r.Processes)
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
	return &client{remote, roundTrip}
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
		return startBatcher(c, p.byHand, r.Attempt)
	case withDefaults:
		return p.start(c, settings{retry: recommended})
	}
	return p.start(c, r.advice())
}

// offer makes the calls of the process with the number n, and waits for them.
func (r round) offer(n int, call func(id string)) {
	end := time.Now().Add(r.lasts())

	var calling sync.WaitGroup
	defer calling.Wait()

	for caller := range r.Callers {
		calling.Go(func() {
			for i := 0; time.Now().Before(end); i++ {
				call(fmt.Sprint(n, "-", caller, "-", i))
			}
		})
	}

	random := rand.New(rand.NewPCG(r.Seed, uint64(1+n)))
	for i := 0; r.Rate > 0 && time.Now().Before(end); i++ {
		time.Sleep(time.Duration(random.ExpFloat64() / r.Rate * float64(r.Attempt)))
		calling.Go(func() { call(fmt.Sprint(n, "-", i)) })
	}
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
