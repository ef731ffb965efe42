package ferry_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
)

type tag struct{}

func tagged(name string) context.Context { return context.WithValue(context.Background(), tag{}, name) }

func TestBatchDeadline_TheCallHasTheValuesOfTheFirstCallerStillWaiting(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxInFlight: 1, Values: ferry.FirstCaller})
		p.submit("z0")
		p.submitWith(tagged("one"), "a1").cancel()
		two := p.submitWith(tagged("two"), "a2")
		p.submitWith(tagged("three"), "a3")
		p.land("z")
		two.cancel()
		ctx := p.trip("a").ctx
		assert.Equal(t, ctx.Value(tag{}), "two")
		var names []any
		derived, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		for _, caller := range ferry.Callers(derived) {
			names = append(names, caller.Value(tag{}))
		}
		assert.EqualSlices(t, names, []any{"two", "three"})
		p.land("a")
		if got := ferry.Callers(ctx); len(got) != 0 {
			t.Errorf("callers after their answers: got %d, want none", len(got))
		}
		assert.Equal(t, ctx.Value(tag{}), "two")
	})
}

func TestBatchDeadline_ValuesAreChosen(t *testing.T) {
	both := func(callers []context.Context) context.Context {
		name := ""
		for _, caller := range callers {
			name += caller.Value(tag{}).(string)
		}
		return tagged(name)
	}
	for name, tt := range map[string]struct {
		values func([]context.Context) context.Context
		want   any
	}{
		"first": {ferry.FirstCaller, "one"},
		"none":  {ferry.NoValues, nil},
		"all":   {both, "onetwo"},
	} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			p := open(t, ferry.Config{Linger: time.Second, Values: tt.values})
			p.submitWith(tagged("one"), "a1")
			p.submitWith(tagged("two"), "a2")
			pass(time.Second)
			assert.Equal(t, p.trip("a").ctx.Value(tag{}), tt.want)
			p.land("a")
		})
	}
}

// A fault of Config.Values fails the batch before anything is written, and no other.
func TestContainedPanics_ValuesThatCannotBeChosen(t *testing.T) {
	for name, values := range map[string]func([]context.Context) context.Context{
		"panic": func([]context.Context) context.Context { panic(errBoom) },
		"nil":   func([]context.Context) context.Context { return nil },
	} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			p := open(t, ferry.Config{Values: func(callers []context.Context) context.Context {
				if callers[0].Value(tag{}) == "bad" {
					return values(callers)
				}
				return callers[0]
			}})
			err := p.submitWith(tagged("bad"), "a1").err()
			if _, ok := errors.AsType[*failure.PanicError](err); !ok || !failure.IsNotWritten(err) {
				t.Errorf("got %v, want a panic with nothing written", err)
			}
			good := p.submit("a2")
			p.land("a")
			good.wantAnswer(t)
		})
	}
}

// A worker uses the batch again for a later call. A context that an earlier call has kept must not
// show the callers of the later one.
func TestAnEndedContextHasNoCallersOfLaterBatches(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxInFlight: 1})
		var kept []context.Context
		for range 20 { // Many times, because under the race detector a pool sometimes drops what it is given.
			p.submit("a")
			for _, ctx := range kept {
				if got := ferry.Callers(ctx); len(got) != 0 {
					t.Errorf("callers of an ended call: got %d, want none", len(got))
				}
			}
			kept = append(kept, p.trip("a").ctx)
			p.land("a")
		}
	})
}

func TestCallersElsewhereAreNone(t *testing.T) {
	t.Parallel()
	if got := ferry.Callers(t.Context()); got != nil {
		t.Errorf("got %v, want nil", got)
	}
}

func TestBatchDeadline_NoCallersCancelOrDeadlineReachesTheCall(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{BatchTimeout: time.Hour})
		start := time.Now()
		ctx, cancel := context.WithDeadline(t.Context(), start.Add(time.Second))
		defer cancel()
		p.submitWith(ctx, "a1")
		call := p.trip("a").ctx
		if got, ok := call.Deadline(); !ok || !got.Equal(start.Add(time.Hour)) {
			t.Errorf("deadline: got %v, %v, want BatchTimeout from the start", got, ok)
		}
		pass(time.Minute)
		select {
		case <-call.Done():
			t.Errorf("the call's context: got %v, want one that goes on", call.Err())
		default:
		}
		p.land("a")
	})
}

func TestBatchDeadline_TheDeadlineOfACallIsBatchTimeoutFromItsOwnStart(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		for _, ask := range []bool{false, true} { // Err has to be right even if nobody has called Done.
			p := open(t, ferry.Config{BatchTimeout: time.Minute, MaxInFlight: 1})
			p.submit("z0", "a1")
			pass(30 * time.Second)
			p.land("z")
			ctx := p.trip("a").ctx
			if ask {
				ctx.Done()
			}
			pass(time.Minute - 1)
			if err := ctx.Err(); err != nil {
				t.Errorf("before the deadline: got %v, want nil", err)
			}
			pass(1)
			wantEnded(t, ctx, context.DeadlineExceeded)
			p.land("a")
			wantEnded(t, ctx, context.DeadlineExceeded)
			assert.Must(t, p.Close(t.Context()))
		}
	})
}

// wantEnded checks everything that ctx, and a context derived from it, say about its end.
func wantEnded(t *testing.T, ctx context.Context, want error) {
	t.Helper()
	assert.ErrorIs(t, ctx.Err(), want)
	select {
	case <-ctx.Done():
	default:
		t.Error("Done: got an open channel, want a closed one")
	}
	assert.ErrorIs(t, context.Cause(ctx), want)
	derived, cancel := context.WithCancel(ctx)
	defer cancel()
	if got := derived.Err(); !errors.Is(got, want) {
		t.Errorf("Err of a derived context: got %v, want %v", got, want)
	}
	if got := ctx.Err(); !errors.Is(got, want) {
		t.Errorf("Err, asked again: got %v, want %v", got, want)
	}
}

func TestBatchDeadline_TheContextOfACallThatReturnedIsCancelled(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		for _, timeout := range []time.Duration{-1, time.Second} {
			for _, ask := range []bool{false, true} {
				p := open(t, ferry.Config{BatchTimeout: timeout})
				p.submit("a1")
				ctx := p.trip("a").ctx
				if ask {
					ctx.Done()
				}
				p.land("a")
				pass(time.Hour) // The context was cancelled first, so the deadline that passes later changes nothing.
				wantEnded(t, ctx, context.Canceled)
				assert.Must(t, p.Close(t.Context()))
			}
		}
	})
}

// A call notices its deadline by Done, and returns before anybody has asked for Err.
func TestBatchDeadline_ADeadlineStaysTheReason(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{BatchTimeout: time.Second})
		p.submit("a1")
		ctx := p.trip("a").ctx
		ctx.Done()
		pass(time.Second)
		p.land("a")
		wantEnded(t, ctx, context.DeadlineExceeded)
	})
}

func TestBatchDeadline_WithoutBatchTimeoutACallHasNoDeadline(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{BatchTimeout: -1})
		tk := p.submit("a1")
		ctx := p.trip("a").ctx
		if deadline, ok := ctx.Deadline(); ok {
			t.Errorf("deadline: got %v, want none", deadline)
		}
		for range 2 { // Err has to be right whether or not somebody has called Done.
			pass(1e6 * time.Hour)
			assert.NoError(t, ctx.Err())
			ctx.Done()
		}
		tk.wantPending(t)
		p.land("a")
		tk.wantAnswer(t)
	})
}

func TestBatchDeadline_DerivedContexts(t *testing.T) {
	// Not parallel: it counts goroutines.
	synctest.Test(t, func(t *testing.T) {
		p := open(t, ferry.Config{BatchTimeout: time.Minute})
		p.submit("a1")
		call := p.trip("a").ctx
		var ctxs []context.Context
		for range 10 {
			ctx, cancel := context.WithCancel(call)
			defer cancel()
			timed, cancel := context.WithTimeout(ctx, time.Hour)
			defer cancel()
			short, cancel := context.WithTimeout(call, time.Second)
			defer cancel()
			caused, cancelCause := context.WithCancelCause(context.WithValue(call, tag{}, 1))
			defer cancelCause(nil)
			ctxs = append(ctxs, ctx, timed, caused)
			go func() { <-short.Done() }()
		}
		ran := 0
		stop := context.AfterFunc(call, func() { ran++ })
		kept := context.AfterFunc(call, func() { ran += 10 })
		if !stop() {
			t.Error("AfterFunc: could not be stopped")
		}
		pass(time.Second)
		assert.Equal(t, goroutines(aContextWatcher), 0)
		p.land("a")
		for _, ctx := range ctxs {
			if !errors.Is(ctx.Err(), context.Canceled) || !errors.Is(context.Cause(ctx), context.Canceled) {
				t.Errorf("derived context: got %v, %v, want it cancelled", ctx.Err(), context.Cause(ctx))
			}
		}
		if ran != 10 || kept() {
			t.Errorf("AfterFunc: got %d, want 10, run once", ran)
		}
	})
}

func TestBatchDeadline_ACallThatReturnsWithinItsGraceDeliversItsOwnAnswer(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{BatchTimeout: time.Minute, CancelGrace: time.Second})
		tk := p.submit("a1")
		pass(time.Minute + time.Second - 1)
		tk.wantPending(t)
		p.land("a")
		tk.wantAnswer(t)
	})
}

func TestBatchDeadline_ACallStillOutAfterItsGrace(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{BatchTimeout: time.Minute, CancelGrace: time.Second, MaxInFlight: 2})
		first := p.submit("a1")
		pass(time.Second)
		p.submit("b1")
		next, other := p.submit("a2"), p.submit("c1")
		pass(time.Minute)
		first.wantUnknown(t, ferry.ErrStillOut)
		// The lane and the slot stay taken.
		pass(500 * time.Millisecond)
		next.wantPending(t)
		p.wantOut("a1", "b1")
		p.wantStats(0, 2, 2)
		p.land("b")
		p.wantOut("a1", "c1")
		p.land("c")
		other.wantAnswer(t)
		pass(time.Hour)
		p.wantOut("a1")
		// Its late answer is given to nobody, and the lane goes on.
		p.land("a")
		p.wantOut("a2")
		p.land("a")
		next.wantAnswer(t)
		if first.err() == nil || first.out() != "" {
			t.Errorf("a1: got %q, %v, want what it was told first", first.out(), first.err())
		}
	})
}

// One timer serves the calls of all lanes. Each call is given up at its own time, even if one
// before it has returned.
func TestBatchDeadline_EachCallIsGivenUpAtItsOwnTime(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{BatchTimeout: time.Second, CancelGrace: time.Second})
		var tickets []*ticket
		for _, input := range []string{"a1", "b1", "c1", "d1"} {
			tickets = append(tickets, p.submit(input))
			pass(100 * time.Millisecond)
		}
		p.land("a", "c")
		pass(1700*time.Millisecond - 1)
		tickets[1].wantPending(t)
		pass(1)
		tickets[1].wantUnknown(t, ferry.ErrStillOut)
		pass(200*time.Millisecond - 1)
		tickets[3].wantPending(t)
		pass(1)
		tickets[3].wantUnknown(t, ferry.ErrStillOut)
		p.land("b", "d")
	})
}

func TestBatchDeadline_AnUnlimitedGraceNeverGivesUp(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{BatchTimeout: time.Second, CancelGrace: -1})
		tk := p.submit("a1")
		pass(1e6 * time.Hour)
		tk.wantPending(t)
		p.land("a")
		tk.wantAnswer(t)
	})
}

// Many write the largest duration when they mean no limit.
func TestBatchDeadline_TheLargestTimeouts(t *testing.T) {
	const forever = time.Duration(1<<63 - 1)
	for name, cfg := range map[string]ferry.Config{
		"BatchTimeout": {BatchTimeout: forever},
		"CancelGrace":  {CancelGrace: forever},
		"both":         {BatchTimeout: forever, CancelGrace: forever},
		"Overflow":     {Overflow: ferry.WaitUpTo(forever), MaxQueued: 1},
	} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			cfg.MaxInFlight = 1
			p := open(t, cfg)
			pass(time.Second) // Sums of times must not overflow either.
			tickets := []*ticket{p.submit("a1"), p.submit("b1")}
			if cfg.Overflow != ferry.Reject {
				tickets = append(tickets, p.submit("c1"))
			}
			pass(20 * time.Second)
			for _, tk := range tickets {
				tk.wantPending(t)
				if err := p.trip(tk.input[:1]).ctx.Err(); err != nil {
					t.Errorf("%s: the call's context: got %v, want nil", tk.input, err)
				}
				p.land(tk.input[:1])
				tk.wantAnswer(t)
			}
		})
	}
}

func TestBatchDeadline_TheLargestLingerIsEndedByAFlush(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{Linger: 1<<63 - 1})
		p.submit("a1")
		pass(time.Hour)
		p.wantOut()
		go func() { _ = p.Flush(context.Background()) }()
		synctest.Wait()
		p.wantOut("a1")
		p.land("a")
	})
}
