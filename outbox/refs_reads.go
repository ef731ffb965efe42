package outbox

import "github.com/goferry/goferry/internal/store/bundled"

// This file notes which rows the steps of a batch have read. A batch runs all its steps before it inserts any row, so no step
// sees what a trigger does for an input ahead of it. The commit therefore fails if triggers change one of those rows, and a
// ferry splits the batch. See outbox/DESIGN.md#earlier-rows.

// batchReads is what a batch of [NewWithRefs] notes in a [Record], for its commit.
type batchReads struct {
	// ids has the IDs that steps have asked for behind an accepted input. So it stays empty for a single input, and every split
	// comes to an end. It is nil unless the table can have triggers.
	//
	// All copies of the record that was read share it, because a rejection depends on its rows too, but its record is discarded.
	// IDs are only ever added, so a run of the step that is repeated or discarded can at worst add a needless check.
	ids bundled.IDSet

	// hasAccepted says that the batch has accepted an input so far. Each copy of the record has its own.
	hasAccepted bool
}

// newBatchReads returns the notes for a record of table that no step has seen yet. The table need not have a trigger now,
// because only the commit notices a new one.
func newBatchReads[Row any](table Table[Row]) batchReads {
	if !capabilitiesOf(table).hasConstraints {
		return batchReads{}
	}
	return batchReads{ids: bundled.IDSet{}}
}

// note records that a step has asked for the row of id, whether or not there is one.
func (b batchReads) note(id string) {
	if b.ids != nil && b.hasAccepted {
		b.ids[id] = struct{}{}
	}
}
