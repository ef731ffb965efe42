package lanes

import (
	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/store"
)

// WarmUp is a fixed beginning of every history, in which a pool of workers teaches a lane that its callers come back.
// It uses the process and key of the scenario's first caller. Its steps are held to the laws, but use up no [Limits]
// and add nothing to the coverage.
//
// One worker arrives, and the others once its call is out. Each call takes a tick, and its workers submit again as soon
// as they are answered. The choices begin when one more call has been out for a tick. From then on, the scenario's
// callers stand for the workers that come back.
//
// A lane first gathers after its fifth call. So with 4 Calls, the call that is out has one worker and the others are
// queued. With more it has all of them, and leaves the lane vacant unless a caller arrives before it returns.
type WarmUp struct {
	// Workers is the size of the pool. With 0 there is no warm-up.
	Workers int
	// Calls is how many calls return during the warm-up.
	Calls int
}

// workerInput is what all workers submit. Only the first call has to commit it, which keeps a warm-up short.
const workerInput store.ID = 'z' - 'a'

// warmUp plays the scenario's WarmUp, until a law is broken.
func (w *world) warmUp() {
	pool, l := w.s.WarmUp, w.callers[0].lane
	if pool.Workers == 0 {
		return
	}

	seen := w.coverage
	w.coverage = explore.Coverage{}
	defer func() { w.coverage = seen }()

	w.addWorkers(l, 1)
	w.awaitCall(l)

	for range pool.Calls {
		w.addWorkers(l, pool.Workers)
		w.awaitCall(l)
		w.takeFixed(option{kind: tick})
		w.finishCall(l)
	}

	w.addWorkers(l, pool.Workers)
	w.awaitCall(l)
	w.takeFixed(option{kind: tick})
}

// takeFixed takes a step that is no choice, and so uses up no limit. It does nothing once a law is broken.
func (w *world) takeFixed(o option) {
	if w.violation != nil {
		return
	}

	left := w.left
	w.take(o)
	w.left = left
	w.checkLength()
}

// addWorkers lets as many workers arrive at l as it lacks of the given number of inputs.
func (w *world) addWorkers(l *lane, inputs int) {
	lacking := inputs - len(l.queue)
	if l.trip != nil {
		lacking -= len(l.trip.inputs)
	}

	for range lacking {
		c := &caller{Caller: Caller{Process: l.p.name, Key: l.key, ID: workerInput}, index: len(w.callers), lane: l}
		w.callers = append(w.callers, c)
		w.takeFixed(option{kind: arrive, process: l.p, caller: c})
	}
}

// awaitCall lets time pass until the queued inputs of l are sent.
func (w *world) awaitCall(l *lane) {
	for w.violation == nil && l.trip == nil && len(l.queue) > 0 {
		w.takeFixed(option{kind: tick})
	}
}

// finishCall serves the operations of the call of l, which is the only one that is out.
func (w *world) finishCall(l *lane) {
	t := l.trip
	for w.violation == nil && len(w.parked) > 0 && w.parked[0].t == t {
		w.takeFixed(option{kind: serve, process: l.p, op: w.parked[0]})
	}
}
