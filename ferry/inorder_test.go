package ferry_test

import (
	"context"
	"errors"
	"math"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/callctx"
)

var errOutage = errors.New("outage")

func failWith(err error) func() ([]string, error) {
	return func() ([]string, error) { return nil, err }
}

// submitInOrder starts a SubmitInOrder. The function that it returns checks that the call has returned these errors.
func (p *port) submitInOrder(ctx context.Context, inputs string) (wantErrors func(...error)) {
	done := make(chan []error, 1)
	go func() {
		_, errs := p.SubmitInOrder(ctx, strings.Fields(inputs))
		done <- errs
	}()
	synctest.Wait()

	return func(want ...error) {
		p.t.Helper()
		if len(done) == 0 {
			p.t.Fatalf("the call with %s has not returned", inputs)
		}
		wantEachError(p.t, <-done, want...)
	}
}

func wantEachError(t *testing.T, got []error, want ...error) {
	t.Helper()
	assert.Equal(t, len(got), len(want))

	for i, err := range got {
		if !errors.Is(err, want[i]) {
			t.Errorf("input %d: got %v, want %v", i, err, want[i])
		}

		mayResubmit := failure.IsNotWritten(err) && !failure.IsPermanent(err) && !failure.IsBadInput(err)
		if errors.Is(err, ferry.ErrSkipped) && !mayResubmit {
			t.Errorf("input %d: %v is not a transient refusal", i, err)
		}
	}
}

func TestNoOvertaking_AFailedBatchStopsOnlyItsKeyAndCall(t *testing.T) {
	t.Parallel()
	for name, cfg := range map[string]ferry.Config{
		"queued":               {MaxBatch: 1},
		"blocked on the key":   {MaxBatch: 1, MaxQueuedPerKey: 1, Overflow: ferry.Wait},
		"blocked on the queue": {MaxBatch: 1, MaxQueued: 1, MaxQueuedPerKey: 9, Overflow: ferry.WaitUpTo(time.Hour)},
	} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			p := open(t, cfg)
			wantErrors := p.submitInOrder(t.Context(), "a1 a2 b1 a3 a4 b2 a5")
			wantOthers := p.submitInOrder(t.Context(), "a6 a7")

			p.land("a")
			p.finish("a", failWith(errOutage))
			p.landAll()

			wantErrors(nil, errOutage, nil, ferry.ErrSkipped, ferry.ErrSkipped, nil, ferry.ErrSkipped)
			wantOthers(nil, nil)
			assert.Equal(t, len(p.log), 6)
		})
	}
}

func TestNoOvertaking_ABatchFailsBeforeTheNextInputArrives(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		slowKeyOf := func(input string) string {
			time.Sleep(time.Second)
			return keyOf(input)
		}
		f := openPerKey(t, ferry.Config{}, slowKeyOf, func(context.Context, string, []string) ([]string, error) {
			runtime.Goexit()
			return nil, nil
		})

		_, errs := f.SubmitInOrder(t.Context(), []string{"a1", "a2", "a3"})
		wantEachError(t, errs, ferry.ErrGoexit, ferry.ErrSkipped, ferry.ErrSkipped)
	})
}

func TestNoOvertaking_LaterPartsOfASplitBatchAreSkipped(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxBatch: 4})
		p.submit("a0")
		wantErrors := p.submitInOrder(t.Context(), "a1 a2 a3")
		other := p.submit("a4")
		p.land("a")

		p.finish("a", failWith(&divisible{culprit: 1}))
		p.land("a")
		p.finish("a", failWith(&divisible{}))
		p.land("a")

		p.wantLog("a0", "a1 a2 a3 a4", "a1", "a2", "a4")
		wantErrors(nil, errTooMuch, ferry.ErrSkipped)
		other.wantAnswer(t)
	})
}

func TestNoOvertaking_InputErrorsStopOnlyTheCallWhoseInputFailed(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxBatch: 2})
		p.submit("a0", "a1")
		wantErrors := p.submitInOrder(t.Context(), "a2 a3 a4 a5")
		p.land("a")

		firstFails := func() ([]string, error) { return make([]string, 2), ferry.InputErrors{errOutage, nil} }
		p.finish("a", firstFails)
		p.finish("a", firstFails)

		p.wantLog("a0", "a1 a2", "a3 a4")
		wantErrors(nil, errOutage, nil, ferry.ErrSkipped)
	})
}

func TestNoOvertaking_ARefusedInputStopsOnlyLaterOnes(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxQueuedWeight: 5})
		p.submit("b0")
		wantErrors := p.submitInOrder(t.Context(), "a1 a2*6 a3 b1*3 b2*3 b3 c1")
		p.landAll()

		wantErrors(nil, ferry.ErrWeight, ferry.ErrSkipped, nil, ferry.ErrOverloaded, ferry.ErrSkipped, nil)
	})
}

func TestNoOvertaking_InputsThatCannotBeDescribed(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		oddKeyOf := func(input any) any {
			switch input {
			case "unhashable":
				return []int{}
			case "nil":
				return nil
			case "NaN":
				return math.NaN()
			}
			return keyOf(input.(string))
		}
		call := func(_ context.Context, _ any, inputs []any) ([]any, error) { return inputs, nil }
		f := ferry.PerKeyWeighed(ferry.Config{Values: ferry.NoValues}, oddKeyOf, func(input any) int { return weigh(input.(string)) }, call)
		defer f.Close(t.Context())

		_, errs := f.SubmitInOrder(t.Context(), []any{"unhashable", "NaN", "nil"})
		wantEachError(t, errs, ferry.ErrKey, ferry.ErrKey, nil)

		_, errs = f.SubmitInOrder(t.Context(), []any{"a1*no weight", "a2", "b1"})
		assert.ErrorContains(t, errs[0], "panic")
		wantEachError(t, errs[1:], ferry.ErrSkipped, nil)

		_, errs = f.SubmitInOrder(t.Context(), []any{"", "a2", "b1"})
		assert.ErrorContains(t, errs[0], "panic")
		wantEachError(t, errs[1:], ferry.ErrSkipped, ferry.ErrSkipped)
	})
}

// The batch returns while the ferry is still finding out whether its input is committed.
func TestNoOvertaking_AnOverdueBatchStopsItsKeyUnlessItHasCommitted(t *testing.T) {
	t.Parallel()
	for name, committed := range map[string]bool{"committed": true, "unknown": false} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			p := open(t, ferry.Config{MaxBatch: 1, BatchTimeout: time.Second})
			wantErrors := p.submitInOrder(t.Context(), "a1 a2")

			progress, _ := callctx.CallProgressOf(p.trip("a").ctx)
			progress.Tell(func(input string) (string, bool) {
				time.Sleep(ms)
				return input, committed
			})
			pass(2 * time.Second)
			p.land("a")
			pass(ms)
			p.landAll()

			if committed {
				wantErrors(nil, nil)
			} else {
				wantErrors(ferry.ErrStillOut, ferry.ErrSkipped)
			}
		})
	}
}

func TestAProvisionalAnswerStopsNothing(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxBatch: 1, StallAfter: time.Minute})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		wantErrors := p.submitInOrder(ctx, "a1 a2")

		progress, _ := callctx.CallProgressOf(p.trip("a").ctx)
		progress.Tell(func(input string) (string, bool) { return input, true })
		pass(960 * ms)
		p.finish("a", failWith(errOutage))
		p.landAll()

		wantErrors(nil, nil)
	})
}

func TestTheFailedBatchOfACancelledCallSkipsNoOtherInput(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxBatch: 1})
		ctx, cancel := context.WithCancel(t.Context())
		wantErrors := p.submitInOrder(ctx, "a1 a2 a3")
		cancel()
		synctest.Wait()
		wantErrors(context.Canceled, context.Canceled, context.Canceled)

		wantOthers := p.submitInOrder(t.Context(), "a4 a5 a6")
		p.finish("a", failWith(errOutage))
		p.landAll()

		wantOthers(nil, nil, nil)
		p.wantLog("a1", "a4", "a5", "a6")
	})
}

func TestAFerryWithoutOrderRefusesSubmitInOrder(t *testing.T) {
	t.Parallel()
	unused := func(context.Context, []string) ([]struct{}, error) { panic("sent") }
	inputs := []string{"a1", "a2"}

	_, keyless := ferry.Keyless(ferry.Config{Values: ferry.NoValues}, unused).SubmitInOrder(t.Context(), inputs)
	_, lookup := ferry.Lookup(ferry.Config{Values: ferry.NoValues}, func(context.Context, []string) (map[string]int, error) { panic("sent") }).
		SubmitInOrder(t.Context(), inputs)
	_, ranked := ferry.PerKey(ferry.Config{Values: ferry.NoValues}, keyOf, func(context.Context, string, []string) ([]string, error) { panic("sent") }).
		WithRank(func(string) int64 { return 0 }).
		SubmitInOrder(t.Context(), inputs)

	for _, err := range []error{keyless[0], keyless[1], lookup[0], ranked[0]} {
		assert.ErrorContains(t, err, "SubmitInOrder needs a ferry that keeps each key's order")
		assert.Equal(t, ferry.NotSent(err) && failure.IsPermanent(err) && !failure.IsBadInput(err), true)
	}
}

func TestSubmitAllGoesOnAfterAFailedBatch(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxBatch: 1})
		go p.SubmitAll(t.Context(), []string{"a1", "a2"})
		synctest.Wait()

		p.finish("a", failWith(errOutage))
		p.landAll()
		p.wantLog("a1", "a2")
	})
}
