package kit

import (
	"strings"

	"github.com/goferry/goferry/failure"
)

// This file has the laws of a view that keeps a checkpoint in place of the record's marker: see [Store].Checkpointed.
//
// A marker is cleared under the record's fence, so a projection of an older record must be refused. A checkpoint is outside
// of that fence, so such a projection may succeed, and these laws judge what it has done. The kit never sees the checkpoint
// itself. It sees whether the record is pending, and with Rows, which rows wait.

// The laws of checkpoints.
var (
	Forwards = Law{"a checkpoint only moves forwards",
		"Compare the stored checkpoint and write the new one in one atomic step (update ... where checkpoint < ?), because the projection of an older record may come last."}
	Covered = Law{"a checkpoint passes only what the view has",
		"Move the checkpoint to the version of the record that was projected, never to the store's latest version, and do so with or after the write of the view. A record must be pending while its version is above the checkpoint, also as Write returns it. If the record has a marker too, clear that last, and only if the store still holds the record."}
	KeepsNewer = Law{"a late projection leaves a newer view as it is",
		"Write the view only if it is older than the record, and compare and write in one atomic step. A condition on the checkpoint, or on the record and its marker, does not protect a view that another request writes. With ForRows, put must leave the rows of other entries alone."}
)

// checkpointAdvice ends the advice of each law that a correct checkpoint breaks.
const checkpointAdvice = " If the record has no marker, because the view keeps a checkpoint that only moves forwards, set Kit.Checkpointed." +
	" Set it too if the view is a second object with the record's version, and Project returns nil when only the marker's write is refused."

// mayHaveAdvanced reports whether an operation that has returned err may have moved the checkpoint. That does not
// show if the record stays pending.
func (s *session) mayHaveAdvanced(op Op, before State, err error) bool {
	projects := op.Kind == Project || op.Kind == Clear
	return s.store.Checkpointed && projects && before.Pending && !failure.IsNotWritten(err)
}

// afterCommit returns the state at which a commit's result was seen, if its record had been read at read. A commit does not
// fetch a checkpoint, so its result has that of the read, and a projection that compares it may be refused.
func (s *session) afterCommit(read stamp) stamp {
	if s.store.Checkpointed {
		return stamp{logs: s.state.logs, marks: read.marks}
	}
	return s.state.stamp
}

// checkCheckpoint checks what a write of a projection has done, whatever it has returned.
func (s *session) checkCheckpoint(who string, op Op, before State) {
	if op.Kind != Project && op.Kind != Put && op.Kind != Clear {
		return
	}

	now := s.state
	passed := without(before.want, now.View)
	if now.Pending {
		passed = without(passed, now.want)
	}
	waitingAgain := without(now.want, before.want)

	switch {
	case !contains(now.View, before.View):
		s.broke(KeepsNewer, "the %s of %s has changed the view from %q to %q", op.Kind, who, before.View, now.View)
	case len(passed) > 0:
		s.broke(Covered, "after the %s of %s the entries %q wait no longer, but the view is %q", op.Kind, who, passed, now.View)
	case now.Pending && !before.Pending:
		s.broke(Forwards, "the record was not pending, and the %s of %s has made it pending again", op.Kind, who)
	case len(waitingAgain) > 0:
		s.broke(Forwards, "the %s of %s has made the entries %q wait again", op.Kind, who, waitingAgain)
	}
}

// lawFor returns law, or its counterpart for a checkpoint if law gives advice on a marker that the store does not have.
func (s *Store) lawFor(law Law) Law {
	if s.Checkpointed && (law == Marker || law == Honest) {
		return Covered
	}
	return s.withoutVainAdvice(law)
}

// withoutVainAdvice returns law without the advice to set Kit.Checkpointed, if that is set already or has no effect.
func (s *Store) withoutVainAdvice(law Law) Law {
	isLogOrOutbox := s.OwnMarks || s.Table != nil
	if s.Checkpointed || isLogOrOutbox {
		law.Fix = strings.TrimSuffix(law.Fix, checkpointAdvice)
	}
	return law
}

// earlyProjections projects three records in their order, each when all have been committed.
func (s *script) earlyProjections() {
	for _, record := range s.threeCommits() {
		s.w2.project(record)
		s.checkIndex(s.ctx)
	}
	s.sweep(s.ctx)
}

// lateProjections projects older records when the view has the newest, and again when a later commit waits.
//
// An older record may overwrite the contents of the view and keep its IDs, so the user's invariant checks this script too.
func (s *script) lateProjections() {
	s.checksContents = s.store.Invariant != nil
	records := s.threeCommits()
	first, second, third := records[0], records[1], records[2]

	s.w2.project(third)
	s.w1.project(third)
	s.w1.project(second)
	s.w1.project(first)
	s.checkIndex(s.ctx)

	s.w2.commit(s.w2.read(), 3)
	s.w1.project(first)
	s.checkIndex(s.ctx)
	s.sweep(s.ctx)
}

// threeCommits returns the records of three commits, of which none is projected.
func (s *script) threeCommits() (records []held) {
	for n := range 3 {
		records = append(records, s.w1.commit(s.w1.read(), n))
	}
	return records
}
