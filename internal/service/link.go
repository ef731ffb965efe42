package service

import (
	"sync/atomic"

	"github.com/goferry/goferry/internal/envelope"
)

// link keeps a request of SubmitAll from being stored without its predecessors, the earlier requests of its key.
// They may be in another batch of the lane, and that batch may fail.
//
// A message only looks up the ID of the previous message. That is not enough here: the previous request may be a
// duplicate that was stored long ago, and then its ID says nothing about the requests before it. So each link
// passes on a proof, which is the ID of the latest request that was new.
//
// For example, take the requests A, B and C, of which only B is a duplicate. B passes on the proof of A, so C is
// appended only if the log has A.
type link struct {
	previous *link // nil for the first request

	// proof is an ID whose presence in the log shows that this request and all its predecessors are stored. It is
	// noProofNeeded if they were all stored before, and nil if the request has not been stepped or was skipped.
	// Each attempt replaces it.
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

// previousProof returns the proof that the predecessors are stored. l may be nil.
func (l *link) previousProof() *string {
	if l == nil || l.previous == nil {
		return noProofNeeded
	}
	return l.previous.proof.Load()
}

// appendReferencedID appends the ID that advance is going to look up, which may belong to an earlier batch.
// l may be nil.
func (l *link) appendReferencedID(ids []string) []string {
	proof := l.previousProof()
	if proof == nil || proof == noProofNeeded {
		return ids
	}
	return append(ids, *proof)
}

// advance reports whether log has the predecessors of the request with id, and sets the proof for its successor.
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
