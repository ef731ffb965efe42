package ferry_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

// This also checks law BatchFormation.
func TestPerKeyOrder_ArrivalsDuringABatchFormTheNext(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{})
		first := p.submit("a1")
		p.wantOut("a1")
		last := p.submit("a2", "a3", "a4")
		p.wantOut("a1")
		p.land("a")
		first.wantAnswer(t)
		p.wantOut("a2 a3 a4")
		p.land("a")
		last.wantAnswer(t)
	})
}

func TestPerKeyOrder_AFailedBatchDoesNotStopTheLane(t *testing.T) {
	boom := errors.New("boom")
	fail := func() ([]string, error) { return nil, boom }
	for name, answer := range map[string]func() ([]string, error){
		"error":        fail,
		"panic":        func() ([]string, error) { panic(boom) },
		"wrong number": func() ([]string, error) { return nil, nil },
	} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			p := open(t, ferry.Config{MaxBatch: 2})
			first := p.submit("a1")
			p.submit("a2", "a3", "a4")
			p.finish("a", answer)
			if first.err() == nil {
				t.Fatal("a1: got no error")
			}
			p.wantOut("a2 a3")
			p.finish("a", answer)
			p.wantOut("a4")
			p.land("a")
			p.wantLog("a1", "a2 a3", "a4")
		})
	}
}

func TestPerKeyOrder_ALaneRemadeIsTheSameLane(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{})
		for i := range 5 {
			p.submit(fmt.Sprint("a", i))
			p.wantOut(fmt.Sprint("a", i))
			p.land("a")
			p.wantRest()
		}
	})
}

// Here the lane is forgotten and made again all the time, while callers come and leave.
func TestPerKeyOrder_OneBatchOfAKeyWhileLanesAreRemadeAndCallersLeave(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	out, calls := map[int]int{}, 0
	f := ferry.PerKey(ferry.Config{MaxBatch: 3, Values: ferry.NoValues}, func(input int) int { return input % 3 }, func(_ context.Context, key int, inputs []int) ([]int, error) {
		mu.Lock()
		out[key]++
		calls++
		if out[key] != 1 {
			t.Errorf("calls of key %d out: got %d, want 1", key, out[key])
		}
		mu.Unlock()
		time.Sleep(time.Duration(len(inputs)) * time.Microsecond) // So that other goroutines run. No time is checked.
		mu.Lock()
		out[key]--
		mu.Unlock()
		return inputs, nil
	})
	var wg sync.WaitGroup
	for g := range 16 {
		wg.Go(func() {
			for i := range 100 {
				ctx, cancel := context.WithCancel(t.Context())
				if i%3 == 0 {
					go cancel()
				}
				_, _ = f.Submit(ctx, g+i)
				cancel()
			}
		})
	}
	wg.Wait()
	assert.Must(t, f.Close(t.Context()))
	if calls == 0 {
		t.Fatal("nothing was called")
	}
}

func TestPerKeyOrder_UnderConcurrency(t *testing.T) {
	t.Parallel()
	// Each caller submits one input after the other, so the call must see the inputs of a key and a
	// caller in that order.
	const callers, each = 8, 200
	seen := map[string][]string{}
	var mu sync.Mutex
	f := ferry.PerKey(ferry.Config{MaxBatch: 5, MaxQueued: 6, Overflow: ferry.Wait, Values: ferry.NoValues}, keyOf, func(_ context.Context, key string, inputs []string) ([]string, error) {
		mu.Lock()
		defer mu.Unlock()
		seen[key] = append(seen[key], inputs...)
		if len(seen[key])%7 == 0 {
			return nil, errors.New("now and then a batch fails")
		}
		return inputs, nil
	})
	var wg sync.WaitGroup
	for g := range callers {
		wg.Go(func() {
			var all []string
			for i := range each {
				all = append(all, fmt.Sprintf("%c-%d-%03d", "ab"[i%2], g, i))
			}
			f.SubmitAll(t.Context(), all[:each/2])
			for _, input := range all[each/2:] {
				_, _ = f.Submit(t.Context(), input)
			}
		})
	}
	wg.Wait()
	assert.Must(t, f.Close(t.Context()))
	for key, inputs := range seen {
		if len(inputs) != callers*each/2 {
			t.Errorf("key %s: got %d inputs, want %d", key, len(inputs), callers*each/2)
		}
		for g := range callers {
			mine := slices.DeleteFunc(slices.Clone(inputs), func(input string) bool { return !strings.HasPrefix(input, fmt.Sprintf("%s-%d-", key, g)) })
			if !slices.IsSorted(mine) {
				t.Errorf("key %s, caller %d: got %q, want ascending", key, g, mine)
			}
		}
	}
}

func TestFairDispatch_NeverMoreThanMaxInFlightAndReadyLanesInTheirOrder(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxInFlight: 2})
		p.submit("a1", "b1", "c1", "d1", "e1")
		p.wantOut("a1", "b1")
		p.wantStats(0, 3, 2)
		p.land("b")
		p.wantOut("a1", "c1")
		p.land("c")
		p.wantOut("a1", "d1")
		p.land("a")
		p.wantOut("d1", "e1")
		p.landAll()
	})
}

func TestFairDispatch_AllSlotsAreUsed(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxInFlight: 4})
		p.submit("a1")
		p.land("a") // One worker is parked when more are needed.
		p.submit("a2", "b1", "c1", "d1")
		p.wantOut("a2", "b1", "c1", "d1")
		p.landAll()
		// All at once, from one goroutine that does not block in between.
		done := make(chan struct{})
		go func() {
			defer close(done)
			p.SubmitAll(t.Context(), []string{"a", "b", "c", "d", "e", "f"})
		}()
		synctest.Wait()
		p.wantOut("a", "b", "c", "d")
		p.landAll()
		<-done
	})
}

func TestFairDispatch_ABatchIsClosedWhenItsSlotIsGranted(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxInFlight: 1})
		p.submit("a1", "b1", "c1", "b2", "b3")
		p.wantOut("a1")
		p.land("a")
		p.wantOut("b1 b2 b3")
		p.submit("c2")
		p.land("b")
		p.wantOut("c1 c2")
		p.land("c")
	})
}

func TestFairDispatch_TheSlotGoesBackAfterEveryBatch(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxInFlight: 1, MaxBatch: 1})
		p.submit(many("h", 5)...) // A hot key always has more to send, but does not get more turns.
		p.submit("c1", "c2", "d1")
		for _, want := range []string{"h1", "c1", "d1", "c2", "h2", "h3", "h4", "h5"} {
			p.wantOut(want)
			p.landAllOnce()
		}
		p.wantOut()
	})
}

// Beside keys with much to send, a key with one input does not wait for all of them.
func TestFairDispatch_ASingleInputPassesEverySecondTurn(t *testing.T) {
	tests := []struct {
		name  string
		slots int
		in    []string // The first of them are sent at once, the others wait.
		want  string   // the keys, in the order of their calls
	}{
		{"every second turn", 1, []string{"z0", "a1", "a2", "b1", "b2", "c1", "c2", "d1", "e1"}, "zadbec"},
		{"not when as few wait as there are slots", 2, []string{"y0", "z0", "a1", "a2", "b1", "b2", "c1"}, "yzabc"},
		{"only after half as many turns as there are slots", 2, []string{"y0", "z0", "a1", "a2", "b1", "b2", "c1", "c2", "d1", "d2", "e1"}, "yzaebcd"},
		{"not with a second input", 1, []string{"z0", "a1", "a2", "b1", "b2", "c1", "c2", "d1", "d2"}, "zabcd"},
	}
	for _, tt := range tests {
		assert.RunInBubble(t, tt.name, func(t *testing.T) {
			p := open(t, ferry.Config{MaxInFlight: tt.slots})
			p.submit(tt.in...)
			p.landAll()
			var keys string
			for _, batch := range p.log {
				keys += batch[:1]
			}
			assert.Equal(t, keys, tt.want)
		})
	}
}

// The key of a paused call, and that of a batch sent again in parts, have had their turn.
func TestFairDispatch_PausedCallsAndPartsPassNobody(t *testing.T) {
	assert.RunInBubble(t, "a call after a pause", func(t *testing.T) {
		p := open(t, ferry.Config{MaxInFlight: 1})
		p.submit("a1")
		ctx := p.trip("a").ctx
		slot := ctx.Value(schedule.SlotKey{}).(schedule.Slot)
		assert.Must(t, slot.Yield())
		p.submit("z0", "b1", "b2", "c1", "c2", "a2")
		go slot.Take(ctx)
		synctest.Wait()
		p.land("z", "b")
		p.wantOut("a1", "c1 c2")
		p.landAll()
	})
	assert.RunInBubble(t, "a part", func(t *testing.T) {
		p := open(t, ferry.Config{MaxInFlight: 1})
		p.submit("z0", "a1", "a2")
		p.land("z")
		p.submit("b1")
		p.finish("a", func() ([]string, error) { return nil, &divisible{-1} })
		p.land("b")
		p.submit("b2", "b3", "c1", "c2")
		p.land("a")
		p.landAll()
		p.wantLog("z0", "a1 a2", "b1", "a1", "b2 b3", "c1 c2", "a2")
	})
}

// landAllOnce lets each call that is out succeed, once.
func (p *port) landAllOnce() {
	p.t.Helper()
	p.land(p.keysOut()...)
}

func TestBatchFormation_ManyKeysAreIndependent(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{})
		slow, quick := p.submit("a1"), p.submit("b1")
		p.wantOut("a1", "b1")
		p.land("b")
		quick.wantAnswer(t)
		slow.wantPending(t)
		p.submit("b2")
		p.wantOut("a1", "b2")
		p.land("b", "a")
		slow.wantAnswer(t)
	})
}

// Law ExactLimits: no batch has more inputs than MaxBatch, or weighs more than MaxWeight.
func TestMaxBatchByCountAndByWeight(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxBatch: 3, MaxWeight: 10})
		p.submit("a0", "a1*4", "a2*4", "a3*2", "a4*10", "a5*1", "a6*9", "a7*0", "a8*0", "a9*0")
		for range 10 {
			p.landAllOnce()
		}
		p.wantLog("a0", "a1*4 a2*4 a3*2", "a4*10", "a5*1 a6*9 a7*0", "a8*0 a9*0")
	})
}

func TestSubmitAll(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxQueued: 3, MaxQueuedPerKey: 2, MaxWeight: 5, MaxInFlight: 1})
		block := p.submit("z1")
		var outs []string
		var errs []error
		go func() {
			outs, errs = p.SubmitAll(t.Context(), []string{"a1", "b1", "a2", "a3", "b2*6", "c1", "b3"})
		}()
		synctest.Wait()
		p.land("z")
		block.wantAnswer(t)
		p.wantOut("a1 a2")
		p.land("a")
		p.wantOut("b1")
		boom := errors.New("boom")
		p.finish("b", func() ([]string, error) { return nil, boom })
		assert.EqualSlices(t, outs, []string{"a1", "", "a2", "", "", "", ""})
		if errs[0] != nil || errs[2] != nil {
			t.Errorf("errors of a: got %v, %v, want nil", errs[0], errs[2])
		}
		wantError(t, "b1", errs[1], boom, true)
		wantBound(t, errs[3], ferry.MaxQueuedPerKey)
		wantError(t, "b2*6", errs[4], ferry.ErrWeight, false)
		wantBound(t, errs[5], ferry.MaxQueued)
		wantBound(t, errs[6], ferry.MaxQueued)
	})
}

func TestSubmitAllOfNothing(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{})
		if outs, errs := p.SubmitAll(t.Context(), nil); len(outs)+len(errs) != 0 {
			t.Errorf("got %v, %v, want nothing", outs, errs)
		}
	})
}

func TestSubmitAllSharesABatch(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{Linger: time.Second})
		done := make(chan []string)
		go func() {
			outs, _ := p.SubmitAll(t.Context(), []string{"a1", "b1", "a2", "a3"})
			done <- outs
		}()
		time.Sleep(time.Second)
		synctest.Wait()
		p.wantOut("a1 a2 a3", "b1")
		p.land("b", "a") // The call of the second lane returns first.
		assert.EqualSlices(t, <-done, []string{"a1", "b1", "a2", "a3"})
	})
}

func TestSubmitAllWithAnEndedContext(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{})
		_, errs := p.SubmitAll(ended(), []string{"a1", "b1"})
		for _, err := range errs {
			wantError(t, "ended", err, context.Canceled, false)
		}
		p.wantLog()
	})
}

func TestSubmitAllLeavesAll(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxBatch: 1, MaxQueuedPerKey: 2, Overflow: ferry.Wait})
		ctx, cancel := context.WithCancel(t.Context())
		var errs []error
		go func() { _, errs = p.SubmitAll(ctx, many("a", 6)) }()
		synctest.Wait()
		p.wantStats(3, 2, 1)
		cancel()
		synctest.Wait()
		for i, err := range errs {
			wantError(t, fmt.Sprint("a", i+1), err, context.Canceled, i == 0)
		}
		p.wantStats(0, 0, 1)
		p.land("a")
		p.wantLog("a1")
	})
}

// asked is a context that tells when it is asked for its error after it has ended.
type asked struct {
	context.Context
	tell func()
}

func (a asked) Err() error {
	err := a.Context.Err()
	if err != nil {
		a.tell()
	}
	return err
}

// A slot may become free while the inputs of one SubmitAll are taken back. What is sent then is
// what came first.
func TestCancellation_SubmitAllLeavesFromTheLastToTheFirst(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxInFlight: 1})
		p.submit("z0")
		ctx, cancel := context.WithCancel(t.Context())
		left := 0
		done := make(chan []error)
		go func() {
			_, errs := p.SubmitAll(asked{ctx, func() {
				if left++; left == 2 { // One has been taken back.
					p.land("z")
				}
			}}, []string{"a1", "a2"})
			done <- errs
		}()
		synctest.Wait()
		cancel()
		errs := <-done
		wantError(t, "a1", errs[0], context.Canceled, true)
		wantError(t, "a2", errs[1], context.Canceled, false)
		p.landAll()
		p.wantLog("z0", "a1")
	})
}
