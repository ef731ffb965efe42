package inorder_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/base/callctx"
	"github.com/goferry/goferry/internal/store/lanedefaults"
)

var errStore = errors.New("the store has failed")

// divisible asks for a split into halves.
type divisible struct{ error }

func (divisible) NotWritten() bool { return true }
func (divisible) Divisible() bool  { return true }

// reader is one call of SubmitInOrder or SubmitAll.
type reader struct {
	inOrder bool
	inputs  []*input
	cancel  context.CancelFunc
}

// input also records what has happened to it.
type input struct {
	name   string
	key    string
	weight int

	lastCall int  // the number of the last call that has carried it, or 0
	written  bool // a call has succeeded for it
	answered bool
	out      string
	err      error
}

func (in *input) String() string { return in.name }

// gate is a goroutine that waits for the simulation: a reader before it queues an input, or a call of the batch function.
type gate struct {
	name   string
	isCall bool
	opened chan outcome
}

// outcome is what a call does next.
type outcome string

const (
	succeeds   outcome = "succeeds"
	fails      outcome = "fails"
	splits     outcome = "asks for a split"
	failsFirst outcome = "fails its first input"
	panics     outcome = "panics"
	commits    outcome = "commits and goes on"
)

// world is a ferry in which only one thing happens at a time. It must be used in a bubble.
type world struct {
	ferry   *ferry.Ferry[string, *input, string]
	readers []*reader

	mu      sync.Mutex // guards the fields below, and the records of the inputs
	gates   []*gate
	calls   int
	running int // readers, flushes and closes that have not returned
}

func newWorld(config ferry.Config, readers []*reader) *world {
	w := &world{readers: readers}

	keyOf := func(in *input) string {
		w.waitAt(&gate{name: in.name + " arrives"})
		return in.key
	}
	w.ferry = ferry.PerKeyWeighed(lanedefaults.ForAnyStore(config), keyOf, func(in *input) int { return in.weight }, w.call)

	for _, r := range readers {
		ctx, cancel := context.WithCancel(context.Background())
		r.cancel = cancel
		w.start(func() { w.read(ctx, r) })
	}
	return w
}

func (w *world) locked(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

func (w *world) start(job func()) {
	w.locked(func() { w.running++ })
	go func() {
		job()
		w.locked(func() { w.running-- })
	}()
}

func (w *world) waitAt(g *gate) outcome {
	g.opened = make(chan outcome)
	w.locked(func() { w.gates = append(w.gates, g) })
	return <-g.opened
}

// waiting lets the world come to rest, and returns its gates in an order that does not depend on the scheduler.
func (w *world) waiting() (gates []*gate) {
	synctest.Wait()
	w.locked(func() { gates = slices.Clone(w.gates) })
	slices.SortFunc(gates, func(a, b *gate) int { return cmp.Compare(a.name, b.name) })
	return gates
}

func (w *world) open(g *gate, next outcome) {
	w.locked(func() { w.gates = slices.DeleteFunc(w.gates, func(other *gate) bool { return other == g }) })
	g.opened <- next
}

func (w *world) read(ctx context.Context, r *reader) {
	submit := w.ferry.SubmitAll
	if r.inOrder {
		submit = w.ferry.SubmitInOrder
	}
	outs, errs := submit(ctx, r.inputs)

	w.locked(func() {
		for i, in := range r.inputs {
			in.answered = true
			in.out = outs[i]
			in.err = errs[i]
		}
	})
}

// call is the batch function. It ignores its deadline.
func (w *world) call(ctx context.Context, _ string, inputs []*input) (outs []string, err error) {
	w.locked(func() {
		w.calls++
		for _, in := range inputs {
			in.lastCall = w.calls
			outs = append(outs, in.name)
		}
	})

	switch w.waitAt(&gate{name: fmt.Sprint("the call ", inputs), isCall: true}) {
	case fails:
		return nil, errStore
	case splits:
		return nil, divisible{errStore}
	case panics:
		panic(errStore)
	case failsFirst:
		errs := make(ferry.InputErrors, len(inputs))
		errs[0] = errStore
		w.write(inputs[1:])
		return outs, errs
	case commits:
		progress, _ := callctx.CallProgressOf(ctx)
		progress.Tell(func(in *input) (string, bool) { return in.name, true })
		w.write(inputs)
		w.waitAt(&gate{name: fmt.Sprint("the view of ", inputs, " returns")})
	default:
		w.write(inputs)
	}
	return outs, nil
}

func (w *world) write(inputs []*input) {
	w.locked(func() {
		for _, in := range inputs {
			in.written = true
		}
	})
}

// finish lets everything succeed that is still to happen, and closes the ferry.
func (w *world) finish() {
	w.drain()
	w.start(func() { w.ferry.Close(context.Background()) })
	w.drain()

	time.Sleep(time.Second)
	synctest.Wait()
}

func (w *world) drain() {
	for gates := w.waiting(); len(gates) > 0; gates = w.waiting() {
		w.open(gates[0], succeeds)
	}
}
