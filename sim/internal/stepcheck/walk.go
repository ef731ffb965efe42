package stepcheck

import (
	"cmp"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/sim/internal/kit"
	"github.com/goferry/goferry/sim/internal/reach"
	"github.com/goferry/goferry/sim/internal/snapshot"
)

// walk is the [reach.Walk] of an outbox. It moves along one branch of a model.
type walk[S, I, Row any] struct {
	subject Subject[S, I, Row]
	model   *model[S, I, Row]
	at      *node
	broken  *kit.Violation
}

func (s Subject[S, I, Row]) newWalk(t *testing.T) *walk[S, I, Row] {
	m := s.newModel(t)
	m.kept = map[purpose]*ledger[S, Row]{}
	return &walk[S, I, Row]{subject: s, model: m, at: m.root()}
}

// Inputs implements [reach.Walk].
func (w *walk[S, I, Row]) Inputs() *rapid.Generator[I] {
	if w.subject.InputFor == nil {
		return w.subject.Inputs
	}

	var state S
	l := w.model.ledgerAt(w.at, forStoring)
	if len(w.at.entries) > 0 {
		state, _ = readBack(w.model.states, l.state) // The move to this node has checked that.
	}
	_ = w.model.readRowsBack(l) // Likewise.
	return cmp.Or(w.subject.InputFor(state, slices.Clone(l.storedRows)), w.subject.Inputs)
}

// Apply implements [reach.Walk].
func (w *walk[S, I, Row]) Apply(value I) (reach.Verdict, bool) {
	if w.broken != nil {
		return reach.Rejected, false
	}

	m := w.model
	in := input[I]{value: value, drawn: snapshot.Of(value), id: w.subject.Write.Fold.ID(value)}
	m.inputs = append(m.inputs, in)

	if _, duplicate := w.at.rowOf(in.id); duplicate {
		w.subject.Tally.Count(value, reach.Duplicate, nil)
		return reach.Duplicate, true
	}

	m.moves = nil // A walk never returns to a node, and their snapshots would fill the memory.
	v, violation := m.move(w.at, len(m.inputs)-1)
	if violation != nil {
		w.broken = violation
		return reach.Rejected, false
	}

	w.at = v.to
	verdict := answer{rejection: v.result.rejection}.verdict()
	if v.declined {
		w.subject.Tally.CountDeclined(value, v.result.row)
	} else {
		w.subject.Tally.Count(value, verdict, v.result.rejection)
	}
	return verdict, true
}

// State implements [reach.Walk].
func (w *walk[S, I, Row]) State() snapshot.Value { return w.at.stored }

// End implements [reach.Walk].
func (w *walk[S, I, Row]) End() *kit.Violation {
	if w.broken != nil {
		return w.broken
	}

	for i, row := range w.model.ledgerAt(w.at, forDeciding).rows {
		made := w.at.entries[i]
		if now := snapshot.Of(row); !now.Equal(made.row) {
			return broke(pure, "a later step changed the row of %s: %s", reach.NameOf(made.input), snapshot.Difference("row", made.row, now))
		}
	}
	return nil
}
