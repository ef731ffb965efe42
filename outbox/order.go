package outbox

import (
	"strconv"

	"github.com/goferry/goferry/internal/pipeline/deepcopy"
	"github.com/goferry/goferry/internal/pipeline/landed"
)

// A rejected input has no row, so a call that meets it again would decide it behind the inputs that followed it. This file has
// what the record remembers to prevent that. See projected/DESIGN.md#order-after-a-lost-reply.

const (
	maxCommits = 16

	// orderLasts is the number of writes after which a record drops what it remembers, so that a busy key does not keep
	// rewriting the rejections of an old import.
	orderLasts = 10_000
)

// storedOrder is the field "order" of a record: see docs/dev/formats.md. Only a batch with a rejection adds to it, and only if
// the order of its inputs matters.
type storedOrder struct {
	// Commits has the latest commits that a retry may have to recognize: see commitID. At is the version that the last has written.
	Commits digests `json:"commits,omitempty"`
	At      int64   `json:"at,omitempty"`

	// DroppedAt is the last version that has dropped commits to make room.
	DroppedAt int64 `json:"droppedAt,omitempty"`

	// Rejected has the latest rejections of SubmitInOrder, and RejectedAt is the version that has added the last.
	Rejected   rejections `json:"rejected,omitempty"`
	RejectedAt int64      `json:"rejectedAt,omitempty"`

	// NoState says that only rejections have been committed. The record then has no field "state".
	NoState bool `json:"noState,omitempty"`
}

// orderMemory returns the functions through which the fold uses the field.
func (p *pipeline[S, I, Row]) orderMemory() *landed.Memory[I, Record[S, Row], Result[Row]] {
	memory := &landed.Memory[I, Record[S, Row], Result[Row]]{
		StepInOrder:      p.stepInOrder,
		IsRejection:      func(result Result[Row]) bool { return result.Rejection != nil },
		WithProof:        withProof[S, Row],
		MayHaveForgotten: mayHaveForgotten[S, Row],
	}

	if p.config.Window > 0 {
		memory.InWindow = func(read Record[S, Row], input I) bool {
			_, found := read.find(p.id(input))
			return found
		}
	}
	return memory
}

// stepInOrder applies an input of SubmitInOrder, unless r has its rejection. It adds a new rejection to the record.
func (p *pipeline[S, I, Row]) stepInOrder(
	step landed.StepFunc[I, Record[S, Row], Result[Row]], r Record[S, Row], input I,
) (Record[S, Row], Result[Row], bool) {
	if earlier, found := p.earlierRejection(r, input); found {
		return r, Result[Row]{Rejection: p.repeat(earlier, step, r, input)}, false
	}

	next, result, changed := step(r, input)
	if changed {
		return next, result, true
	}

	if result.Rejection != nil {
		id := p.id(input)
		r.rejected = r.rejected.Add(id, newRejection(id, result.Rejection), unbounded)
	}
	return r, result, false
}

// earlierRejection looks for input among the rejections of the record and of the batch. An input that has been accepted since is
// a duplicate instead.
func (p *pipeline[S, I, Row]) earlierRejection(r Record[S, Row], input I) (earlier rejection, found bool) {
	if r.order.Rejected == "" && !r.hasRejected() || r.findErr != nil {
		return earlier, false
	}

	id := p.id(input)
	if _, accepted := r.find(id); accepted {
		return earlier, false
	}

	earlier, found = r.rejected.Find(id)
	if found {
		return earlier, true
	}
	return r.order.Rejected.find(id)
}

// repeat returns the error for an input that was rejected before. That is the step's own if the step gives the same one again.
// The step may also accept the input this time, so it gets a copy of the state.
func (p *pipeline[S, I, Row]) repeat(
	earlier rejection, step landed.StepFunc[I, Record[S, Row], Result[Row]], r Record[S, Row], input I,
) error {
	if p.memory.Unbounded() && !p.isBounded(&r.State) {
		return earlier
	}

	state, copied := deepcopy.State(p.memory, r.State)
	if !copied {
		return earlier
	}
	r.State = state

	_, result, _ := step(r, input)
	if result.Rejection != nil && earlier.matches(result.Rejection) {
		return result.Rejection
	}
	return earlier
}

// hasRejected reports whether the batch that has led to r has new rejections to store.
func (r Record[S, Row]) hasRejected() bool { return r.rejected != rowsByID[rejection]{} }

// hasState reports whether the key has a state of its own. One that has only had rejections is still new.
func (r Record[S, Row]) hasState() bool { return r.token != "" && !r.order.NoState }

func withProof[S, Row any](next Record[S, Row], changed bool) (_ Record[S, Row], mustWrite bool) {
	next.needsProof = true
	next.onlyRejects = !changed
	return next, next.hasRejected()
}

// withNextOrder returns next with the field that its commit is to store.
func withNextOrder[S, Row any](read, next Record[S, Row]) Record[S, Row] {
	order, version := read.order, read.version+1
	if version-order.RejectedAt > orderLasts {
		order.Rejected, order.RejectedAt = "", 0
	}
	if version-max(order.At, order.DroppedAt) > orderLasts {
		order = storedOrder{}
	}

	if next.needsProof {
		order.Commits, order.At = order.Commits.adding(commitID(read, next)).last(maxCommits), version
	}
	if next.hasRejected() {
		order.Rejected, order.RejectedAt = order.Rejected.adding(next.rejected), version
	}
	order.NoState = next.onlyRejects && !read.hasState()

	next.order = order
	next.needsProof, next.onlyRejects, next.rejected = false, false, rowsByID[rejection]{}
	return next
}

// shrunk returns the field of the record with this version, after it has forgotten the older half of its rejections, or else
// its older commits. It keeps what that version has added, which includes so many rejections.
func (o storedOrder) shrunk(version int64, rejections int) storedOrder {
	if fewer := o.Rejected.halved(rejections); len(fewer) < len(o.Rejected) {
		o.Rejected = fewer
		if fewer == "" {
			o.RejectedAt = 0
		}
		return o
	}

	switch commits := itemsOf(string(o.Commits)); {
	case o.At < version && len(commits) > 0:
		o.Commits, o.At, o.DroppedAt = "", 0, version
	case len(commits) > 1:
		o.Commits, o.DroppedAt = o.Commits.last(1), version
	}
	return o
}

// commitID identifies the commit that turns read into next. Whichever process makes it, the key passes through the same states.
func commitID[S, Row any](read, next Record[S, Row]) string {
	text := strconv.AppendQuote(nil, read.token)
	for _, ids := range [][]string{addedIDs(read, next), next.rejected.IDs()} {
		text = append(text, ';')
		for _, id := range ids {
			text = strconv.AppendQuote(text, id)
		}
	}
	return digestOf(string(text))
}

func addedIDs[S, Row any](read, next Record[S, Row]) []string {
	return next.outbox.IDs()[len(read.outbox.IDs()):]
}

// hasLanded is the landed.Proof of the fold.
func hasLanded[S, Row any](_ Table[Row], read, next, now Record[S, Row]) []string {
	if !now.order.Commits.has(commitID(read, next)) {
		return nil
	}
	return append([]string{}, addedIDs(read, next)...)
}

// mayHaveForgotten reports whether now has all that next has added to read, after writes that may have dropped the proof.
func mayHaveForgotten[S, Row any](read, next, now Record[S, Row]) bool {
	for _, id := range addedIDs(read, next) {
		if _, stored := now.find(id); !stored {
			return false
		}
	}
	return now.version-read.version > maxCommits || now.order.DroppedAt > read.version
}
