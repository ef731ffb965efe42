package sim_test

import (
	"context"
	"errors"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

// touchyPool refuses all requests for a while after one has met the end of its context.
type touchyPool struct {
	pause time.Duration

	mu    sync.Mutex
	until time.Time // guarded by mu
}

func (p *touchyPool) send(ctx context.Context, apply func()) error {
	err := sendAfter(advisedLatency)(ctx, func() {})

	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case time.Now().Before(p.until):
		return errSulking
	case err != nil:
		p.until = time.Now().Add(p.pause)
		return err
	}

	apply()
	return nil
}

// touchyStates is a [stateAPI] behind a touchyPool.
type touchyStates struct {
	*fakeStates
	pool *touchyPool
}

func (s touchyStates) Get(ctx context.Context, name string) ([]byte, string, error) {
	if err := s.pool.send(ctx, func() {}); err != nil {
		return nil, "", err
	}
	return s.fakeStates.Get(context.WithoutCancel(ctx), name)
}

func (s touchyStates) GetMany(ctx context.Context, names []string) (map[string][]byte, error) {
	if err := s.pool.send(ctx, func() {}); err != nil {
		return nil, err
	}
	return s.fakeStates.GetMany(context.WithoutCancel(ctx), names)
}

func (s touchyStates) Save(ctx context.Context, name string, value []byte, etag string) error {
	if err := s.pool.send(ctx, func() {}); err != nil {
		return err
	}
	return s.fakeStates.Save(context.WithoutCancel(ctx), name, value, etag)
}

// withTouchyPool returns the test of v, in which each store has a pool of its own.
func withTouchyPool(v variant, pause time.Duration) func(*testing.T) {
	return func(t *testing.T) {
		kit := v.kit()
		kit.Open = func(*testing.T) *bucket {
			b := newBucket()
			b.send = (&touchyPool{pause: pause}).send
			return b
		}
		kit.Test(t)
	}
}

func TestAPoolMayRefuseAfterAnEndedContext(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the whole kit three times")
	}

	const pause = 10 * time.Millisecond
	t.Run("rows", withTouchyPool(variant{}, pause))
	t.Run("a second object", withTouchyPool(variant{project: projectWhole}, pause))

	t.Run("a table", func(t *testing.T) {
		open := func(*testing.T) stateTable {
			return stateTable{touchyStates{newFakeStates(0), &touchyPool{pause: pause}}}
		}
		kit := sim.ForOutbox(open, outbox.Config{}, func(id string) payment { return payment{Note: id} })
		kit.VirtualTime, kit.Histories = true, 5
		kit.Test(t)
	})
}

// putOrAssumeIfEnded drops its errors if a row has met the end of the context.
func putOrAssumeIfEnded(b *bucket, ctx context.Context, key string, names []string) []error {
	errs := putRows(b, ctx, key, names)
	if errors.Is(errors.Join(errs...), context.Canceled) {
		clear(errs)
	}
	return errs
}

func TestARefusingPoolHidesNoMistake(t *testing.T) {
	t.Parallel()

	for name, test := range map[string]struct {
		run        func(*testing.T)
		part, want string
	}{
		"it never recovers":     {withTouchyPool(variant{}, time.Hour), "at_once:_a_definite_refusal_wrote_nothing", "a read failed"},
		"a put drops its error": {withTouchyPool(variant{put: putOrAssumeIfEnded}, time.Second), "a_failed_request_is_reported", "put returned no error"},
		"so does a large put":   {withTouchyPool(variant{put: putOrAssumeIfEnded}, time.Second), "a_backlog_of_rows", "rows returned no error"},
	} {
		t.Run(name, func(t *testing.T) {
			if os.Getenv(isFailing) != "" {
				test.run(t)
				return
			}

			t.Parallel()
			mustGoRedSaying(t, test.part, test.want)
		})
	}
}
