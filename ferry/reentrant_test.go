package ferry_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
)

// A method that would wait for the call that it is called from is refused, and does no harm.
func TestNoSelfDeadlock_FlushAndCloseFromInsideACall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var f *ferry.Ferry[string, string, string]
		f = ferry.PerKey(ferry.Config{Values: ferry.NoValues}, func(input string) string { return input },
			func(ctx context.Context, key string, inputs []string) ([]string, error) {
				for name, err := range map[string]error{
					"Flush": f.Flush(ctx), "FlushKey": f.FlushKey(ctx, key), "Close": f.Close(ctx),
				} {
					if !errors.Is(err, ferry.ErrReentrant) {
						t.Errorf("%s: got %v, want %v", name, err, ferry.ErrReentrant)
					}
				}
				return inputs, nil
			})
		for range 2 {
			assert.NoError(t, assert.Err(f.Submit(t.Context(), "a")))
		}
		assert.NoError(t, errors.Join(f.Flush(t.Context()), f.Close(t.Context())))
	})
}

// BatchEnded is still inside the call, which waits for it.
func TestNoSelfDeadlock_AnObserverIsInsideTheCall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var f *ferry.Ferry[string, string, string]
		told := 0
		ended := func(ctx context.Context, _ ferry.Batch, _ error) {
			told++
			_, submitErr := f.Submit(ctx, "b")
			for name, err := range map[string]error{
				"Submit": submitErr, "Flush": f.Flush(ctx), "FlushKey": f.FlushKey(ctx, "a"), "Close": f.Close(ctx),
			} {
				if !errors.Is(err, ferry.ErrReentrant) {
					t.Errorf("%s: got %v, want %v", name, err, ferry.ErrReentrant)
				}
			}
		}
		var late context.Context
		f = ferry.PerKey(ferry.Config{Observer: ferry.Observer{BatchEnded: ended}, Values: ferry.NoValues}, func(input string) string { return input },
			func(ctx context.Context, _ string, inputs []string) ([]string, error) {
				late = ctx
				return inputs, nil
			})
		if _, err := f.Submit(t.Context(), "a"); err != nil || told != 1 {
			t.Errorf("got %v, and %d batches told of", err, told)
		}
		if err := f.Flush(context.WithoutCancel(late)); err != nil {
			t.Errorf("after the call: got %v, want it to be over", err)
		}
		assert.NoError(t, f.Close(t.Context()))
	})
}

// A call that would wait for itself by way of a second ferry is refused, whichever of its
// callers is inside the first.
func TestNoSelfDeadlock_ACycleThroughAnotherFerry(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var one, two *ferry.Ferry[string, string, string]
		keyOf := func(string) string { return "k" }
		one = ferry.PerKey(ferry.Config{Values: ferry.NoValues}, keyOf, func(ctx context.Context, _ string, inputs []string) ([]string, error) {
			_, err := two.Submit(ctx, "from one")
			return inputs, err
		})
		two = ferry.PerKey(ferry.Config{Linger: time.Second, Values: ferry.NoValues}, keyOf, func(ctx context.Context, _ string, inputs []string) ([]string, error) {
			_, err := one.Submit(ctx, "back")
			return inputs, err
		})
		began := time.Now()
		go two.Submit(t.Context(), "first in the batch")
		synctest.Wait()
		if _, err := one.Submit(t.Context(), "a"); !errors.Is(err, ferry.ErrReentrant) || time.Since(began) != time.Second {
			t.Errorf("got %v after %v, want %v at once", err, time.Since(began), ferry.ErrReentrant)
		}
		assert.NoError(t, errors.Join(two.Close(t.Context()), one.Close(t.Context())))
	})
}
