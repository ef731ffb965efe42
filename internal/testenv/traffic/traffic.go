// Package traffic offers a system a steady load with one spike, and measures what succeeds. It sleeps for
// about a minute, so it is for tests in virtual time.
package traffic

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Patience is how long a caller waits for one attempt.
	Patience = 5 * time.Second
	// LongPatience is how long the callers wait that [Load.LongEvery] selects.
	LongPatience = 30 * time.Second
	// Recovery is the time after the spike from which the system must be back to normal.
	Recovery = 30 * time.Second
	// ManyKeys is a number of keys with which inputs hardly ever share a batch.
	ManyKeys = 1 << 30

	warmUp   = 2 * time.Second
	sampling = 3 * time.Second
	backoff  = 500 * time.Millisecond // between the attempts of a caller
)

// Callers says how callers stop waiting.
type Callers string

const (
	// WithDeadlines are callers whose contexts have a deadline.
	WithDeadlines Callers = "with deadlines"
	// HangingUp are callers that cancel without warning, as the clients of an HTTP handler do.
	HangingUp Callers = "hanging up"
	// Patient are callers that never stop waiting.
	Patient Callers = "patient"
	// Mixed are callers with deadlines and callers that hang up, half of each.
	Mixed Callers = "mixed"
)

// Load describes the callers. They arrive at a fixed rate however many are still waiting.
type Load struct {
	// Capacity is the number of inputs a second that the system can sustain.
	Capacity float64
	// Base and Spike are the rates of new callers, as multiples of Capacity.
	Base, Spike float64
	// SpikeLasts is the length of the spike.
	SpikeLasts time.Duration
	// Keys is the number of keys, from which each caller draws one.
	Keys int
	// Callers says how they stop waiting.
	Callers Callers
	// LongEvery, if positive, gives one caller in that many a deadline of [LongPatience] instead.
	LongEvery int
	// Retries is how often a caller repeats an attempt that has failed.
	Retries int
}

// Result is what the callers of a [Load] got.
type Result struct {
	// InSpike is the rate of successes in the second half of the spike, as a share of the capacity.
	InSpike float64
	// Recovered is the share of the callers after [Recovery] whose first attempt succeeded within [Patience].
	Recovered float64
	// Sampled is when the first of those arrived.
	Sampled time.Time
}

// Submit makes one attempt. A caller's attempts have the same id.
type Submit func(ctx context.Context, key, id int) error

// Run offers the load, and waits for all callers.
func (l Load) Run(submit Submit) Result {
	spikeStart := time.Now().Add(warmUp)
	spikeMiddle := spikeStart.Add(l.SpikeLasts / 2)
	spikeEnd := spikeStart.Add(l.SpikeLasts)
	sampleStart := spikeEnd.Add(Recovery)

	var callers sync.WaitGroup
	var inSpike, recovered atomic.Int64
	sampled := 0
	random := rand.New(rand.NewPCG(1, 2))

	for id := 0; time.Since(sampleStart) < sampling; id++ {
		key, arrived := random.IntN(l.Keys), time.Now()
		isSample := arrived.After(sampleStart)
		if isSample {
			sampled++
		}

		callers.Go(func() {
			attempts, err := l.call(submit, key, id)
			if err != nil {
				return
			}
			if isBetween(time.Now(), spikeMiddle, spikeEnd) {
				inSpike.Add(1)
			}
			if isSample && attempts == 1 && time.Since(arrived) <= Patience {
				recovered.Add(1)
			}
		})

		share := l.Base
		if isBetween(arrived, spikeStart, spikeEnd) {
			share = l.Spike
		}
		time.Sleep(time.Duration(float64(time.Second) / (share * l.Capacity)))
	}
	callers.Wait()

	return Result{
		InSpike:   float64(inSpike.Load()) / (l.SpikeLasts / 2).Seconds() / l.Capacity,
		Recovered: float64(recovered.Load()) / float64(sampled),
		Sampled:   sampleStart,
	}
}

// call makes the attempts of one caller.
func (l Load) call(submit Submit, key, id int) (attempts int, err error) {
	for {
		ctx, cancel := l.contextOf(id)
		err = submit(ctx, key, id)
		cancel()

		attempts++
		if err == nil || attempts > l.Retries {
			return attempts, err
		}
		time.Sleep(backoff)
	}
}

// contextOf returns the context for one attempt of a caller.
func (l Load) contextOf(id int) (context.Context, context.CancelFunc) {
	switch {
	case l.Callers == Patient:
		return context.Background(), func() {}
	case l.LongEvery > 0 && id%l.LongEvery == 0:
		return context.WithTimeout(context.Background(), LongPatience)
	case l.Callers == WithDeadlines || l.Callers == Mixed && id%2 == 0:
		return context.WithTimeout(context.Background(), Patience)
	}
	return HangUpAfter(Patience)
}

// HangUpAfter returns a context that has no deadline, and is cancelled after d.
func HangUpAfter(d time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.Background())
	timer := time.AfterFunc(d, cancel)
	return ctx, func() {
		timer.Stop()
		cancel()
	}
}

func isBetween(t, from, until time.Time) bool { return !t.Before(from) && t.Before(until) }
