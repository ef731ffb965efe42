package service

import (
	"sync/atomic"

	"github.com/goferry/goferry/internal/service/envelope"
)

// link keeps a request of SubmitAll from being stored without its predecessors, the earlier requests of its key.
// They may be in another batch of the lane, and that batch may fail.
//
// Messages keep their order more simply: each looks up the ID of the previous message in the log. That is not enough
// here. The previous request may be a duplicate that was stored long ago, and then its ID says nothing about the
// requests before it. So each link passes on a proof: the ID of the latest request that was not such a duplicate.
//
// For example, take the requests A, B and C, of which only B is a duplicate. B passes on the proof of A, so C is
// appended only if the log has A.
type link struct {
	previous *link // nil for the first request

	// proof is an ID whose presence in the log shows that this request and all its predecessors are stored. It is
	// noProofNeeded if all of them are duplicates. It is nil if [Service.step] has not seen the request yet, or has
	// skipped it because a predecessor is missing. Each attempt of the fold replaces it.
	proof atomic.Pointer[string]
}

// noProofNeeded is the proof of requests that are known to be stored. It is compared by address.
var noProofNeeded = new("")

// linkInOrder gives each request a new link, to the request before it.
func linkInOrder(requests []request) {
	var previous *link
	for i := range requests {
		requests[i].link = &link{previous: previous}
		previous = requests[i].link
	}
}

// previousProof returns the ID whose presence in the log shows that the earlier requests are stored. It may also return
// nil or noProofNeeded: see link.proof. l may be nil.
func (l *link) previousProof() *string {
	if l == nil || l.previous == nil {
		return noProofNeeded
	}
	return l.previous.proof.Load()
}

// appendReferencedID appends the ID that [link.advance] is going to look up, so that the batch's read fetches it. The
// ID may be that of a request in an earlier batch. l may be nil.
func (l *link) appendReferencedID(ids []string) []string {
	proof := l.previousProof()
	if proof == nil || proof == noProofNeeded {
		return ids
	}
	return append(ids, *proof)
}

// advance reports whether log has the predecessors of l's request, whose ID is id. It also sets l.proof, the ID that
// the next request is going to look up.
func (l *link) advance(log envelope.Log, id string) (inOrder bool) {
	proof := l.previousProof()
	inOrder = proof != nil
	if inOrder && proof != noProofNeeded {
		_, inOrder = log.Find(*proof)
	}

	row, found := log.Find(id)
	storedBefore := found && row.Pos < committedLen(log)
	switch {
	case !inOrder:
		l.proof.Store(nil)
	case storedBefore:
		l.proof.Store(proof) // The ID of an old duplicate proves nothing about its predecessors.
	default:
		l.proof.Store(&id)
	}
	return inOrder
}
