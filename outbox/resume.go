package outbox

import (
	"reflect"
	"slices"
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

// halfRead is a record for which not all IDs have been looked up yet. No step has seen it.
type halfRead[S, Row any] struct {
	query    query
	record   Record[S, Row] // with the rows that were found so far
	unsought []string
	failures int // of the next Find
}

// halfLoaded is a state of [StartFrom] whose second read has failed.
type halfLoaded[S any] struct {
	query       query
	foundBefore []string // The IDs that the read ahead of the state has found.
	state       S
	read        any // What the second read has left in its own bookmark, or nil.
	failures    int
}

// failedAt returns h after a Find has failed, and left these IDs without an answer.
func (h halfRead[S, Row]) failedAt(unsought []string) halfRead[S, Row] {
	if len(unsought) < len(h.unsought) {
		h.failures = 0
	}

	h.query.ids = slices.Clone(h.query.ids) // A wrapper may use its slice again.
	h.unsought = unsought
	h.failures++
	return h
}

func (h halfRead[S, Row]) resumes(q query) bool {
	return h.failures <= maxResumptions && h.query.is(q)
}
func (h halfLoaded[S]) resumes(q query) bool {
	return h.failures <= maxResumptions && h.query.is(q)
}
