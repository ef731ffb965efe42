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

// closing starts a Close. It returns a function that waits for it, and one that ends its context.
func (p *port) closing() (wait func() error, cancel func()) {
	ctx, cancelCtx := context.WithCancel(context.Background())
	result := make(chan error, 1)
	go func() { result <- p.Close(ctx) }()
	synctest.Wait()
	return func() error { return <-result }, func() {
		cancelCtx()
		synctest.Wait()
	}
}

func TestGracefulClose_Drains(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxInFlight: 1, MaxBatch: 1})
		tickets := []*ticket{p.submit("a1"), p.submit("a2"), p.submit("b1")}
		wait, cancel := p.closing()
		defer cancel()
		p.submit("c1").wantNotSent(t, ferry.ErrClosed)
		for _, tk := range tickets {
			tk.wantPending(t)
		}
		p.landAll()
		for _, tk := range tickets {
			tk.wantAnswer(t)
		}
		assert.NoError(t, wait())
		p.submit("a3").wantNotSent(t, ferry.ErrClosed)
		p.wantLog("a1", "b1", "a2")
	})
}

func TestGracefulClose_BlocksUntilTheLastAnswer(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{BatchTimeout: -1})
		p.submit("a1")
		ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
		defer cancel()
		start := time.Now()
		go func() {
			time.Sleep(time.Minute)
			p.trip("a").back <- echo([]string{"a1"})
		}()
		if err := p.Close(ctx); err != nil || time.Since(start) != time.Minute {
			t.Errorf("Close: got %v after %v, want nil after a minute", err, time.Since(start))
		}
	})
}

func TestGracefulClose_AfterItsContextEnds(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxInFlight: 2, CancelGrace: time.Minute})
		committed, failed := p.submit("a1"), p.submit("b1")
		queued := []*ticket{p.submit("a2"), p.submit("c1")}
		wait, cancel := p.closing()
		cancel()
		for _, tk := range queued {
			tk.wantNotSent(t, ferry.ErrClosed)
		}
		for _, key := range []string{"a", "b"} {
			wantEnded(t, p.trip(key).ctx, context.Canceled)
		}
		p.wantStats(0, 0, 2)
		pass(time.Minute - 1)
		p.land("a")
		committed.wantAnswer(t)
		p.finish("b", func() ([]string, error) { return nil, errBoom })
		failed.wantUnknown(t, errBoom)
		assert.ErrorIs(t, wait(), context.Canceled)
		p.wantLog("a1", "b1")
	})
}

func TestGracefulClose_ACallStillOutAfterItsGrace(t *testing.T) {
	// Not parallel: it counts goroutines.
	synctest.Test(t, func(t *testing.T) {
		p := open(t, ferry.Config{CancelGrace: time.Millisecond, BatchTimeout: -1})
		p.submit("b1", "c1", "d1")
		p.land("b", "c", "d") // Some workers are parked.
		if got := goroutines(aWorker); got < 2 {
			t.Fatalf("workers: got %d, want some", got)
		}
		stuck, quick := p.submit("a1"), p.submit("b2")
		queued := p.submit("a2")
		wait, cancel := p.closing()
		cancel()
		p.land("b")
		quick.wantAnswer(t)
		pass(time.Millisecond - 1) // Too short a time for the parked workers to leave without Close.
		stuck.wantPending(t)
		pass(1)
		stuck.wantUnknown(t, ferry.ErrStillOut)
		queued.wantNotSent(t, ferry.ErrClosed)
		assert.ErrorIs(t, wait(), context.Canceled)
		synctest.Wait()
		if got := goroutines(aWorker); got != 1 {
			t.Errorf("goroutines: got %d, want only that of the call", got)
		}
		p.submit("x1").wantNotSent(t, ferry.ErrClosed)
		p.wantStats(0, 0, 1)
		// A second Close waits for the ferry too.
		again, cancelAgain := p.closing()
		defer cancelAgain()
		p.land("a")
		assert.NoError(t, again())
		synctest.Wait()
		assert.Equal(t, goroutines(aWorker), 0)
		p.wantLog("b1", "c1", "d1", "a1", "b2")
	})
}

func TestGracefulClose_AnUnlimitedGraceWaitsForTheCall(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{CancelGrace: -1})
		tk := p.submit("a1")
		wait, cancel := p.closing()
		cancel()
		pass(1000 * time.Hour)
		tk.wantPending(t)
		p.land("a")
		tk.wantAnswer(t)
		assert.ErrorIs(t, wait(), context.Canceled)
	})
}

func TestGracefulClose_TwiceAndAtOnce(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{CancelGrace: time.Second})
		tk := p.submit("a1")
		first, cancelFirst := p.closing()
		defer cancelFirst()
		second, cancelSecond := p.closing()
		third, cancelThird := p.closing()
		cancelSecond()
		cancelThird()
		wantEnded(t, p.trip("a").ctx, context.Canceled)
		pass(time.Second)
		for _, wait := range []func() error{second, third} {
			assert.ErrorIs(t, wait(), context.Canceled)
		}
		tk.wantUnknown(t, ferry.ErrStillOut)
		p.land("a")
		if err := first(); err != nil {
			t.Errorf("the Close that went on waiting: got %v, want nil", err)
		}
		for range 3 {
			assert.NoError(t, p.Close(context.Background()))
		}
	})
}

// If the ferry has drained Close returns nil, even if the context has ended too. This is tried many
// times, because a select would choose at random.
func TestGracefulClose_OfAnIdleFerryWithAnEndedContext(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		for range 50 {
			p := open(t, ferry.Config{})
			p.submit("a1")
			p.land("a")
			if err := p.Close(ended()); err != nil {
				t.Fatalf("got %v, want nil: there was nothing to give up", err)
			}
		}
	})
}

func TestGracefulClose_WithAnEndedContextGivesUpAtOnce(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{CancelGrace: time.Second, Overflow: ferry.Wait, MaxInFlight: 1, MaxQueuedPerKey: 1, Linger: time.Hour})
		flying := p.submit("a1")
		queued, waiting := p.submit("a2"), p.submit("a3")
		start := time.Now()
		assert.ErrorIs(t, p.Close(ended()), context.Canceled)
		if waited := time.Since(start); waited != time.Second {
			t.Errorf("waited %v, want the grace", waited)
		}
		synctest.Wait()
		flying.wantUnknown(t, ferry.ErrStillOut)
		queued.wantNotSent(t, ferry.ErrClosed)
		waiting.wantNotSent(t, ferry.ErrClosed)
		p.land("a")
		p.wantLog("a1")
	})
}

func TestGracefulClose_CallersMayLeaveDuringClose(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxInFlight: 1})
		flying, queued := p.submit("a1"), p.submit("b1")
		wait, cancel := p.closing()
		defer cancel()
		queued.cancel()
		queued.wantNotSent(t, context.Canceled)
		flying.cancel()
		flying.wantUnknown(t, context.Canceled)
		p.land("a")
		assert.NoError(t, wait())
	})
}

func TestGracefulClose_OfAFreshFerry(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{})
		assert.NoError(t, p.Close(context.Background()))
		assert.NoError(t, p.Flush(context.Background()))
	})
}

// Close returns when the goroutines of the ferry have, also one that tells an observer of a call that
// was given up.
func TestGracefulClose_WaitsForObservers(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		told := false
		p := open(t, ferry.Config{BatchTimeout: time.Second, CancelGrace: time.Second, Observer: ferry.Observer{Overdue: func(ferry.Batch) {
			time.Sleep(time.Hour)
			told = true
		}}})
		p.submit("a1")
		pass(2 * time.Second)
		p.land("a")
		if err := p.Close(context.Background()); err != nil || !told {
			t.Errorf("Close: got %v, with the observer done: %v", err, told)
		}
	})
}

// When Close has given up, the goroutine of each call ends with it, whatever other calls do.
func TestGracefulClose_AWorkerLeavesAfterItsCall(t *testing.T) {
	// Not parallel: it counts goroutines.
	synctest.Test(t, func(t *testing.T) {
		p := open(t, ferry.Config{CancelGrace: time.Millisecond, BatchTimeout: -1})
		p.submit("a1", "b1")
		_, cancel := p.closing()
		cancel()
		pass(time.Millisecond)
		p.land("a")
		if got := goroutines(aWorker); got != 1 {
			t.Errorf("goroutines: got %d, want that of the call that is out", got)
		}
		p.land("b")
	})
}

func TestGracefulClose_NothingOfSubmitAllIsTakenAfterClose(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{})
		assert.Must(t, p.Close(context.Background()))
		_, errs := p.SubmitAll(context.Background(), []string{"a1", "a2"})
		for _, err := range errs {
			if !errors.Is(err, ferry.ErrClosed) || !ferry.NotSent(err) {
				t.Errorf("got %v, want ErrClosed", err)
			}
		}
	})
}
