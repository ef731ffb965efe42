package projected_test

import (
	"context"
	"errors"
	"iter"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

// Law StoredLag: a view that nobody finishes is noticed, also where no sweeper runs.
func TestHealth(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		b := newBank()
		check := projected.Health(func(ctx context.Context) (backends.Lag, error) {
			return b.ledger.(interface {
				Lag(ctx context.Context, view string) (backends.Lag, error)
			}).Lag(ctx, "statement")
		}, time.Minute)
		if err := check(t.Context()); err != nil {
			t.Errorf("nothing is pending: got %v, want health", err)
		}
		commitLate(t, b, "1")
		time.Sleep(time.Minute)
		if err := check(t.Context()); err != nil {
			t.Errorf("pending for a minute: got %v, want health", err)
		}
		time.Sleep(time.Second + time.Millisecond)
		if err := check(t.Context()); !errors.Is(err, projected.ErrLate) || !strings.Contains(err.Error(), "1 keys are pending, one of them for 1m1.001s") {
			t.Errorf("pending for longer: got %v, want what is late", err)
		}
		mustResume(t, keep.Provide(b).Resume, "k")
		assert.NoError(t, check(t.Context()))
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		if err := check(ended); !errors.Is(err, context.Canceled) {
			t.Errorf("no reply: got %v, want the error of the store", err)
		}
		down := errors.New("down")
		check = projected.Health(func(context.Context) (backends.Lag, error) { return backends.Lag{Age: time.Hour}, down }, time.Minute)
		if err := check(t.Context()); !errors.Is(err, down) {
			t.Errorf("a reply that is none: got %v, want the error of the store alone", err)
		}
	})
}

// A sweeper is healthy if it lists the pending keys and none of its visits hangs.
func TestSweeperHealth(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newStore()
		release, listed := make(chan struct{}), make(chan error)
		list := func(_ *store, ctx context.Context) iter.Seq2[string, error] {
			return func(yield func(string, error) bool) {
				if err := <-listed; err != nil {
					yield("", err)
					return
				}
				yield("k", nil)
			}
		}
		hanging := func(*store, context.Context, string, record) error { <-release; return nil }
		sweeper := projected.NewSweeper(projected.WholeRecord(commit(0), record.pending, hanging), s, list)
		want := func(what string, ok bool, text string) {
			t.Helper()
			synctest.Wait()
			if err := sweeper.Health(); (err == nil) != ok || err != nil && !strings.Contains(err.Error(), text) {
				t.Errorf("%s: got %v, want health %v with %q", what, err, ok, text)
			}
		}
		want("before Run", false, projected.ErrNotSweeping.Error())
		stop := sweep(t, sweeper)
		want("no listing has ended", false, "has not finished a listing")
		listed <- errors.New("store is down")
		want("the listing failed", false, "store is down")
		s.add("k", "a")
		listed <- nil
		want("a visit has begun", true, "")
		time.Sleep(time.Minute + time.Second)
		want("the visit hangs", false, "stuck")
		close(release)
		close(listed)
		time.Sleep(time.Second)
		want("it has ended", true, "")
		stop()
		want("after Run", false, projected.ErrNotSweeping.Error())
	})
}

func TestLiveIgnoresOutages(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		wait func(context.Context)
		live bool
	}{
		"refused":             {func(context.Context) {}, true},
		"unreachable":         {func(ctx context.Context) { <-ctx.Done() }, true},
		"ignores its context": {func(context.Context) { time.Sleep(time.Hour) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			onEmptyShelf(t, func(t *testing.T, s *shelf) {
				sweeper := projected.NewSweeper(stock, s, func(_ *shelf, ctx context.Context) iter.Seq2[string, error] {
					tt.wait(ctx)
					return func(yield func(string, error) bool) { yield("", errors.New("down")) }
				})
				assert.ErrorIs(t, sweeper.Live(), projected.ErrNotSweeping)
				sweep(t, sweeper)
				time.Sleep(14 * time.Minute)
				if live, health := sweeper.Live(), sweeper.Health(); (live == nil) != tt.live || health == nil {
					t.Errorf("got Live %v and Health %v, want live %v and unhealthy", live, health, tt.live)
				}
			})
		})
	}
}
