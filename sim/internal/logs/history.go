package logs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/store"
)

// history is a scenario under way.
type history struct {
	s          Scenario
	store      keeper
	log        log               // as it is in the store
	registered []string          // the views that the store knows
	views      map[string]string // the letters that each of them shows
	marked     string            // log in words
	shown      string            // views in words
	refused    string            // the entries whose rows may have been refused for good

	processes   []*process
	last        *process  // the one that went on last
	network     []request // the writes that may land at any time
	preemptions int
	options     []option
	seen        explore.Coverage
	trace       Trace
}

// keeper is the store under test.
type keeper interface {
	backends.LogStore[string, string, string, string]
	Unpark(ctx context.Context, key, view string) error
	Trim(ctx context.Context, key string, before int64) (first int64, err error)
}

// option is something that may happen next: a process goes on, or, if p is nil, a write lands, or
// the views are mended.
type option struct {
	p      *process
	fault  fault
	letter int
}

// mended is the letter of the option that no row is refused any more.
const mended = -1

// fault is what an operation meets.
type fault string

const (
	none    fault = ""
	refused fault = " refused"    // It does not happen.
	lost    fault = " reply lost" // It happens, and its outcome is unknown.
	delayed fault = " delayed"    // It may happen at any later moment, and its outcome is unknown.
	crash   fault = " crash"      // Likewise, and the process dies.
)

func newHistory(s Scenario, seen explore.Coverage) *history {
	h := &history{s: s, store: memory.NewLog[string, string, string, string](), views: map[string]string{}, refused: s.Refused, seen: seen}
	_ = errors.Join(h.register(rows), h.register(state)) // The store refuses nothing.
	return h
}

func (h *history) register(view string) error {
	if !slices.Contains(h.registered, view) {
		h.registered = append(h.registered, view)
		h.views[view] = h.log.State[:h.log.First] // It need not show what was trimmed before.
	}
	return h.store.Register(always, view)
}

// Offer lists what may happen next: the process that went on last goes on, then the others, the
// network, and everything that goes wrong.
func (h *history) Offer() int {
	h.options = h.options[:0]
	var turn []*process
	for _, p := range append([]*process{h.last}, h.processes...) {
		if p.parked && !slices.Contains(turn, p) {
			turn = append(turn, p)
			h.add(option{p: p})
		}
	}
	if len(turn) == 0 {
		return 0
	}
	for i, l := range h.network {
		// Which of two equal writes lands first makes no difference.
		if slices.IndexFunc(h.network, func(other request) bool { return other.text == l.text }) == i {
			h.add(option{letter: i})
		}
	}
	if h.s.Refused != "" {
		h.add(option{letter: mended})
	}
	for _, p := range turn {
		if h.s.Faults > 0 {
			h.add(option{p: p, fault: refused})
		}
		if h.s.Faults > 0 && p.asks.writes {
			h.add(option{p: p, fault: lost})
			h.add(option{p: p, fault: delayed})
		}
		// To die at a read is no different from dying at the write before.
		if h.s.Crashes > 0 && p.asks.writes {
			h.add(option{p: p, fault: crash})
		}
	}
	return len(h.options)
}

func (h *history) add(o option) {
	if limit := h.s.Preemptions; limit == explore.Unbounded || h.preemptions < limit || !h.preempts(o) {
		h.options = append(h.options, o)
	}
}

// preempts reports whether the option makes a process wait that could have gone on with its call.
func (h *history) preempts(o option) bool {
	return o.p != h.last && h.last.parked && h.last.call.ops > 0
}

// Option describes an option, such as "w1 commit a+b", "w1 put state ab delayed" or "commit a+b
// lands".
func (h *history) Option(i int) string { return h.text(h.options[i]) }

func (h *history) text(o option) string {
	switch {
	case o.p == nil && o.letter == mended:
		return "views are mended"
	case o.p == nil:
		return h.network[o.letter].text + " lands"
	}
	return o.p.Name + " " + o.p.asks.text + string(o.fault)
}

// Take makes an option happen.
func (h *history) Take(i int) bool {
	h.take(h.options[i])
	return h.trace.Violation == nil
}

func (h *history) take(o option) {
	step, err := h.text(o), error(nil)
	if h.preempts(o) {
		h.preemptions++
	}
	switch {
	case o.p == nil && o.letter == mended:
		h.s.Refused = ""
		h.unpark()
	case o.p == nil:
		r := h.network[o.letter]
		h.network = slices.Delete(h.network, o.letter, o.letter+1)
		_, err = h.apply(r, nil)
		h.seen["late write"]++
	default:
		h.last = o.p
		err = h.serve(o.p, o.fault)
	}
	h.trace.steps = append(h.trace.steps, []string{step, fmt.Sprint(err), h.marked, h.shown})
	if o.p != nil {
		_, o.p.parked = o.p.next()
	}
}

// serve performs the operation at which p is parked.
func (h *history) serve(p *process, f fault) error {
	r, c := p.asks, &p.call
	if c.ops == 0 {
		c.expected = h.cost(p)
	}
	c.ops++
	p.answer, p.err = nil, &backends.Error{Op: r.text, Class: backends.ErrUnknown}
	switch f {
	case none:
		p.answer, p.err = h.apply(r, p)
	case refused:
		p.err = &backends.Error{Op: r.text, Class: backends.ErrRefused}
	case lost:
		_, _ = h.apply(r, p)
	case delayed, crash:
		h.network = append(h.network, r)
	}
	switch f {
	case none:
	case crash:
		h.s.Crashes--
		c.die()
	default:
		h.s.Faults--
	}
	h.seen[r.op()+string(f)]++
	if r.op() == "look" {
		c.observed.Text(h.shown)
	}
	c.observe(r, p.err, h.marked)
	return p.err
}

// apply performs r, for the call of p unless that is nil, and holds the store to the laws.
func (h *history) apply(r request, p *process) (any, error) {
	answer, err := r.do()
	switch {
	case errors.Is(err, backends.ErrCommitted):
		h.broke(Once, "%s: an entry that the log holds is added again", r.text)
	case errors.Is(err, errRow):
		h.seen["row refused for good"]++
	case err != nil:
		h.seen[r.op()+" conflict"]++
	case r.writes:
		for _, other := range h.processes {
			other.call.disturbed = other.call.disturbed || other != p && other.call.ops > 0
		}
		h.check()
	}
	return answer, err
}

// op is the first word of the text.
func (r request) op() string {
	op, _, _ := strings.Cut(r.text, " ")
	return op
}

// End turns liveness into a check of a last state: when all faults are over, one sweep finishes
// every view. Then the writes that are still out land, which must not undo it.
func (h *history) End() {
	h.s.Refused = ""
	for h.sweep(); len(h.network) > 0 && h.trace.Violation == nil; h.sweep() {
		h.take(option{})
	}
}

// unpark does what somebody does who has mended the views.
func (h *history) unpark() {
	for _, view := range h.registered {
		_ = h.store.Unpark(always, key, view) // It fails only if its context has ended.
	}
	h.check()
}

func (h *history) sweep() {
	h.unpark() // A late write may have parked an entry again.
	for _, isLate := range []bool{false, true} {
		p := h.start(Process{Name: "last sweeper", Calls: []string{""}, Late: isLate})
		for p.parked && h.trace.Violation == nil {
			h.take(option{p: p})
		}
		p.stop()
	}
	for _, view := range h.registered {
		if mark, _ := h.log.Mark(view); mark.Behind || h.shows(view, "") < h.log.Len {
			h.broke(Finished, "after the last sweep the log is %q, and the view %q has %q", h.log.State, view, h.views[view])
		}
	}
}

// Identity is the same for two states from which the same can happen. What a process will do
// follows from what its call has observed. Fences are left out: that of the log follows from its
// length, and that of a mark from what it shows.
func (h *history) Identity() uint64 {
	var d store.Digest
	d.Text(h.marked)
	d.Text(h.shown)
	d.Text(h.s.Refused)
	d.Add(uint64(len(h.registered)))
	for _, p := range h.processes {
		if d.Add(0); p.parked {
			d.Add(uint64(p.at))
			d.Add(uint64(p.call.observed))
			d.Text(fmt.Sprint(p.call.disturbed))
		}
	}
	var network uint64 // A sum, because the order does not count.
	for _, l := range h.network {
		var one store.Digest
		one.Text(l.text)
		network += uint64(one)
	}
	d.Add(network)
	d.Add(uint64(h.s.Faults)<<8 | uint64(h.s.Crashes))
	if h.s.Preemptions != explore.Unbounded {
		d.Add(uint64(slices.Index(h.processes, h.last))<<8 | uint64(h.preemptions))
	}
	return uint64(d)
}
