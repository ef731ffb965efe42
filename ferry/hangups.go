package ferry

import "time"

// hangUps estimates how long callers wait before they hang up, that is, cancel their context. The context of
// an HTTP handler has no deadline, so this is the only sign that its client is about to give up. The estimate
// only changes the order between keys, or between the inputs of a keyless ferry. It never rejects an input.
// Ferry.mu guards it.
type hangUps struct {
	expectedWait time.Duration // the estimate: how long the caller of the latest recorded hang-up had waited
	evidence     int           // rises with each recorded hang-up, and falls with each dispatch in FIFO order
}

const (
	// hangUpWeight is the number of dispatches that cancel out one hang-up. So evidence builds up only while
	// more than a third of the callers that reach the front of the queue hang up there.
	hangUpWeight = 2
	// enoughEvidence is the evidence from which the estimate is used.
	enoughEvidence = 16
	// maxEvidence caps the evidence, and so the number of dispatches until the estimate is dropped again.
	maxEvidence = 64
)

// recordHangUp records a caller that has cancelled at the front of the queue, and how long it had waited.
func (h *hangUps) recordHangUp(waited time.Duration) {
	h.expectedWait = waited
	h.evidence = min(h.evidence+hangUpWeight, maxEvidence)
}

// recordDispatch records a dispatch in FIFO order.
func (h *hangUps) recordDispatch() { h.evidence = max(h.evidence-1, 0) }

// isAboutToHangUp reports whether the first caller of l will probably cancel before a call for it could
// return. Every dispatch calls this method and isExpiring, so both are kept small enough to be inlined.
func (q *dispatchQueue[K, I, O]) isAboutToHangUp(l *lane[K, I, O]) bool {
	return q.hangUps.evidence >= enoughEvidence && q.isNearExpectedWait(l)
}

// isNearExpectedWait reports whether the first input of l has waited for over half of hangUps.expectedWait,
// and the rest is less than a call takes. It is false once the caller has clearly outlasted the estimate, so
// that a patient caller does not starve. As in isExpiring, inputs that arrived after l had joined do not count.
func (q *dispatchQueue[K, I, O]) isNearExpectedWait(l *lane[K, I, O]) bool {
	first := l.queue.head
	if l.stage != ready || first.since > l.node.since {
		return false
	}

	waited := q.now - first.since
	expected := q.hangUps.expectedWait
	outlastedEstimate := waited >= expected+expected/8
	return !outlastedEstimate && expected-waited < min(q.callTime, waited)
}

// noteHangUp is called when the caller of w has cancelled. It records the hang-up only if w has reached the front
// of the queue, that is, if it is no newer than the newest input with which the first lane joined. Callers that
// cancel before they reach the front waste no dispatch, and say nothing about overload.
func (q *dispatchQueue[K, I, O]) noteHangUp(w *waiter[K, I, O], now time.Duration) {
	if q.len == 0 || w.node.since > q.head.since {
		return
	}

	waited := now - w.node.since
	mostlyQueued := q.callTime > 0 && waited > 4*q.callTime
	if w.state == queued || (w.state == inFlight && mostlyQueued) {
		q.hangUps.recordHangUp(waited)
	}
}
