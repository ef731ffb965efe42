package quota

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"
)

// arrivals says when the inputs of a workload come.
type arrivals int

const (
	fromCallers arrivals = iota // Each caller has one input at a time.
	allAtOnce                   // A job submits all of its inputs, and has time.
	withSpike                   // Clients arrive at random, however many are waiting.
)

const (
	callers = 60
	// patience is the deadline of a call.
	patience = 10 * time.Second
	// maxThinking bounds the random pause before each call.
	maxThinking = 10 * time.Millisecond
)

const (
	jobInputs   = 1000
	jobPatience = time.Hour
)

const (
	// The loads are multiples of what the quota allows, if an input takes the five requests of an outbox.
	usualLoad      = 0.6
	spikeLoad      = 3
	outboxRequests = 5

	spikeLasts     = 20 * time.Second
	recoveryLasts  = 30 * time.Second
	clientPatience = 5 * time.Second
	clientCalls    = 3
)

// offer submits the inputs of the round, and returns the length of the time that results covers.
func (r round) offer(processes []process, results *tally) time.Duration {
	var calling sync.WaitGroup
	began := time.Now()

	switch r.Workload.Arrivals {
	case fromCallers:
		for caller := range callers {
			calling.Go(func() { r.call(caller, processes, results) })
		}
	case allAtOnce:
		for n := range jobInputs {
			in := input{strconv.Itoa(n * r.Workload.Keys / jobInputs), strconv.Itoa(n)}
			calling.Go(func() { results.submit(processes[0], in, jobPatience) })
		}
	case withSpike:
		r.spike(processes, results)
		return r.Lasts
	}

	calling.Wait()
	return time.Since(began)
}

// call sends the inputs of one caller, one at a time. It repeats an input until that is accepted.
func (r round) call(caller int, processes []process, results *tally) {
	random := rand.New(rand.NewPCG(r.Seed, uint64(1+caller)))
	end := time.Now().Add(r.Lasts)

	for n := 0; time.Now().Before(end); n++ {
		key := random.IntN(r.Workload.Keys)
		in := input{strconv.Itoa(key), fmt.Sprint(caller, ".", n)}
		via := processes[caller%len(processes)]
		if r.Workload.Routed {
			via = processes[key%len(processes)]
		}

		for accepted := false; !accepted && time.Now().Before(end); {
			time.Sleep(time.Duration(random.Int64N(int64(maxThinking))))
			accepted = results.submit(via, in, patience)
		}
	}
}

// spike overloads the store, and then returns to the usual load. results gets only the clients that come after recoveryLasts.
func (r round) spike(processes []process, results *tally) {
	phases := []struct {
		load    float64
		lasts   time.Duration
		results *tally
	}{
		{spikeLoad, spikeLasts, new(tally)},
		{usualLoad, recoveryLasts, new(tally)},
		{usualLoad, r.Lasts, results},
	}

	random := rand.New(rand.NewPCG(r.Seed, 1))
	var clients sync.WaitGroup
	for i, phase := range phases {
		meanGap := float64(time.Second) * outboxRequests / (phase.load * r.Quota)
		end := time.Now().Add(phase.lasts)

		for n := 0; time.Now().Before(end); n++ {
			in := input{strconv.Itoa(random.IntN(r.Workload.Keys)), fmt.Sprint(i, ".", n)}
			clients.Go(func() {
				for range clientCalls {
					if phase.results.submit(processes[n%len(processes)], in, clientPatience) {
						return
					}
				}
			})
			time.Sleep(time.Duration(random.ExpFloat64() * meanGap))
		}
	}
	clients.Wait()
}
