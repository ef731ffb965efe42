package lanes

import "github.com/goferry/goferry/sim/internal/explore"

// option is something that may happen next.
type option struct {
	kind    optionKind
	fault   Faults
	process *process // nil for time
	op      *operation
	caller  *caller
}

type optionKind uint8

const (
	serve optionKind = iota
	arrive
	leave
	tick
	shut
	giveUp
	moment
)

// String says what would happen, such as "p commit k", "p commit k refused", "p's caller k a
// arrives", "p's caller k a leaves", "time passes", "a moment passes", "p closes" or "p's Close
// gives up".
func (o option) String() string {
	switch o.kind {
	case arrive:
		return o.caller.String() + " arrives"
	case leave:
		return o.caller.String() + " leaves"
	case tick:
		return "time passes"
	case moment:
		return "a moment passes"
	case shut:
		return o.process.name + " closes"
	case giveUp:
		return o.process.name + "'s Close gives up"
	}
	s := o.process.name + " " + o.op.req.Op.String() + " " + o.op.req.Key
	if o.fault != NoFault {
		s += " " + o.fault.String()
	}
	return s
}

// leaves reports whether the option makes a process wait that could have gone on.
func (w *world) leaves(o option) bool {
	return o.process != nil && o.process != w.last && o.kind != leave && w.last != nil && w.last.hasParked()
}

func (p *process) hasParked() bool { return p.working() > 0 }

// Offer lists what may happen next: an operation of the process that acted last is served, then
// those of others, then arrivals, then time and everything that goes wrong. The history is over
// when nobody is left to arrive or to be answered, or when only time could go on and no more is
// left of it: the rest is for the epilogue.
func (w *world) Offer() int {
	w.options = w.options[:0]
	for _, op := range w.inTurn() {
		w.add(option{kind: serve, process: op.t.p, op: op})
	}
	for _, c := range w.callers {
		if c.cancel == nil && !w.mustWait(c) {
			w.add(option{kind: arrive, process: c.lane.p, caller: c})
		}
	}
	if len(w.options) == 0 && !w.anyWaits() {
		return 0
	}
	if w.left.Ticks > 0 {
		w.add(option{kind: tick})
	}
	if w.left.Moments > 0 {
		w.add(option{kind: moment})
	}
	w.offerTrouble()
	return len(w.options)
}

// Option describes an option.
func (w *world) Option(i int) string { return w.options[i].String() }

func (w *world) offerTrouble() {
	for _, c := range w.callers {
		if w.left.Cancels > 0 && c.cancel != nil && !c.told {
			w.add(option{kind: leave, process: c.lane.p, caller: c})
		}
	}
	for _, p := range w.processes {
		switch {
		case !p.closing && w.left.Closes > 0:
			w.add(option{kind: shut, process: p})
		case p.closing && !p.closed && p.gaveUp.IsZero():
			w.add(option{kind: giveUp, process: p})
		}
	}
	if w.left.Faults == 0 {
		return
	}
	for _, op := range w.inTurn() {
		for kinds := w.s.Limits.Kinds.fit(op.req.Op); kinds != 0; kinds &= kinds - 1 {
			w.add(option{kind: serve, process: op.t.p, op: op, fault: kinds & -kinds})
		}
	}
}

func (w *world) add(o option) {
	limit := w.s.Limits.Preemptions
	if limit != explore.Unbounded && w.preemptions >= limit && w.leaves(o) {
		return
	}
	w.options = append(w.options, o)
}

// inTurn returns the parked operations, those of the process that acted last first.
func (w *world) inTurn() []*operation {
	w.turn = w.turn[:0]
	for _, op := range w.parked {
		if op.t.p == w.last {
			w.turn = append(w.turn, op)
		}
	}
	for _, op := range w.parked {
		if op.t.p != w.last {
			w.turn = append(w.turn, op)
		}
	}
	return w.turn
}

// mustWait reports whether a caller of the same process and key is listed before c and has not
// arrived.
func (w *world) mustWait(c *caller) bool {
	for _, other := range w.callers[:c.index] {
		if other.lane == c.lane && other.cancel == nil {
			return true
		}
	}
	return false
}

// anyWaits reports whether a caller that arrived has no answer yet.
func (w *world) anyWaits() bool {
	for _, c := range w.callers {
		if c.cancel != nil && !c.told {
			return true
		}
	}
	return false
}
