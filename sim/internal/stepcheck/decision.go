package stepcheck

import (
	"fmt"
	"reflect"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim/internal/reach"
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
		return reach.ErrorText(d.panicked)
	case d.rejection != nil:
		return "the rejection " + reach.ErrorText(d.rejection)
	}
	return fmt.Sprintf("the state %v and the row %v", d.state, d.row)
}

// contrast says how another decision on the same input differs from d.
func (d decision) contrast(other decision) string {
	switch {
	case !d.accepts() || !other.accepts():
		return fmt.Sprintf("it gave %v, and now gives %v", d, other)
	case !d.state.Equal(other.state):
		return snapshot.Difference("next", d.state, other.state)
	}
	return snapshot.Difference("row", d.row, other.row)
}

func (d decision) accepts() bool { return d.rejection == nil && d.panicked == nil }

// holdsNil reports whether err is a nil value of a concrete type.
func holdsNil(err error) bool {
	switch v := reflect.ValueOf(err); v.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		return v.IsNil()
	}
	return false
}

// ledger is a state and the rows that led to it, as the user's own values.
type ledger[S, Row any] struct {
	state S
	rows  []Row

	storedRows []Row // The first of rows, as a reader gets them.

	earlier outbox.Record[S, Row] // If the step can read rows, they all wait in this record. Otherwise it is zero.
}

// apply calls the step with input n, and updates l if it accepts that.
func (m *model[S, I, Row]) apply(l *ledger[S, Row], n int) (rejection, panicked error) {
	defer failure.Recover(&panicked)

	// This record does not know the input's ID, so the pipeline passes the input on to the user's step.
	record := l.earlier
	record.State = l.state

	next, result, accepted := m.step(record, m.inputs[n].value)
	if accepted && m.readsRows {
		l.earlier = next
	}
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

// purpose is what a ledger is needed for. Ledgers of different purposes share no memory that the step has made.
type purpose int

const (
	forDeciding purpose = iota
	forStoring
	forThePast
	forTheFuture
)

// ledgerAt makes the values of a node by applying its inputs again, which is the only way to copy them exactly.
// A walk goes on from the last ledger of the same purpose, so its calls of the step grow only with its length.
func (m *model[S, I, Row]) ledgerAt(at *node, p purpose) *ledger[S, Row] {
	l := m.kept[p]
	if l == nil || len(l.rows) > len(at.entries) {
		l = &ledger[S, Row]{}
	}
	if m.isWalk() {
		m.kept[p] = l
	}

	for _, accepted := range at.entries[len(l.rows):] {
		_, _ = m.apply(l, accepted.input) // If the step decides otherwise now, its next result differs too.
	}
	return l
}

// readRowsBack brings l.storedRows up to date.
func (m *model[S, I, Row]) readRowsBack(l *ledger[S, Row]) error {
	rows, err := readBack(m.rows, l.rows[len(l.storedRows):])
	l.storedRows = append(l.storedRows, rows...)
	return err
}
