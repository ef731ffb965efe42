package ordertest

import (
	"slices"

	"github.com/goferry/goferry/failure"
)

// verdict says how well a serial execution can explain a history.
type verdict int

const (
	serial     verdict = iota // One in the caller's order has these answers, this state and these rows.
	misspoken                 // One has this state and these rows, but an answer comes from another place in the order.
	reordered                 // Only one that puts the caller's inputs into another order has them all.
	impossible                // None has them, so an answer is false.
	verdicts
)

func (v verdict) String() string {
	return [verdicts]string{"serial", "misspoken", "reordered", "impossible"}[v]
}

// event is an input with its answer.
type event struct {
	input  input
	answer answer
}

// history is all that the users of a key can observe.
type history struct {
	rules         rules
	before, after snapshot
	caller, rival []event

	rowsHaveOrder bool
	mayOvertake   bool // The caller's later inputs may overtake one that has failed.
	contradicted  bool // The caller has got another answer to an input that it has repeated.
}

// snapshot is the state and the rows of a key.
type snapshot struct {
	state int
	rows  []row
}

func (h *history) verdict() verdict {
	switch {
	case h.contradicted:
		return reordered
	case oracle{history: h, inOrder: true, withAnswers: true}.explains():
		return serial
	case !oracle{history: h, withAnswers: true}.explains():
		return impossible
	case oracle{history: h, inOrder: true}.explains():
		return misspoken
	}
	return reordered
}

// oracle searches the serial executions of a history's inputs. The rival's always keep their order and their answers.
type oracle struct {
	*history
	inOrder     bool // The caller's inputs must keep their order.
	withAnswers bool // They must get their answers.
}

func (o oracle) explains() bool { return o.canFinish(o.before, o.caller, o.rival) }

// canFinish reports whether the remaining events can lead from at to the end of the history.
func (o oracle) canFinish(at snapshot, caller, rival []event) bool {
	if len(caller)+len(rival) == 0 {
		return o.isEnd(at)
	}

	if len(rival) > 0 {
		next, fits := o.apply(at, rival[0])
		if fits && o.canFinish(next, caller, rival[1:]) {
			return true
		}
	}

	for i, e := range caller {
		rest := slices.Delete(slices.Clone(caller), i, i+1)
		if o.canFinishWith(e, at, rest, rival) {
			return true
		}
		if o.inOrder && !(o.mayOvertake && e.answer.failed()) {
			break
		}
	}
	return false
}

// canFinishWith is canFinish if the caller's event e comes next. An input that has failed need not be applied, and must not be
// if its error says so.
func (o oracle) canFinishWith(e event, at snapshot, caller, rival []event) bool {
	if e.answer.failed() && o.canFinish(at, caller, rival) {
		return true
	}
	if e.input.kind == bad || failure.IsNotWritten(e.answer.err) {
		return false
	}

	next, fits := o.apply(at, e)
	mustFit := o.withAnswers && !e.answer.failed()
	return (fits || !mustFit) && o.canFinish(next, caller, rival)
}

// apply applies the input of e, and reports whether that gives the answer of e.
func (o oracle) apply(at snapshot, e event) (next snapshot, fits bool) {
	for _, first := range at.rows {
		if first.id == e.input.id {
			return at, e.answer.text == first.text && !e.answer.isNew
		}
	}

	state, text, accepted := o.rules.decide(at.state, e.input)
	if accepted {
		at = snapshot{state, append(slices.Clip(at.rows), row{e.input.id, text})}
	}
	return at, e.answer.text == text
}

func (o oracle) isEnd(at snapshot) bool {
	if at.state != o.after.state || len(at.rows) != len(o.after.rows) {
		return false
	}
	if o.rowsHaveOrder {
		return slices.Equal(at.rows, o.after.rows)
	}
	return !slices.ContainsFunc(at.rows, func(r row) bool { return !slices.Contains(o.after.rows, r) })
}
