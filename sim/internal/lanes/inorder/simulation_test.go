// Package inorder_test simulates lanes whose callers submit several inputs at once. Such a caller gets its answers
// together, so the laws are checked at the end of a history, and not after each step as in package lanes.
package inorder_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m, 10_000) }

func TestNoOvertaking_OfAFailedInput(t *testing.T) {
	t.Parallel()
	made, seen := 0, explore.Coverage{}

	rapid.Check(t, func(t *rapid.T) {
		config := drawConfig(t)
		rapid.SyncTest(t, func(t *rapid.T) {
			for range harness.PerScenario {
				w := newWorld(config, drawReaders(t))
				w.play(t)
				if violation := w.check(seen); violation != nil {
					t.Fatal(violation)
				}
				made++
			}
		})
	})

	harness.Enough(t, made, harness.Histories)
	t.Log(seen)

	want := []string{afterSplit}
	for _, err := range causes {
		want = append(want, err.Error())
	}
	if unseen := seen.Unseen(want); len(unseen) > 0 && made >= 10_000 {
		t.Errorf("never seen: %q", unseen)
	}
}

// drawConfig draws small limits. No duration is a multiple of another.
func drawConfig(t *rapid.T) ferry.Config {
	small := rapid.SampledFrom([]int{0, 2, 3, 1, 5})
	overflows := []ferry.Overflow{ferry.Wait, ferry.Reject, ferry.WaitUpTo(13_101 * time.Microsecond)}

	return ferry.Config{
		MaxBatch:        small.Draw(t, "MaxBatch"),
		MaxQueued:       small.Draw(t, "MaxQueued"),
		MaxQueuedPerKey: small.Draw(t, "MaxQueuedPerKey"),
		MaxQueuedWeight: small.Draw(t, "MaxQueuedWeight"),
		MaxInFlight:     small.Draw(t, "MaxInFlight"),
		Overflow:        rapid.SampledFrom(overflows).Draw(t, "Overflow"),
		Linger:          rapid.SampledFrom([]time.Duration{0, 7_011 * time.Microsecond}).Draw(t, "Linger"),
		BatchTimeout:    11_977 * time.Microsecond,
		CancelGrace:     5_331 * time.Microsecond,
	}
}

// drawReaders draws up to three readers, of which the third uses SubmitAll.
func drawReaders(t *rapid.T) (readers []*reader) {
	for n := range rapid.IntRange(1, 3).Draw(t, "readers") {
		r := &reader{inOrder: n < 2}
		for i := range rapid.IntRange(3, 7).Draw(t, "inputs") {
			key := rapid.SampledFrom([]string{"k", "k", "l"}).Draw(t, "key")
			weight := rapid.SampledFrom([]int{0, 0, 0, 1, 1, 2}).Draw(t, "weight")
			r.inputs = append(r.inputs, &input{name: fmt.Sprintf("%d%c/%s", i, 'p'+n, key), key: key, weight: weight})
		}
		readers = append(readers, r)
	}
	return readers
}

// step is something that can happen next.
type step struct {
	name string
	take func()
}

// GoString is what rapid prints for a draw.
func (s step) GoString() string { return s.name }

// play makes one history.
func (w *world) play(t *rapid.T) {
	defer w.finish() // Also when rapid abandons the history.

	for range 30 {
		rapid.SampledFrom(w.steps(t)).Draw(t, "step").take()
	}
}

func (w *world) steps(t *rapid.T) (steps []step) {
	for _, g := range w.waiting() {
		steps = append(steps, step{g.name, func() {
			next := succeeds
			if g.isCall {
				next = rapid.SampledFrom([]outcome{succeeds, splits, succeeds, fails, failsFirst, commits, panics}).Draw(t, "outcome")
			}
			w.open(g, next)
		}})
	}

	return append(steps,
		step{"time passes", func() { time.Sleep(10 * time.Millisecond) }},
		step{"an interruption", func() { rapid.SampledFrom(w.interruptions()).Draw(t, "interruption").take() }},
	)
}

func (w *world) interruptions() []step {
	ended, cancel := context.WithCancel(context.Background())
	cancel()

	flush := step{"Flush", func() { w.start(func() { w.ferry.Flush(context.Background()) }) }}
	return []step{
		flush, flush, flush, flush, // The others end most of a history, so they are rarer.
		{"the first reader leaves", w.readers[0].cancel},
		{"Close", func() { w.start(func() { w.ferry.Close(context.Background()) }) }},
		{"Close gives up", func() { w.start(func() { w.ferry.Close(ended) }) }},
	}
}
