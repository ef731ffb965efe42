package ferry_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/callctx"
	"github.com/goferry/goferry/schedule"
)

// probeTime is how long a call waits for a projection that is expected to hang.
const probeTime = 100 * ms

// projection says how long the projection after a commit to its key takes, and how it ends.
type projection struct {
	key  int
	took time.Duration
	err  error
}

// projecting is a ferry whose calls run a projection as a follow-up. Its inputs are keys.
type projecting struct {
	*ferry.Ferry[int, int, int]
	t    *testing.T
	next chan<- projection // for the next call
}

func newProjecting(t *testing.T, cfg ferry.Config) projecting {
	next := make(chan projection, 1)
	call := func(ctx context.Context, _ int, inputs []int) ([]int, error) {
		p := <-next
		progress, _ := callctx.CallProgressOf(ctx)
		progress.FollowUp(ctx, func(ctx context.Context, _ func(bool)) error {
			if err := schedule.Sleep(ctx, p.took); err != nil {
				return err
			}
			return p.err
		})
		return inputs, nil
	}

	cfg.StallAfter = 250 * ms
	return projecting{openPerKey(t, cfg, func(key int) int { return key }, call), t, next}
}

// submit causes a call that runs p.
func (f projecting) submit(ctx context.Context, p projection) error {
	f.next <- p
	return assert.Err(f.Submit(ctx, p.key))
}

// wantWait submits p, and checks how long that takes.
func (f projecting) wantWait(p projection, want time.Duration) {
	f.t.Helper()
	began := time.Now()
	assert.NoError(f.t, f.submit(f.t.Context(), p))
	assert.Equal(f.t, time.Since(began), want)
}

// abandon submits p, and leaves after a second. It returns when the call has detached the projection.
func (f projecting) abandon(p projection) {
	f.t.Helper()
	ctx, cancel := context.WithCancel(f.t.Context())
	time.AfterFunc(time.Second, cancel)

	assert.ErrorIs(f.t, f.submit(ctx, p), context.Canceled)
	pass(5 * time.Second)
}

func TestAKeyIsExpectedToHangUntilAProjectionSucceeds(t *testing.T) {
	t.Parallel()
	tests := map[string]struct{ batchTimeout, hang time.Duration }{
		"it fails after five seconds": {time.Minute, 5 * time.Second},
		"it runs out of time sooner":  {2 * time.Second, 2 * time.Second},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			f := newProjecting(t, ferry.Config{BatchTimeout: tt.batchTimeout})
			f.wantWait(projection{took: 5 * time.Second, err: errBoom}, tt.hang)

			f.wantWait(projection{took: time.Second, err: errBoom}, probeTime)
			pass(time.Second)
			f.wantWait(projection{took: time.Second}, probeTime)
			pass(time.Second)

			f.wantWait(projection{took: time.Second}, time.Second)
		})
	}
}

func TestAllKeysAreExpectedToHangAfterEightHangs(t *testing.T) {
	t.Parallel()
	for hangs, want := range map[int]time.Duration{7: time.Second, 8: probeTime} {
		assert.RunInBubble(t, fmt.Sprint(hangs), func(t *testing.T) {
			f := newProjecting(t, ferry.Config{BatchTimeout: -1})
			for key := range hangs {
				f.abandon(projection{key: key, took: time.Hour})
			}

			f.wantWait(projection{key: hangs, took: time.Second}, want)
		})
	}
}

func TestTheObserverHearsOfAFailedProjectionThatNobodyWaitsFor(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		failures := make(chan string, 2)
		f := newProjecting(t, ferry.Config{Observer: ferry.Observer{
			ProjectionFailed: func(key any, err error) { failures <- fmt.Sprint(key, ": ", err) },
		}})

		f.wantWait(projection{key: 1, took: time.Second, err: errBoom}, time.Second)
		f.abandon(projection{key: 2, took: 10 * time.Second, err: errBoom})
		assert.Must(t, f.Close(t.Context()))

		close(failures)
		assert.Equal(t, <-failures, "2: boom")
	})
}

func TestACloseThatRunsOutOfTimeCancelsADetachedProjection(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		f := newProjecting(t, ferry.Config{BatchTimeout: -1, CancelGrace: -1})
		f.abandon(projection{took: time.Hour})
		began := time.Now()

		assert.ErrorIs(t, f.Close(ended()), context.Canceled)

		assert.Equal(t, time.Since(began), 0)
	})
}
