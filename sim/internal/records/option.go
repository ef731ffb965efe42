package records

import (
	"math/bits"

	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/store"
)

// option is something that may happen next.
type option struct {
	w       *world
	kind    optionKind
	fault   Faults
	process int
	letter  int
}

type optionKind uint8

const (
	goOn optionKind = iota
	deliver
	heal
	crash
	cancel
)

// String says what would happen, such as "w1 commit", "w1 commit delayed", "w1's commit lands", "w1
// crashes", "w1's caller leaves" or "outages end". The operation on a row names it: "w1 put b".
func (o option) String() string {
	switch o.kind {
	case deliver:
		l := o.w.network[o.letter]
		return l.from + "'s " + operation(l.req) + " lands"
	case heal:
		return "outages end"
	}
	p := o.w.processes[o.process]
	switch o.kind {
	case crash:
		return p.spec.Name + " crashes"
	case cancel:
		return p.spec.Name + "'s caller leaves"
	}
	s := p.spec.Name + " " + operation(p.req)
	if o.fault != NoFault {
		s += " " + o.fault.String()
	}
	return s
}

func operation(r store.Request) string {
	if r.Op == store.Put {
		return r.Op.String() + " " + r.Row.String()
	}
	return r.Op.String()
}

// leaves reports whether the option makes a process wait that could have gone on.
func (o option) leaves() bool {
	switch o.kind {
	case cancel:
		return false
	case goOn, crash:
		if o.process == o.w.last {
			return false
		}
	}
	return o.w.processes[o.w.last].midCall()
}

// Offer lists what may happen next: the process that went on last goes on, then the other
// processes, the network, and everything that goes wrong. The history is over when no process is
// parked: the rest of the network is for the epilogue.
func (w *world) Offer() int {
	w.options = w.options[:0]
	for p := range w.inTurn {
		w.add(option{w: w, kind: goOn, process: p.index})
	}
	if len(w.options) == 0 {
		return 0
	}
	for i, l := range w.network {
		if !w.alreadyOut(i, l) {
			w.add(option{w: w, kind: deliver, letter: i})
		}
	}
	if len(w.outages) > 0 {
		w.add(option{w: w, kind: heal})
	}
	for p := range w.inTurn {
		w.offerTrouble(p)
	}
	return len(w.options)
}

// Option describes an option.
func (w *world) Option(i int) string { return w.options[i].String() }

func (w *world) offerTrouble(p *process) {
	if w.left.Faults > 0 && !w.refuses(p.req) {
		for kinds := w.s.Limits.Kinds.fit(p.req.Op); kinds != 0; kinds &= kinds - 1 {
			w.add(option{w: w, kind: goOn, process: p.index, fault: kinds & -kinds})
		}
	}
	if w.left.Crashes > 0 && p.req.Op.Writes() {
		w.add(option{w: w, kind: crash, process: p.index})
	}
	if w.left.Cancels > 0 && !p.call.cancelled && !p.call.Look {
		w.add(option{w: w, kind: cancel, process: p.index})
	}
}

func (w *world) add(o option) {
	limit := w.s.Limits.Preemptions
	if limit != explore.Unbounded && w.preemptions >= limit && o.leaves() {
		return
	}
	w.options = append(w.options, o)
}

// inTurn yields the parked processes, beginning with the one that went on last.
func (w *world) inTurn(yield func(*process) bool) {
	if last := w.processes[w.last]; last.parked && !yield(last) {
		return
	}
	for i, p := range w.processes {
		if i != w.last && p.parked && !yield(p) {
			return
		}
	}
}

// alreadyOut reports whether an equal write was listed before: which of two lands first makes no
// difference.
func (w *world) alreadyOut(i int, l letter) bool {
	for _, other := range w.network[:i] {
		if other.digest == l.digest {
			return true
		}
	}
	return false
}

func kindIndex(f Faults) int { return bits.TrailingZeros8(uint8(f)) }
