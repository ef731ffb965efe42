package isolation

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

const (
	stuck, healthy      = "stuck", "healthy" // the prefixes of keys
	healthyKeys, rounds = 16, 8
)

// scene is a service with an obstacle.
type scene struct {
	t       *testing.T
	store   Store
	db      goferry.DB
	faults  *faults.Faults
	service *goferry.Service[int, Command, Command]

	released chan struct{}
	release  func()
	held     atomic.Int64 // calls that have met the obstacle
	callers  sync.WaitGroup
	handled  sync.Map // the entries that a subscription has seen

	mu   sync.Mutex
	want map[string]int // guarded by mu; the final state of each key
}

func newScene(t *testing.T, store Store) *scene {
	s := &scene{t: t, store: store, db: store.Open(t), faults: faults.New(faults.Plan{}), released: make(chan struct{}), want: map[string]int{}}
	s.release = sync.OnceFunc(func() { close(s.released) })
	return s
}

func (s *scene) open(views ...goferry.View[Command]) {
	d := counting()
	d.Views = views
	d.Messages = func(_ string, c Command) []goferry.Message[Command, Command] {
		if c.To == "" {
			return nil
		}
		return []goferry.Message[Command, Command]{{To: c.To}}
	}
	var err error
	if s.service, err = goferry.Open(s.t.Context(), goferry.WithFaults(s.db, s.faults), d); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() {
		s.release()
		s.callers.Wait()
		if err := s.service.Close(context.Background()); err != nil {
			s.t.Errorf("Close: %v", err)
		}
	})
}

// patience bounds a step of a case. In real time it only keeps a test from hanging, and is shorter
// than the deadlines that would remove the obstacle.
func (s *scene) patience() (context.Context, context.CancelFunc) {
	if s.store.Virtual {
		return context.WithTimeout(s.t.Context(), 1500*time.Millisecond)
	}
	return context.WithTimeout(s.t.Context(), 20*time.Second)
}

// many returns more stuck keys than a service has concurrency slots.
func (s *scene) many() []string {
	if s.store.Virtual {
		return stuckKeys(1000)
	}
	return stuckKeys(300)
}

func stuckKeys(n int) []string { return numbered(stuck, n) }

func numbered(prefix string, n int) []string {
	keys := make([]string, n)
	for i := range keys {
		keys[i] = fmt.Sprint(prefix, i)
	}
	return keys
}

func (s *scene) onRelease(release func()) {
	before := s.release
	s.release = sync.OnceFunc(func() { before(); release() })
}

// hang blocks op for the stuck keys.
func (s *scene) hang(op faults.Op) {
	s.onRelease(s.faults.Hang(func(called faults.Op, key any) bool {
		name, _ := key.(string)
		hangs := called == op && strings.HasPrefix(name, stuck)
		if hangs {
			s.held.Add(1)
		}
		return hangs
	}))
}

// hold is the [Hold] of the scene.
func (s *scene) hold(ctx context.Context, key string) error {
	if !strings.HasPrefix(key, stuck) {
		return nil
	}
	s.held.Add(1)
	select {
	case <-s.released:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *scene) await(what string, done func() bool) {
	s.t.Helper()
	ctx, cancel := s.patience()
	defer cancel()
	for !done() {
		if schedule.Sleep(ctx, 10*time.Millisecond) != nil {
			s.t.Fatalf("still waiting for %s, while the obstacle is held", what)
		}
	}
}

func (s *scene) awaitHeld(calls int) {
	s.t.Helper()
	s.await("calls to meet the obstacle", func() bool { return s.held.Load() >= int64(calls) })
}

func (s *scene) state(key string) int {
	entries, _, err := s.service.State(s.t.Context(), key)
	if err != nil {
		s.t.Errorf("State of %s: %v", key, err)
	}
	return entries
}

func (s *scene) submit(ctx context.Context, key, id string, c Command) (goferry.Result[Command], error) {
	s.mu.Lock()
	s.want[key]++
	if c.To != "" {
		s.want[c.To]++
	}
	s.mu.Unlock()
	return s.service.Submit(ctx, key, id, c)
}

// submitAll submits c to each key, and wants every view to include it.
func (s *scene) submitAll(keys []string, id string, c Command) {
	ctx, cancel := s.patience()
	defer cancel()
	s.submitWithin(ctx, keys, id, c)
}

func (s *scene) submitWithin(ctx context.Context, keys []string, id string, c Command) {
	var all sync.WaitGroup
	for _, key := range keys {
		all.Go(func() {
			if got, err := s.submit(ctx, key, id, c); err != nil || got.Status != projected.Projected {
				s.t.Errorf("%s of %s: got %v (%v), %v, want it projected", id, key, got.Status, got.ViewErr, err)
			}
		})
	}
	if all.Wait(); s.t.Failed() {
		s.t.FailNow()
	}
}

// wantHealthy checks that several commands in a row succeed for each healthy key.
func (s *scene) wantHealthy(c Command) {
	ctx, cancel := s.patience()
	defer cancel()
	for round := range rounds {
		s.submitWithin(ctx, numbered(healthy, healthyKeys), fmt.Sprint("round ", round), c)
	}
	if err := s.service.Live(); err != nil {
		s.t.Errorf("Live: %v", err)
	}
}

// submitStuck starts a caller without a deadline for each key, which retries until it succeeds.
func (s *scene) submitStuck(keys []string, c Command) {
	for _, key := range keys {
		s.callers.Go(func() {
			for _, err := s.submit(s.t.Context(), key, "stuck", c); err != nil && schedule.Sleep(s.t.Context(), 100*time.Millisecond) == nil; {
				_, err = s.service.Submit(s.t.Context(), key, "stuck", c)
			}
		})
	}
}

// wantRecovery removes the obstacle, and checks that every command and message is applied exactly once.
func (s *scene) wantRecovery() {
	s.release()
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Minute)
	defer cancel()
	s.callers.Wait()
	if err := s.service.WaitIdle(ctx); err != nil {
		s.t.Fatalf("after the obstacle was removed: %v", err)
	}
	for key, want := range s.want {
		if got := s.state(key); got != want {
			s.t.Errorf("%s: got %d entries, want %d", key, got, want)
		}
	}
}
