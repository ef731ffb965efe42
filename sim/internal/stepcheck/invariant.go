package stepcheck

import (
	"cmp"
	"slices"

	"github.com/goferry/goferry/sim/internal/kit"
	"github.com/goferry/goferry/sim/internal/reach"
	"github.com/goferry/goferry/sim/internal/snapshot"
)

// explainInvariant returns the violation for err, which the invariant has returned for the read-back copy of l after v.
func (m *model[S, I, Row]) explainInvariant(v *move, l *ledger[S, Row], err error) *kit.Violation {
	earlierRows := snapshot.Of(l.rows[:len(l.rows)-1])
	lastRow := v.result.row.Cut(maxCulprit)

	switch {
	case m.checkInvariant(l.state, slices.Clone(l.rows)) != nil:
		return broke(reach.Holds, "%s.\nAfter %s the state is %s,\nthe last row is %s,\nand the earlier rows are %v",
			reach.ErrorText(err), snapshot.Sprintf("%v", namesOf(v.to.entries)), v.to.stored.Cut(maxCulprit), lastRow, earlierRows)
	case !v.to.stored.Equal(v.result.state):
		return broke(preserved, "when the state is read back, %s. That breaks the invariant: %s",
			snapshot.Difference("state", v.result.state, v.to.stored), reach.ErrorText(err))
	}
	return broke(holdsWhenStored, "%s. The invariant holds until the state and the rows are read back from JSON.\nThe last row is %s",
		reach.ErrorText(err), lastRow)
}

// checkTableRows gives the invariant the rows that the user's table has returned, by ID. They equal those of the model,
// except in what comparisons ignore.
func (h *history[S, I, Row]) checkTableRows(state S, found map[string]Row) {
	var rows []Row
	for _, e := range h.committed.entries {
		rows = append(rows, found[e.id])
	}

	stateCopy, stateErr := readBack(h.model.states, state)
	copies, rowsErr := readBack(h.model.rows, rows)
	if err := cmp.Or(stateErr, rowsErr); err != nil {
		h.fail(agrees, "the table's state and rows cannot be copied through JSON: %s", reach.ErrorText(err))
		return
	}

	// A copy hides some of what a column does, such as respacing raw JSON. But a table in memory may share its rows with
	// the inputs, so only an invariant that has left the copies alone gets the rows themselves.
	before := snapshot.Of(copies)
	err := h.model.checkInvariant(stateCopy, slices.Clone(copies))
	if snapshot.Of(copies).Equal(before) {
		err = h.model.checkInvariant(state, slices.Clone(rows))
	}

	if err != nil {
		h.fail(holdsWhenStored, "%s. The invariant holds until the state and the rows are read back from Table.\nThe rows are %s",
			reach.ErrorText(err), snapshot.Of(rows).Cut(maxCulprit))
	}
}
