package quota

import (
	"errors"
	"math"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/ferry"
)

// workload says who writes which keys.
type workload struct {
	Name            string
	Processes, Keys int
	Arrivals        arrivals
	Routed          bool   // Each key has its process. Otherwise each caller has one.
	Advised         bool   // MaxInFlight follows the manual. Otherwise it has its default.
	Server          server // It matters only if the store refuses.
	IsScene         bool   // Name is that of a scene, which has its own load and store.
}

// round is one measurement.
type round struct {
	Workload  workload
	Contender string
	Seed      uint64
	Lasts     time.Duration

	Quota    float64 // Requests a second, for all processes together.
	Latency  time.Duration
	Refusing bool // The store enforces the quota. Otherwise only the limiters of its clients do.
}

// run measures the round, and checks the rows. It must be called in a synctest bubble.
func (r round) run() (load.Sample, error) {
	if r.Workload.IsScene {
		return r.playScene()
	}

	start := r.startLimited
	if r.Refusing {
		start = r.startRefusing
	}
	remote, processes, err := start()
	if err != nil {
		return load.Sample{}, err
	}

	var results tally
	took := r.offer(processes, &results)

	// The requests of a spike include those of clients that are not counted.
	withCosts := results.accepted > 0 && r.Workload.Arrivals != withSpike
	sample, err := results.sample(remote, took, withCosts)
	if results.accepted == 0 && !r.Refusing {
		err = errors.New("no input was accepted")
	}
	for _, p := range processes {
		err = errors.Join(err, p.close())
	}
	return sample, err
}

// startLimited starts processes that each wait for their share of the quota, on a store that refuses nothing.
func (r round) startLimited() (*store, []process, error) {
	c, err := contenderNamed(r.Contender)
	if err != nil {
		return nil, nil, err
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
	return remote, processes, nil
}

// advisedSlots is the manual's rule for MaxInFlight under a rate limiter.
func advisedSlots(requestsPerSecond float64, latency time.Duration) int {
	return int(math.Ceil(requestsPerSecond*latency.Seconds())) + 1
}
