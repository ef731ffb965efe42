package relay

import (
	"context"
	"fmt"
	"iter"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/fair"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/memengine"
	"github.com/goferry/goferry/internal/testenv/arrange"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// distantStore takes time for each call that a delivery makes.
type distantStore struct {
	envelope.Store
	latency time.Duration
}

func (s distantStore) Read(ctx context.Context, key string) (envelope.Log, error) {
	time.Sleep(s.latency)
	return s.Store.Read(ctx, key)
}

func (s distantStore) Entries(ctx context.Context, key string, from, to int64) iter.Seq2[envelope.Row, error] {
	time.Sleep(s.latency)
	return s.Store.Entries(ctx, key, from, to)
}

func (s distantStore) Move(ctx context.Context, key string, from backends.Mark, move backends.Move) (backends.Mark, error) {
	time.Sleep(s.latency)
	return s.Store.Move(ctx, key, from, move)
}

const sinkSlots = 4

// busySink is a running relay whose handler takes a fixed time.
type busySink struct {
	store envelope.Store
	relay *Relay
	keys  int // committed so far

	mu     sync.Mutex
	counts sinkCounts // guarded by mu
}

type sinkCounts struct{ running, mostRunning, delivered, failed int }

func startBusySink(t *testing.T, latency, handling time.Duration) *busySink {
	s := &busySink{store: durable.NewLogWith(memengine.New(), envelope.Codecs())}
	assert.Must(t, s.store.Register(t.Context(), "sink"))

	view := projected.Tail("sink", func(_ envelope.Store, ctx context.Context, _ string, _ []envelope.Row) []error {
		return []error{s.handle(ctx, handling)}
	})
	s.relay = New(distantStore{s.store, latency}, view.Strict())
	s.relay.Sweeper.Concurrency, s.relay.Sweeper.Isolate = sinkSlots, true

	var running sync.WaitGroup
	ctx := fair.WithOptions(t.Context(), s.relay.Sweeper, fair.Options{StartsEarly: true})
	running.Go(func() { _ = s.relay.Sweeper.Run(ctx) }) // It ends only with its context.
	t.Cleanup(running.Wait)
	arrange.AwaitFirstSweep()
	return s
}

func (s *busySink) handle(ctx context.Context, handling time.Duration) error {
	s.mu.Lock()
	s.counts.running++
	s.counts.mostRunning = max(s.counts.mostRunning, s.counts.running)
	s.mu.Unlock()

	err := schedule.Sleep(ctx, handling)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts.running--
	if err != nil {
		s.counts.failed++
	} else {
		s.counts.delivered++
	}
	return err
}

// commit adds one entry to each of so many new keys. Unless they are handed over, the relay has to read them.
func (s *busySink) commit(t *testing.T, keys int, handed bool) {
	for range keys {
		key := fmt.Sprint(s.keys)
		s.keys++
		next := envelope.Log{}.Append("id", &envelope.Entry{Time: time.Now().UnixMicro()}, envelope.Head{State: "0"})
		stored, err := s.store.Commit(t.Context(), key, envelope.Log{}, next)
		assert.Must(t, err)

		s.relay.Committed(key, 0, stored)
		if !handed {
			s.relay.mu.Lock()
			s.relay.handed.take(key)
			s.relay.mu.Unlock()
		}
	}
}

// during returns the counts of the next period.
func (s *busySink) during(period time.Duration) sinkCounts {
	s.mu.Lock()
	s.counts = sinkCounts{running: s.counts.running}
	s.mu.Unlock()

	time.Sleep(period)

	s.mu.Lock()
	defer s.mu.Unlock()
	return s.counts
}

// While there is a backlog the handlers are always busy, and there are no more of them than otherwise.
func TestBacklogsAreNoSlower_HandlersStayBusy(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	tests := map[string]struct {
		latency, handling time.Duration
		handed            bool
	}{
		"as slow as the store":   {100 * ms, 100 * ms, true},
		"quicker than the store": {300 * ms, 40 * ms, true},
		"slower than the store":  {100 * ms, 700 * ms, true},
		"entries must be read":   {200 * ms, 100 * ms, false},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				const warmUp, rounds = 100, 50 // in calls of the handler for each slot
				s := startBusySink(t, tt.latency, tt.handling)
				s.commit(t, 2*(warmUp+rounds)*sinkSlots, tt.handed)
				s.during(warmUp * tt.handling)

				got := s.during(rounds * tt.handling)
				if got.delivered < (rounds-1)*sinkSlots || got.mostRunning > sinkSlots {
					t.Errorf("got %+v, want %d deliveries by %d handlers", got, rounds*sinkSlots, sinkSlots)
				}
			})
		})
	}
}

// A handler that needs most of a visit's minute must not lose that time to the wait for a slot.
func TestBacklogsAreNoSlower_WaitingForASlotDoesNotTimeOutTheHandler(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startBusySink(t, 100*time.Millisecond, 50*time.Second)
		for range 100 { // The sweeper learns how long the handler takes.
			s.commit(t, 1, true)
			time.Sleep(time.Minute)
		}

		s.commit(t, 3*sinkSlots, true)
		got := s.during(3 * time.Minute)
		if got.delivered != 3*sinkSlots || got.failed > 0 || got.mostRunning > sinkSlots {
			t.Errorf("got %+v, want %d deliveries by %d handlers, and no failure", got, 3*sinkSlots, sinkSlots)
		}
	})
}
