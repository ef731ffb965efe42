package kit

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/schedule"
)

// call is a batch of inputs by their numbers. If it is empty it is the visit of a sweeper.
type call []int

// actor is a process of a scenario.
type actor struct {
	name  string
	calls []call
}

// limits says how much may go wrong in a history.
type limits struct{ faults, crashes, preemptions int }

// scenario says who takes part in a history.
type scenario struct {
	actors []actor
	// retries is how often a call tries again.
	retries int
	// kinds are the faults that may happen.
	kinds []fault
	// lists says that a sweeper looks first whether the key is listed.
	lists bool
}

type fault uint8

const (
	none   fault = iota
	fail         // A read fails.
	lose         // A write happens, and its reply is lost.
	late         // A write fails, and may happen later.
	refuse       // A write fails, and does not happen.
	stale        // A read or a listing returns what was there before the last write.
	crash        // The process crashes at a write, which may happen later.
)

func (f fault) String() string {
	return [...]string{"", "fails", "reply lost", "reply lost, write delayed", "refused", "is outdated", "crashes, write delayed"}[f]
}

func (f fault) fits(op Op) bool {
	if f == stale {
		return op.Recall != nil
	}
	return f == fail != op.Kind.writes()
}

// world is one history of a scenario. Its processes run one at a time, on coroutines that stop at
// every operation.
type world struct {
	*session
	ctx      context.Context
	scenario scenario
	left     limits
	procs    []*proc
	last     *proc
	network  []letter
	options  []option
	misled   bool // A process got an outdated read.

	// program, unless it is nil, makes the calls in place of the store, and the session checks no laws.
	program Program
}

// letter is a delayed write, which may still happen.
type letter struct {
	from string
	op   Op
	ctx  context.Context
	seen stamp
}

// option is something that can happen next.
type option struct {
	p      *proc
	fault  fault
	letter int // The index of a letter in the network, if p is nil.
}

type proc struct {
	handle
	w     *world
	calls []call
	next  func() (struct{}, bool)
	yield func(struct{}) bool

	op     Op
	ctx    context.Context // The context of the operation.
	answer error
	parked bool
	dead   bool
	quit   bool // The history is over.
	begun  bool // The process is in the middle of a call.
	misled bool // The call got an outdated read.
	cancel context.CancelFunc
}

// run makes one history. choose gets the number of options and returns the index of one. With the
// first nothing goes wrong.
func (sc scenario) run(ctx context.Context, store *Store, l limits, choose func(n int) int) *world {
	w := &world{session: newSession(store), ctx: ctx, scenario: sc, left: l}
	w.play(choose)
	return w
}

func (w *world) play(choose func(n int) int) {
	w.interleave(choose)
	w.epilogue()
}

// interleave runs the processes until every call has returned, or a law is broken.
func (w *world) interleave(choose func(n int) int) {
	for _, a := range w.scenario.actors {
		p := &proc{w: w, calls: a.calls, handle: handle{s: w.session, name: a.name}}
		next, stop := iter.Pull(p.live)
		defer stop()
		p.next = next
		w.procs = append(w.procs, p)
		p.resume()
	}
	w.last = w.procs[0]
	for w.broken == nil && w.offer() {
		choice := 0
		if len(w.options) > 1 {
			choice = choose(len(w.options))
		}
		w.take(w.options[choice])
	}
}

// names returns the names of the options, such as "w1 commit", "w1 commit reply lost" or "w1's
// commit lands".
func (w *world) names() []string {
	names := make([]string, len(w.options))
	for i, o := range w.options {
		if o.p == nil {
			l := w.network[o.letter]
			names[i] = Step{Who: l.from, Op: string(l.op.Kind), Event: landsLate}.Name()
			continue
		}
		names[i] = Step{Who: o.p.name, Op: string(o.p.op.Kind), Event: o.fault.String()}.Name()
	}
	return names
}

// live makes the calls of a process.
func (p *proc) live(yield func(struct{}) bool) {
	p.yield = yield
	retry := schedule.Recurs(p.w.scenario.retries) // Without delays, because others may go first at every operation anyway.
	for _, c := range p.calls {
		if p.quit {
			return
		}
		ctx, cancel := context.WithCancel(p.w.ctx)
		p.cancel, p.dead, p.begun, p.misled = cancel, false, false, false
		switch {
		case p.w.program != nil:
			p.callProgram(ctx, retry, c)
		case len(c) == 0:
			p.visit(ctx, retry)
		default:
			answers, err := p.w.store.callOrGuess(p.do, retry, ctx, p.w.key, c)
			p.answered(c, answers, err)
		}
		cancel()
	}
}

// visit is one visit of a sweeper.
func (p *proc) visit(ctx context.Context, retry schedule.Schedule) {
	if p.w.scenario.lists {
		if listed, err := p.w.store.lists(p.do, ctx, p.w.key); !listed || err != nil {
			return
		}
	}
	left, err := p.w.store.Resume(p.do, retry, ctx, p.w.key)
	p.resumed(left, err)
}

// errDead is the error of every operation of a process that has crashed. It is no typed failure, so
// it is not retried.
var errDead = errors.New("the process is dead")

// do stops at an operation until the world has performed it. If the process has crashed, do fails
// without performing it.
func (p *proc) do(ctx context.Context, op Op) error {
	if p.dead {
		return errDead
	}
	p.ctx, p.op, p.parked = ctx, op, true
	if !p.yield(struct{}{}) {
		p.quit, p.dead = true, true
	}
	if p.dead {
		return errDead
	}
	return p.answer
}

func (p *proc) resume() {
	p.parked = false
	p.next()
}

// offer lists the options, those without a fault first. It returns false when every call has
// returned.
func (w *world) offer() bool {
	w.options = w.options[:0]
	parked := w.inTurn()
	for _, p := range parked {
		w.add(option{p: p})
	}
	if len(parked) == 0 {
		return false
	}
	if w.left.preemptions > 0 || !w.last.midCall() {
		for i := range w.network {
			w.options = append(w.options, option{letter: i})
		}
	}
	for _, p := range parked {
		for _, f := range w.scenario.kinds {
			if w.left.faults > 0 && f.fits(p.op) && (f != stale || w.former != nil) {
				w.add(option{p: p, fault: f})
			}
		}
		if w.left.crashes > 0 && p.op.Kind.writes() {
			w.add(option{p: p, fault: crash})
		}
	}
	return true
}

// inTurn returns the processes that have stopped at an operation, beginning with the one that went
// on last.
func (w *world) inTurn() []*proc {
	var parked []*proc
	for _, p := range w.procs {
		switch {
		case !p.parked:
		case p == w.last:
			parked = slices.Insert(parked, 0, p)
		default:
			parked = append(parked, p)
		}
	}
	return parked
}

func (w *world) add(o option) {
	if w.left.preemptions > 0 || o.p == w.last || !w.last.midCall() {
		w.options = append(w.options, o)
	}
}

// midCall reports whether the process can go on with a call that it has begun.
func (p *proc) midCall() bool { return p.parked && p.begun }

func (w *world) take(o option) {
	if o.p != w.last && w.last.midCall() {
		w.left.preemptions--
	}
	if o.p == nil {
		l := w.network[o.letter]
		w.network = slices.Delete(w.network, o.letter, o.letter+1)
		w.deliver(l)
		return
	}
	w.last = o.p
	if o.fault == crash {
		w.left.crashes--
	} else if o.fault != none {
		w.left.faults--
	}
	w.serve(o.p, o.fault)
}

// serve performs the operation at which p has stopped, with a fault or without, and lets p go on to
// its next operation.
func (w *world) serve(p *proc, f fault) {
	p.begun = true
	switch f {
	case none, lose:
		p.answer = w.perform(p.ctx, p.name, p.op, f.String(), p.seen)
		if p.answer == nil && f == none {
			p.saw(p.op)
		}
	case late, crash:
		w.network = append(w.network, letter{p.name, p.op, context.WithoutCancel(p.ctx), p.seen})
		w.note(p, f)
	case stale:
		p.op.Recall(w.former.record)
		p.answer, p.seen, p.misled, w.misled = nil, w.former.at, true, true
		w.note(p, f)
	default:
		w.note(p, f)
	}
	if f != none && f != stale {
		p.answer = &injected{error: w.store.Failure(), sure: f == refuse || f == fail}
	}
	if f == crash {
		p.dead = true
		p.cancel()
	}
	p.resume()
	w.noteNetwork()
}

// perform performs an operation, and checks it unless a program does that.
func (w *world) perform(ctx context.Context, who string, op Op, event string, seen stamp) error {
	if w.program != nil {
		return w.performUnchecked(ctx, who, op, event)
	}
	return w.session.perform(ctx, who, op, event, seen)
}

// note adds a step in which the store was not called.
func (w *world) note(p *proc, f fault) {
	w.history.Steps = append(w.history.Steps, Step{Who: p.name, Op: string(p.op.Kind), IDs: p.op.IDs, Event: f.String(), After: w.state})
}

func (w *world) noteNetwork() {
	if len(w.history.Steps) == 0 {
		return
	}
	step := &w.history.Steps[len(w.history.Steps)-1]
	for _, l := range w.network {
		step.Out = append(step.Out, l.from+" "+string(l.op.Kind))
	}
}

// landsLate is the event of a delayed write that is performed.
const landsLate = "lands late"

// deliver performs a delayed write. No process gets its result, but it is checked against the laws.
func (w *world) deliver(l letter) {
	w.perform(l.ctx, l.from, l.op, landsLate, l.seen)
	w.noteNetwork()
}

// injected is a failure that the world injects. It wraps one of the user's type.
type injected struct {
	error
	sure bool // Nothing was written.
}

func (e *injected) Error() string    { return "injected: " + e.error.Error() }
func (e *injected) Unwrap() error    { return e.error }
func (e *injected) NotWritten() bool { return e.sure }

// answered compares what a call returned with the store.
func (p *proc) answered(c call, answers []Answer, err error) {
	w := p.w
	if p.dead || w.broken != nil {
		return
	}
	var ids, taken []any
	for i, n := range c {
		ids = append(ids, w.store.ID(w.key, n))
		if err == nil && !answers[i].Rejected {
			taken = append(taken, ids[i])
		}
	}
	p.returned(returnedText(answers, err))
	switch {
	case err != nil && failure.IsNotWritten(err) && contains(w.state.Log, ids) && w.submittedOnce(c):
		w.broke(Definite, "the error of the call of %s says that nothing was written (%s), but its inputs are in the log %q", p.name, firstLine(err), w.state.Log)
	case err != nil:
	case !contains(w.state.Log, taken):
		w.broke(Truth, "the call of %s returned no error for %q, and the log is %q", p.name, taken, w.state.Log)
	default:
		for i, a := range answers {
			id := ids[i : i+1]
			if a.Projected && !p.misled && contains(w.state.want, id) && !contains(w.state.View, id) {
				w.broke(Truth, "the call of %s returned Projected for %q, and the view is %q", p.name, id, w.state.View)
			}
		}
	}
}

// submittedOnce reports whether no other call has an input of c.
func (w *world) submittedOnce(c call) bool {
	times := 0
	for _, p := range w.procs {
		for _, other := range p.calls {
			if slices.ContainsFunc(other, func(n int) bool { return slices.Contains(c, n) }) {
				times++
			}
		}
	}
	return times == 1
}

func (p *proc) resumed(left map[any]error, err error) {
	if p.dead || p.w.broken != nil {
		return
	}
	switch {
	case err != nil:
		p.returned("resume failed: " + firstLine(err))
	case len(left) > 0:
		p.returned(fmt.Sprintf("%d entries left", len(left)))
	default:
		p.returned("nothing pending")
	}
}

func (p *proc) returned(text string) {
	if steps := p.w.history.Steps; len(steps) > 0 {
		steps[len(steps)-1].Returned = p.name + ": " + text
	}
}

func returnedText(answers []Answer, err error) string {
	if err != nil {
		return "failed: " + firstLine(err)
	}
	projected, rejected := 0, 0
	for _, a := range answers {
		switch {
		case a.Rejected:
			rejected++
		case a.Projected:
			projected++
		}
	}
	text := fmt.Sprintf("%d projected, %d committed", projected, len(answers)-projected-rejected)
	if rejected > 0 {
		text += fmt.Sprintf(", %d rejected", rejected)
	}
	return text
}

// epilogue checks that the history ends well: the list of pending keys must be right, and one sweep
// must complete the view. The delayed writes happen after that, and must not undo it.
func (w *world) epilogue() {
	w.checkIndex(w.ctx)
	w.sweep(w.ctx)
	for w.broken == nil && len(w.network) > 0 {
		l := w.network[0]
		w.network = w.network[1:]
		w.deliver(l)
		w.sweep(w.ctx)
	}
}
