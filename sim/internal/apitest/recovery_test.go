package apitest_test

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/sim"
)

// touchyPool refuses all requests for a while after one has met the end of its context.
type touchyPool struct {
	latency, pause time.Duration

	mu    sync.Mutex
	until time.Time // guarded by mu
}

// admit returns the error of a request that is not sent.
func (p *touchyPool) admit(ctx context.Context) error {
	err := schedule.Sleep(ctx, p.latency)

	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Now().Before(p.until) {
		return errSulking
	}
	if err != nil {
		p.refuseLocked()
	}
	return err
}

func (p *touchyPool) refuse() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refuseLocked()
}

func (p *touchyPool) refuseLocked() { p.until = time.Now().Add(p.pause) }

func (p *touchyPool) newBucket() *bucket {
	b := newBucket()
	b.send = func(ctx context.Context, apply func()) error {
		err := p.admit(ctx)
		if err == nil {
			apply()
		}
		return err
	}
	return b
}

// touchyTable is a correct table behind a touchyPool.
type touchyTable struct {
	*sixRequests
	pool *touchyPool
}

func (s touchyTable) Get(ctx context.Context, key string) ([]byte, string, error) {
	if err := s.pool.admit(ctx); err != nil {
		return nil, "", err
	}
	return s.sixRequests.Get(ctx, key)
}

func (s touchyTable) Swap(ctx context.Context, key, token string, body []byte, pending bool) (string, error) {
	if err := s.pool.admit(ctx); err != nil {
		return "", err
	}
	return s.sixRequests.Swap(ctx, key, token, body, pending)
}

func (s touchyTable) Insert(ctx context.Context, key string, entries []outbox.Entry[payment]) []error {
	if err := s.pool.admit(ctx); err != nil {
		return slices.Repeat([]error{err}, len(entries))
	}
	return s.sixRequests.Insert(ctx, key, entries)
}

func (s touchyTable) Find(ctx context.Context, key string, ids []string) (map[string]payment, error) {
	if err := s.pool.admit(ctx); err != nil {
		return nil, err
	}
	return s.sixRequests.Find(ctx, key, ids)
}

func (s touchyTable) commit(ctx context.Context, key, token string, body []byte, entries []outbox.Entry[payment]) (string, error) {
	if err := s.pool.admit(ctx); err != nil {
		return "", err
	}
	return s.sixRequests.commit(ctx, key, token, body, entries)
}

// withTouchyPool returns the test of a kit in which each store has a pool of its own.
func withTouchyPool[S any](kit *sim.Kit[*bucket, *backends.Error, string, string, string, S, int], pause time.Duration) func(*testing.T) {
	kit.Open = func(*testing.T) *bucket { return (&touchyPool{latency: advisedLatency, pause: pause}).newBucket() }
	return kit.Test
}

func TestAPoolMayRefuseAfterAnEndedContext(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the whole kit several times")
	}

	const pause = 10 * time.Second
	t.Run("rows", withTouchyPool(variant{}.kit(), pause))
	t.Run("a second object", withTouchyPool(variant{project: projectWhole}.kit(), pause))

	t.Run("a table", func(t *testing.T) {
		open := func(*testing.T) outbox.Table[payment] {
			table := touchyTable{newSixRequests(""), &touchyPool{pause: pause}}
			return outbox.Atomic(table, table.commit)
		}
		kit := sim.ForOutbox(open, outbox.Config{}, func(id string) payment { return payment{Note: id, Cents: 1} })
		kit.VirtualTime, kit.Histories = true, 5
		kit.Test(t)
	})
}

// The subtest that follows the one whose commits are cancelled gets the same pool.
func TestAPoolMayServeSeveralSubtests(t *testing.T) {
	t.Parallel()
	if os.Getenv(isFailing) == "" {
		const linear = "at_once:_one_order_explains_what_everybody_saw"
		mustReport(t, t.Name(), "("+linear+"|"+projectionContests+")", isFailing+"=1", "--- PASS: .*"+linear, "--- PASS: .*"+projectionContests)
		return
	}

	shared := (&touchyPool{latency: time.Millisecond, pause: 200 * time.Millisecond}).newBucket()
	kit := variant{}.kit()
	kit.Open = func(*testing.T) *bucket { return shared }
	kit.SecondHandle = func(*testing.T, *bucket) *bucket { return shared }
	kit.VirtualTime = false
	kit.Test(t)
}

func TestAPoolMayRefuseAfterARequestThatIsTooLarge(t *testing.T) {
	t.Parallel()
	if os.Getenv(isFailing) == "" {
		mustReport(t, t.Name(), "limits", isFailing+"=1", "--- PASS: .*limits/1")
		return
	}

	const longest = 10
	pool := &touchyPool{pause: 200 * time.Millisecond}
	kit := variant{write: func(b *bucket, ctx context.Context, key string, read, next roster) (roster, error) {
		if slices.ContainsFunc(next.Names, func(name string) bool { return len(name) > longest }) {
			pool.refuse()
			return read, &backends.Error{Class: backends.ErrRefused, Err: backends.ErrTooLarge}
		}
		return writeRoster(b, ctx, key, read, next)
	}}.kit()

	name := func(length int) func(string) []string {
		return func(string) []string { return []string{strings.Repeat("x", length)} }
	}
	kit.Open = func(*testing.T) *bucket { return pool.newBucket() }
	kit.Limit(backends.ErrTooLarge, name(longest), name(longest+1))
	kit.Test(t)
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
		"it never recovers":     {withTouchyPool(variant{}.kit(), time.Hour), "at_once:_a_definite_refusal_wrote_nothing", "a read failed"},
		"a put drops its error": {withTouchyPool(variant{put: putOrAssumeIfEnded}.kit(), time.Second), "a_failed_request_is_reported", "put returned no error"},
		"so does a lookup":      {withTouchyPool(dropping{lookUpHidesAll: true}.kit(), time.Second), "a_failed_request_is_reported", "ReadFor missed the entry"},
		"so does a large put":   {withTouchyPool(variant{put: putOrAssumeIfEnded}.kit(), time.Second), "a_backlog_of_rows", "rows returned no error"},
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
