package share_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/lazy"
	"github.com/goferry/goferry/internal/store/share"
)

// sleeping returns a group whose calls take as long as their first operation says, and their sizes.
func sleeping(config share.Config[time.Duration]) (*share.Group[time.Duration], *[]int) {
	var mu sync.Mutex
	sizes := new([]int)
	config.Workers, config.Max, config.Run = 1, 8, func(ctx context.Context, ops []time.Duration) []error {
		mu.Lock()
		*sizes = append(*sizes, len(ops))
		mu.Unlock()
		return slices.Repeat([]error{taking(ops[0])(ctx)}, len(ops))
	}
	return share.New(config), sizes
}

// Law BoundedSharedCalls: a call that its caller makes counts as a worker's does, and ends with its context.
func TestInlineCalls(t *testing.T) {
	t.Parallel()
	for first, wait := range map[time.Duration]time.Duration{slow / 2: slow / 2, time.Hour: slow} {
		synctest.Test(t, func(t *testing.T) {
			g, sizes := sleeping(share.Config[time.Duration]{Inline: true, Slow: slow})
			defer g.Close()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			var all sync.WaitGroup
			began := time.Now()
			all.Go(func() { assert.Equal(t, errors.Is(g.Do(ctx, first), context.DeadlineExceeded), first == time.Hour) })
			synctest.Wait()
			for range 3 {
				all.Go(func() {
					assert.Equal(t, g.Do(ctx, 0), nil)
					assert.Equal(t, time.Since(began), wait)
				})
			}
			all.Wait()
			assert.Equal(t, slices.Equal(*sizes, []int{1, 3}), true)
			assert.Equal(t, time.Since(began), min(first, time.Minute))
		})
	}
}

// patient counts the calls of Done.
type patient struct {
	context.Context
	asked int
}

func (p *patient) Done() <-chan struct{} {
	p.asked++
	return p.Context.Done()
}

func TestPatientCallers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g, _ := sleeping(share.Config[time.Duration]{})
		defer g.Close()
		inner, cancel := context.WithTimeout(context.WithValue(t.Context(), lazy.PatientKey{}, true), time.Minute)
		ctx := &patient{Context: inner}
		assert.Equal(t, g.Do(ctx, time.Millisecond), nil)
		assert.Equal(t, ctx.asked, 0)
		began := time.Now()
		time.AfterFunc(time.Millisecond, cancel)
		if err := g.Do(ctx, time.Hour); !errors.Is(err, context.Canceled) || time.Since(began) > 250*time.Millisecond {
			t.Errorf("got %v after %v, want the cancellation soon", err, time.Since(began))
		}
	})
}

// However a caller waits, it gets the error of its call.
func TestErrorsReachTheirCallers(t *testing.T) {
	t.Parallel()
	failed := errors.New("failed")
	for _, inline := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			g := share.New(share.Config[error]{Workers: 1, Max: 1, Inline: inline, Run: func(_ context.Context, ops []error) []error { return ops }})
			ctx, cancel := context.WithTimeout(context.WithValue(t.Context(), lazy.PatientKey{}, true), time.Minute)
			for _, want := range []error{failed, nil, context.Canceled, share.ErrAlone} {
				assert.ErrorIs(t, g.Do(ctx, want), want)
			}
			cancel()
			assert.ErrorIs(t, g.Do(ctx, nil), context.Canceled)
			g.Close()
			assert.ErrorIs(t, g.Do(t.Context(), nil), share.ErrClosed)
			assert.ErrorIs(t, g.Do(t.Context(), nil), share.ErrClosed)
		})
	}
}

// Law BoundedSharedCalls: when a slow call has ended, the worker that replaced it is the only one.
func TestReplacedWorkersLeave(t *testing.T) {
	t.Parallel()
	for _, inline := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			g, _ := sleeping(share.Config[time.Duration]{Inline: inline, Slow: slow})
			defer g.Close()
			for range 3 { // More than may be slow at once.
				var all sync.WaitGroup
				began := time.Now()
				for _, call := range [][2]time.Duration{{time.Second, time.Second}, {slow / 2, slow * 3 / 2}} {
					all.Go(func() {
						assert.NoError(t, g.Do(t.Context(), call[0]))
						assert.Equal(t, time.Since(began), call[1])
					})
					synctest.Wait()
				}
				all.Wait()
			}
		})
	}
}
