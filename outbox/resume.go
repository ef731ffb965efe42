package outbox

import (
	"reflect"
	"slices"

	"github.com/goferry/goferry/internal/base/callctx"
)

// This file has what a read leaves in its bookmark if one of its later requests fails.
// See outbox/DESIGN.md#a-retry-goes-on-at-the-failed-request.

// maxResumptions is how often a read repeats a failed request before it starts again. The default schedule ends first. With a
// longer one, a batch must not answer from a record that it has read at the start of a long outage.
const maxResumptions = 10

// query is the arguments of a read. A wrapper of the fold's read may pass other ones in each attempt.
type query struct {
	table any
	key   string
	ids   []string
}

// is reports whether both are certainly the same read.
//
// A table with a function or a map cannot be compared with ==. Two reflect.Values are equal only if they come from copies of
// one interface value, which is how the fold passes its table.
func (q query) is(other query) bool {
	return reflect.ValueOf(q.table) == reflect.ValueOf(other.table) && q.key == other.key && slices.Equal(q.ids, other.ids)
}

// interruption says which read has failed, and how often at its current request.
type interruption struct {
	query    query
	failures int
}

// resumes reports whether the read with the arguments q goes on from i.
func (i interruption) resumes(q query) bool {
	return i.failures <= maxResumptions && i.query.is(q)
}

// lookup is the part of a [halfRead] that needs no type parameters.
type lookup struct {
	interruption
	unsought []string // The IDs that have no answer yet.
}

// failedAt returns l after a Find has failed, and has left these IDs without an answer.
func (l lookup) failedAt(unsought []string) lookup {
	if len(unsought) < len(l.unsought) {
		l.failures = 0
	}

	l.query.ids = slices.Clone(l.query.ids) // A wrapper may use its slice again.
	l.unsought = unsought
	l.failures++
	return l
}

// halfRead is a record with the rows that were found so far. No step has seen it.
type halfRead[S, Row any] struct {
	lookup lookup
	record Record[S, Row]
}

// halfLoaded is a read of [StartFrom] that has found no record, and has then failed in load or in its second read.
type halfLoaded[S any] struct {
	interruption interruption

	foundBefore []string // The IDs that the read ahead of the state has found.
	state       S
	hasState    bool
	read        any // What the second read has left in its own bookmark, or nil.
}

// leaveIn counts a failure of the read with the arguments q, and lets the next attempt go on from h.
func (h *halfLoaded[S]) leaveIn(bookmark *callctx.Bookmark, q query) {
	h.interruption = interruption{query: q, failures: h.interruption.failures + 1}
	bookmark.Leave(*h)
}
