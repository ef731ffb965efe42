package capacity_test

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/internal/service/memengine"
)

// tick is the resolution of a scene. Each step of the virtual clock costs time in proportion to the pending timers, so
// a scene is several times faster if its events share their instants.
const tick = 5 * time.Millisecond

// untilTick returns the time until the first tick that is at least d away.
func untilTick(d time.Duration) time.Duration {
	return time.Until(time.Now().Add(d + tick - 1).Truncate(tick))
}

// store is a database that serves calls in their order of arrival. A read or a listing costs a quarter of a write.
// Only the handles from connect are subject to its capacity and latency.
type store struct {
	mu       sync.Mutex
	engines  map[string]orderedEngine
	capacity int                            // writes per second; zero is unlimited
	latency  func(key string) time.Duration // of one call, besides its wait for capacity
	freeAt   time.Time                      // when all calls so far will have been served
	writes   int

	inFlight, mostInFlight int // calls
}

func newStore() *store {
	return &store{engines: map[string]orderedEngine{}, latency: noLatency}
}

func noLatency(string) time.Duration { return 0 }

func (s *store) Kind(name string) durable.Kind {
	s.mu.Lock()
	defer s.mu.Unlock()

	if _, ok := s.engines[name]; !ok {
		s.engines[name] = orderedEngine{Engine: memengine.New()}
	}
	return durable.LogsOnly(s.engines[name])
}

// connect returns the handle of one process.
func (s *store) connect() goferry.DB {
	wait := func(e faults.Event) {
		time.Sleep(untilTick(s.enqueue(e)))
		s.dequeue()
	}
	return goferry.WithFaults(s, faults.New(faults.Plan{Hook: wait}))
}

// enqueue returns how long a call takes.
func (s *store) enqueue(e faults.Event) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.inFlight++
	s.mostInFlight = max(s.mostInFlight, s.inFlight)

	var cost time.Duration
	if s.capacity > 0 {
		cost = time.Second / time.Duration(s.capacity)
	}
	if e.Op == faults.Commit || e.Op == faults.Clear {
		s.writes++
	} else {
		cost /= 4
	}

	wait := max(0, time.Until(s.freeAt)) + cost
	s.freeAt = time.Now().Add(wait)

	key, _ := e.Key.(string)
	return max(wait+s.latency(key), tick)
}

// dequeue notes that a call has been served.
func (s *store) dequeue() {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.inFlight--
}

// configure sets the capacity and the latency, which apply after the store has served nothing for the time pause.
func (s *store) configure(capacity int, latency func(key string) time.Duration, pause time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.capacity = capacity
	s.latency = latency
	s.freeAt = time.Now().Add(pause)
}

func (s *store) countWrites() int {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.writes
}

func (s *store) mostCalls() int {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.mostInFlight
}

// orderedEngine lists keys in a fixed order, as the SQL stores do. A random order would hide that keys starve.
type orderedEngine struct{ memengine.Engine }

func (e orderedEngine) ListBehind(ctx context.Context, view string, parked bool, after string) ([]string, string, error) {
	keys, next, err := e.Engine.ListBehind(ctx, view, parked, after)
	slices.Sort(keys)
	return keys, next, err
}
