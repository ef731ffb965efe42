package ordertest

import (
	"context"
	"fmt"
	"slices"

	"github.com/goferry/goferry/backends"
)

// This file disturbs the requests of the caller. A nil world, which the rival has, disturbs nothing.

// fault is what becomes of a write.
type fault string

const (
	noFault    fault = "a write"
	loseReply  fault = "a write loses its reply"
	loseWrite  fault = "a write is lost"
	delayWrite fault = "a write is delayed"
	refuse     fault = "a write is refused"
	conflict   fault = "a write gets a conflict"
)

func storeError(class error) error { return &backends.Error{Class: class} }

// read precedes a request that changes nothing, and returns the error that it is to get.
func (w *world) read() error {
	if w == nil || !w.disturbing {
		return nil
	}
	w.letOthersAct()

	// A seeded history would otherwise spend most of its faults on reads.
	odds := 2
	if w.choices.areSeeded() {
		odds = 4
	}

	if w.profile.faults > 0 && w.choices.below(odds) == 1 {
		w.profile.faults--
		w.note("a read fails")
		return storeError(backends.ErrRefused)
	}
	w.note("a read")
	return nil
}

// write is a request that apply carries out.
func (w *world) write(apply func() error) error {
	if w == nil || !w.disturbing {
		return apply()
	}
	w.letOthersAct()

	f := w.chooseFault()
	w.writes++
	w.note(string(f))

	switch f {
	case noFault:
		return apply()
	case refuse:
		return storeError(backends.ErrRefused)
	case conflict:
		return storeError(backends.ErrConflict)
	case loseReply:
		_ = apply()
	case delayWrite:
		w.delayed = append(w.delayed, apply)
	}
	return storeError(backends.ErrUnknown)
}

func (w *world) chooseFault() fault {
	if w.writes == 0 && w.profile.firstFaults != nil {
		return oneOf(w.choices, w.profile.firstFaults)
	}
	if w.profile.faults == 0 {
		return noFault
	}

	f := oneOf(w.choices, []fault{noFault, loseReply, loseWrite, delayWrite, refuse, conflict})
	if f != noFault {
		w.profile.faults--
	}
	return f
}

// letOthersAct may let delayed writes land, a sweeper visit, and the rival submit.
func (w *world) letOthersAct() {
	w.landDelayed()

	if w.profile.sweeps && w.writes > 0 && w.choices.maybe() {
		w.profile.sweeps = false
		w.system.settle()
		w.note("a sweep")
	}

	if w.profile.secondReader && w.choices.below(4) == 0 {
		w.profile.secondReader = false
		w.importAsRival()
	}

	narrow := w.profile.firstFaults != nil
	if w.profile.rivalInputs == 0 || narrow && w.writes == 0 || w.choices.areSeeded() && w.choices.maybe() {
		return
	}

	choose := w.chooseRivalInputs
	if w.profile.reusesIDs {
		choose = w.chooseOtherOps
	}

	inputs := choose()
	if narrow {
		w.profile.rivalInputs = 0
	}
	if len(inputs) > 0 {
		w.submitAsRival(inputs)
		w.landDelayed()
	}
}

func (w *world) landDelayed() {
	w.delayed = slices.DeleteFunc(w.delayed, func(apply func() error) bool {
		arrives := w.choices.maybe()
		if arrives && apply() == nil {
			w.note("a delayed write lands")
		}
		return arrives
	})
}

func (w *world) chooseRivalInputs() (inputs []input) {
	var stop input
	for ; w.profile.rivalInputs > 0; w.profile.rivalInputs-- {
		options := []input{stop}
		for _, op := range w.history.rules.domain.rivalOps {
			options = append(options, input{id: fmt.Sprint("r", w.profile.rivalInputs), op: op})
		}
		for _, in := range w.batch {
			if w.profile.resent && in.kind == ordinary && !slices.Contains(inputs, in) {
				options = append(options, in)
			}
		}

		in := oneOf(w.choices, options)
		if in == stop {
			break
		}
		inputs = append(inputs, in)
	}
	return inputs
}

// chooseOtherOps returns the first inputs of the caller's batch, with any operations.
func (w *world) chooseOtherOps() (inputs []input) {
	for _, in := range w.batch[:min(len(w.batch), w.profile.rivalInputs)] {
		inputs = append(inputs, input{id: in.id, op: oneOf(w.choices, w.history.rules.domain.ops)})
	}
	w.profile.rivalInputs -= len(inputs)
	return inputs
}

// submitAsRival submits inputs one at a time, or as one batch.
func (w *world) submitAsRival(inputs []input) {
	size := 1
	if len(inputs) > 1 && w.choices.maybe() {
		size = len(inputs)
	}

	for batch := range slices.Chunk(inputs, size) {
		answers := must(w.system.rival(context.Background(), batch))
		for i, in := range batch {
			w.history.rival = append(w.history.rival, event{in, answers[i]})
		}
		w.note(fmt.Sprint("the rival submits ", batch, " and gets ", answers))
	}
}
