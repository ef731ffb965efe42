package stepcheck

import (
	"fmt"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim/internal/snapshot"
)

// decision is what one call of the step did. Only an accepted input has a state and a row.
type decision struct {
	state, row snapshot.Value
	rejection  error
	panicked   error
}

// equal ignores the text of a rejection, which is not stored, and may have an address or the name of a zone.
func (d decision) equal(other decision) bool {
	return d.state.Equal(other.state) && d.row.Equal(other.row) && (d.panicked == nil) == (other.panicked == nil)
}

func (d decision) String() string {
	switch {
	case d.panicked != nil:
		return errorText(d.panicked)
	case d.rejection != nil:
		return "the rejection " + errorText(d.rejection)
	}
	return fmt.Sprintf("the state %v and the row %v", d.state, d.row)
}

// ledger is a state and the rows that led to it, as the user's own values.
type ledger[S, Row any] struct {
	state S
	rows  []Row
}

// apply calls the step with input n, and updates l if it accepts that.
func (m *model[S, I, Row]) apply(l *ledger[S, Row], n int) (rejection, panicked error) {
	defer failure.Recover(&panicked)

	// This record knows no IDs, so the pipeline passes every input on to the user's step.
	next, result, accepted := m.step(outbox.Record[S, Row]{State: l.state}, m.inputs[n].value)
	if accepted {
		l.state = next.State
		l.rows = append(l.rows, result.Row)
	}
	return result.Rejection, nil
}

// decide is apply with a snapshot of the result.
func (m *model[S, I, Row]) decide(l *ledger[S, Row], n int) decision {
	rejection, panicked := m.apply(l, n)
	if rejection != nil || panicked != nil {
		return decision{rejection: rejection, panicked: panicked}
	}
	return decision{state: snapshot.Of(l.state), row: snapshot.Of(l.rows[len(l.rows)-1])}
}

// replay makes the values of a node again, which is the only way to copy them exactly.
func (m *model[S, I, Row]) replay(at *node) *ledger[S, Row] {
	l := &ledger[S, Row]{}
	for _, accepted := range at.entries {
		_, _ = m.apply(l, accepted.input) // If the step decides otherwise now, its next result differs too.
	}
	return l
}
