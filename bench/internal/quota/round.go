package quota

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/ferry"
)

const (
	callers = 60
	// patience is the deadline of a call.
	patience = 10 * time.Second
	// maxThinking bounds the random pause before each call.
	maxThinking = 10 * time.Millisecond
)

// workload says who writes which keys.
type workload struct {
	Name            string
	Processes, Keys int
	Routed          bool // Each key has its process. Otherwise each caller has one.
	Advised         bool // MaxInFlight follows the manual. Otherwise it has its default.
}

// round is one measurement.
type round struct {
	Workload  workload
	Contender string
	Seed      uint64
	Lasts     time.Duration

	Quota   float64 // Requests a second, for all processes together.
	Latency time.Duration
}

// run measures the round, and checks the rows. It must be called in a synctest bubble.
func (r round) run() (load.Sample, error) {
	c, err := contenderNamed(r.Contender)
	if err != nil {
		return load.Sample{}, err
	}

	share := r.Quota / float64(r.Workload.Processes)
	var config ferry.Config
	if r.Workload.Advised {
		config.MaxInFlight = advisedSlots(share, r.Latency)
	}

	remote := newStore(r.Latency, r.Seed)
	var processes []process
	for range r.Workload.Processes {
		processes = append(processes, c.start(remote.connect(share), config))
	}

	var results tally
	var calling sync.WaitGroup
	began := time.Now()
	for caller := range callers {
		calling.Go(func() { r.call(caller, processes, &results) })
	}
	calling.Wait()

	sample, err := results.sample(remote, time.Since(began))
	for _, p := range processes {
		err = errors.Join(err, p.close())
	}
	return sample, err
}

// advisedSlots is the rule of docs/lanes.md for MaxInFlight under a rate limiter.
func advisedSlots(requestsPerSecond float64, latency time.Duration) int {
	return int(math.Ceil(requestsPerSecond*latency.Seconds())) + 1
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
			accepted = results.submit(via, in)
		}
	}
}
