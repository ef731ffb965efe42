package ordertest

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/store/lanedefaults"
	"github.com/goferry/goferry/internal/testenv/arrange"
)

// target is a way to use the library. prepare is called once for each search, and its result once for each history.
type target struct {
	name    string
	prepare func(r rules, retries int) func(w *world) system
}

// system is two processes of a pipeline, on a new key.
type system struct {
	caller batchFunc // Its requests pass through the world.
	rival  batchFunc

	settle        func() snapshot // It sweeps an outbox, and reads the key.
	rowsHaveOrder bool
	loadsState    bool // The key begins with the state of the history, and needs no opening input.
}

type batchFunc = func(ctx context.Context, inputs []input) ([]answer, error)

// world is one history. It decides what happens around each request of the caller.
type world struct {
	profile profile // The budgets in it shrink as they are spent.
	choices *choices
	system  system
	batch   []input

	disturbing bool
	writes     int            // The caller has sent so many.
	delayed    []func() error // Those that are still on their way.

	history history
	story   []string
}

// play returns false if the profile does not want the batch that was chosen.
func (w *world) play(open func(*world) system) bool {
	h := &w.history
	h.before.state = oneOf(w.choices, h.rules.domain.starts)
	first := input{id: "s", op: h.before.state, kind: opening}

	w.chooseBatch(first)
	if !w.wantsBatch() {
		return false
	}

	w.system = open(w)
	if !w.system.loadsState {
		answers := must(w.system.caller(context.Background(), []input{first})) // This also fills a cache.
		h.before.rows = []row{{first.id, answers[0].text}}
	}

	w.disturbing = true
	answers := w.submit(context.Background())
	w.landDelayed()
	w.disturbing = false

	for i, in := range w.batch {
		h.caller = append(h.caller, event{in, answers[i]})
	}
	h.after = w.system.settle()
	h.rowsHaveOrder = w.system.rowsHaveOrder
	h.mayOvertake = w.profile.lanes == submitAll
	return true
}

func (w *world) chooseBatch(duplicate input) {
	sizes := []int{2, 3}
	if w.choices.areSeeded() {
		sizes = append(sizes, 4)
	}

	for i := range oneOf(w.choices, sizes) {
		id := string(rune('a' + i))

		var options []input
		for _, op := range w.history.rules.domain.ops {
			options = append(options, input{id: id, op: op})
		}
		if w.profile.duplicate && (i == 0 || w.choices.areSeeded()) {
			options = append(options, duplicate)
		}
		if w.profile.badInput {
			options = append(options, input{id: id, kind: bad})
		}

		in := oneOf(w.choices, options)
		w.batch = append(w.batch, in)
		w.profile.badInput = w.profile.badInput && in.kind != bad
	}
}

// wantsBatch looks at which inputs would change the key if nothing went wrong.
func (w *world) wantsBatch() bool {
	state, changes := w.history.before.state, ""
	for _, in := range w.batch {
		accepted := false
		if in.kind == ordinary {
			state, _, accepted = w.history.rules.decide(state, in)
		}

		if accepted {
			changes += "+"
		} else {
			changes += "."
		}
	}

	if w.profile.onlyLeading && strings.Contains(changes, "+.") {
		return false
	}
	return w.profile.firstFaults == nil || strings.Contains(changes, ".+")
}

// laneCall is a method of a ferry.
type laneCall int

const (
	direct laneCall = iota // There is no ferry.
	submitAll
	submitInOrder
)

func (w *world) submit(ctx context.Context) []answer {
	switch {
	case w.profile.imports:
		return w.importBatch(ctx)
	case w.profile.lanes != direct:
		return w.submitToLanes(ctx, w.system.caller, w.batch)
	}

	answers, err := w.system.caller(ctx, w.batch)
	if err != nil {
		return slices.Repeat([]answer{{err: err}}, len(w.batch))
	}
	return answers
}

func (w *world) submitToLanes(ctx context.Context, process batchFunc, batch []input) []answer {
	config := ferry.Config{MaxBatch: 2 + w.choices.below(3), Linger: arrange.Linger}
	call := func(ctx context.Context, _ string, inputs []input) ([]answer, error) {
		return process(ctx, inputs)
	}
	lanes := ferry.PerKey(lanedefaults.ForAnyStore(config), func(input) string { return "k" }, call)
	defer lanes.Close(ctx)

	submit := lanes.SubmitInOrder
	if w.profile.lanes == submitAll {
		submit = lanes.SubmitAll
	}

	answers, errs := submit(ctx, batch)
	for i, err := range errs {
		answers[i].err = err
	}
	return answers
}

func (w *world) note(event string) { w.story = append(w.story, event) }

// tell returns the history in words.
func (w *world) tell() string {
	h := &w.history

	var answers []answer
	for _, e := range h.caller {
		answers = append(answers, e.answer)
	}
	return fmt.Sprintf("a %s (%s) in state %d gets %v; %s; the answers are %v, the state is %d, and the rows are %v",
		h.rules.domain.name, h.rules.style, h.before.state, w.batch, strings.Join(w.story, ", "), answers, h.after.state, h.after.rows)
}

// must is for requests that the world does not disturb.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
