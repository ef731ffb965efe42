package ferry

import "time"

// hangUps estimates how long callers wait before they cancel. The context of an HTTP handler has no
// deadline, so this is the only sign that its client is about to give up. The estimate only changes the
// order between keys, and never rejects an input. Ferry.mu guards it.
type hangUps struct {
	patience time.Duration // how long the latest caller that was noted had waited
	evidence int           // rises with each such caller, and falls with each turn in FIFO order
}

const (
	// A hang-up weighs as much as two turns, so evidence builds up only while more than a third of the
	// callers that reach the front of the queue leave there.
	hangUpWeight = 2
	// The estimate is used from enoughEvidence on. maxEvidence bounds the turns until it is dropped again.
	enoughEvidence, maxEvidence = 16, 64
)

// note records a caller that has cancelled at the front of the queue, after it had waited so long.
func (h *hangUps) note(waited time.Duration) {
	h.patience = waited
	h.evidence = min(h.evidence+hangUpWeight, maxEvidence)
}

// served records a turn in FIFO order.
func (h *hangUps) served() { h.evidence = max(h.evidence-1, 0) }

// isAboutToHangUp is isExpiring with the time at which the caller will probably cancel. Every dispatch
// calls both, so they are kept small enough to be inlined.
func (t *turns[K, I, O]) isAboutToHangUp(l *lane[K, I, O]) bool {
	return t.hangUps.evidence >= enoughEvidence && t.isOutOfPatience(l)
}

// isOutOfPatience reports whether the first input of l has used up half of the callers' patience, and has
// less left than a call takes. A caller that has clearly outlasted the others is not passed over any longer.
func (t *turns[K, I, O]) isOutOfPatience(l *lane[K, I, O]) bool {
	first := l.queue.head
	if l.stage != ready || first.since > l.node.since {
		return false
	}

	waited, patience := t.now-first.since, t.hangUps.patience
	provedPatient := waited >= patience+patience/8
	return !provedPatient && patience-waited < min(t.callTime, waited)
}

// noteHangUp is called when the caller of w has cancelled. Only callers that the queue has outlasted count.
// Those that leave before they reach its front cost no turn, and say nothing about overload.
func (t *turns[K, I, O]) noteHangUp(w *waiter[K, I, O], now time.Duration) {
	if t.len == 0 || w.node.since > t.head.since {
		return
	}

	waited := now - w.node.since
	mostlyQueued := t.callTime > 0 && waited > 4*t.callTime
	if w.state == queued || w.state == inFlight && mostlyQueued {
		t.hangUps.note(waited)
	}
}
