package ferry_test

import (
	"context"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/arrange"
)

var errTooMuch = failure.New("too much")

// divisible is the error of a call that wrote nothing and may succeed with fewer inputs.
type divisible struct{ culprit int }

func (*divisible) Error() string    { return errTooMuch.Error() }
func (*divisible) Unwrap() error    { return errTooMuch }
func (*divisible) NotWritten() bool { return true }
func (*divisible) Divisible() bool  { return true }
func (d *divisible) Culprit() int   { return d.culprit }

// An input that cannot be stored fails alone and costs only a few calls. The log is as if the
// inputs had been sent one by one. For some inputs the error tells that they are at fault, for
// others not, and a full log takes no more.
func TestPoisonIsolation_ABadInputFailsAlone(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		inputs := rapid.SliceOfN(rapid.SampledFrom([]string{"good", "good", "good", "bad", "worse"}), 1, 40).Draw(t, "inputs")
		room := rapid.IntRange(0, 40).Draw(t, "room")
		rapid.SyncTest(t, func(t *rapid.T) {
			var log []int
			calls := 0
			f := ferry.PerKey(ferry.Config{Linger: arrange.Linger, Values: ferry.NoValues}, func(int) int { return 1 }, func(_ context.Context, _ int, places []int) ([]int, error) {
				calls++
				bad := slices.IndexFunc(places, func(i int) bool { return inputs[i] == "bad" })
				worse := slices.ContainsFunc(places, func(i int) bool { return inputs[i] == "worse" })
				if bad >= 0 || worse || len(log)+len(places) > room {
					return nil, &divisible{bad}
				}
				log = append(log, places...)
				return places, nil
			})
			outs, errs := f.SubmitAll(context.Background(), upTo(len(inputs)))
			assert.Must(t, f.Close(context.Background()))
			var want []int
			bad := 0
			for i, kind := range inputs {
				switch {
				case kind == "good" && len(want) < room:
					want = append(want, i)
					if errs[i] != nil || outs[i] != i {
						t.Fatalf("%d: got %d, %v, want it stored", i, outs[i], errs[i])
					}
				default:
					bad++
					if !errors.Is(errs[i], errTooMuch) || !failure.IsNotWritten(errs[i]) || !failure.IsPermanent(errs[i]) || ferry.NotSent(errs[i]) {
						t.Fatalf("%d: got %v, want it refused for good", i, errs[i])
					}
				}
			}
			if !slices.Equal(log, want) {
				t.Fatalf("got log %v, want %v", log, want)
			}
			n := len(inputs)
			if most := min(2*n-1, 1+2*bad*(bits.Len(uint(n))+1)); calls > most {
				t.Fatalf("got %d calls for %d inputs, %d of them bad, want at most %d", calls, n, bad, most)
			}
		})
	})
}

// Observers see each part as a batch of its own. Batch.Split tells them that the callers have
// no answers yet.
func TestPoisonIsolation_SplitIsSeenByObservers(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var seen []string
		p := open(t, ferry.Config{MaxInFlight: 1, Observer: ferry.Observer{BatchEnded: func(_ context.Context, b ferry.Batch, err error) {
			seen = append(seen, fmt.Sprint(b.Size, " ", b.Split, " ", err))
		}}})
		all := []*ticket{p.submit("a0"), p.submit("a1"), p.submit("a2"), p.submit("a3")}
		p.land("a")
		p.finish("a", func() ([]string, error) { return nil, &divisible{1} })
		p.wantStats(0, 2, 1)
		all[1].wantPending(t)
		p.land("a") // The part before the input at fault.
		all[1].wantAnswer(t)
		p.finish("a", func() ([]string, error) { return nil, &divisible{0} })
		all[2].wantError(t, errTooMuch, true)
		p.land("a")
		want := []string{"1 false <nil>", "3 true too much", "1 false <nil>", "1 false too much", "1 false <nil>"}
		assert.EqualSlices(t, seen, want)
	})
}

// A flush that waits for a batch waits for all of its parts.
func TestPoisonIsolation_AFlushWaitsForAllParts(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{})
		p.submit("a0", "a1", "a2", "a3", "a4")
		p.land("a")
		fl := flushing(p.Flush)
		p.finish("a", func() ([]string, error) { return nil, &divisible{-1} })
		p.land("a")
		fl.want(t, false, nil)
		p.land("a")
		fl.want(t, true, nil)
		p.wantLog("a0", "a1 a2 a3 a4", "a1 a2", "a3 a4")
	})
}

// When Close has given up no parts are sent any more.
func TestPoisonIsolation_AClosedFerrySendsNoParts(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{CancelGrace: time.Minute})
		p.submit("a0")
		one, two := p.submit("a1"), p.submit("a2")
		p.land("a")
		wait, cancel := p.closing()
		cancel()
		p.finish("a", func() ([]string, error) { return nil, &divisible{-1} })
		one.wantError(t, ferry.ErrClosed, true)
		two.wantError(t, ferry.ErrClosed, true)
		assert.ErrorIs(t, wait(), context.Canceled)
	})
}

// The methods of an error may panic, as any function of the user.
type faulty struct{ error }

func (faulty) Divisible() bool { panic("asked") }

func TestAFaultyErrorFailsItsBatch(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{})
		p.submit("a0")
		one, two := p.submit("a1"), p.submit("a2")
		p.land("a")
		p.finish("a", func() ([]string, error) { return nil, faulty{errBoom} })
		synctest.Wait()
		for _, tk := range []*ticket{one, two} {
			if err := tk.err(); err == nil || !strings.Contains(err.Error(), "panic: asked") {
				t.Errorf("got %v, want the panic", err)
			}
		}
	})
}
