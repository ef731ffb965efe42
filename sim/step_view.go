package sim

import (
	"maps"
	"slices"
	"testing"

	"github.com/goferry/goferry/sim/internal/snapshot"
)

// shown returns the check of a function that makes a view: it calls show with two equal bodies and
// compares the results.
func (k *StepKit[I, ID, B, O]) shown(show func(B) any) func(*testing.T, []I) string {
	return func(t *testing.T, inputs []I) string {
		body, other := k.body(inputs), k.body(inputs)
		now := show(body)
		if !k.equal(body, other) {
			return snapshot.Sprintf("making the view changed the record from %+v to %+v", other, body) + difference("body", other, body)
		}
		var then any
		inAnotherYear(t, func() { then = show(other) })
		if !k.equal(now, then) {
			return snapshot.Sprintf("the view of %+v was %+v, and made again %+v", body, now, then) + difference("view", now, then)
		}
		return ""
	}
}

// rowsByID returns the rows of a body as a map, because stores do not rely on their order.
func (k *StepKit[I, ID, B, O]) rowsByID(body B) any { return maps.Collect(k.Rows(body)) }

func (k *StepKit[I, ID, B, O]) oneRow(_ *testing.T, inputs []I) string {
	rows := map[ID]any{}
	for id, row := range k.Rows(k.body(inputs)) {
		if other, ok := rows[id]; ok {
			return snapshot.Sprintf("the rows %+v and %+v both have the identity %#v", other, row, id) + difference("row", other, row)
		}
		if !slices.ContainsFunc(inputs, func(input I) bool { return k.id(input) == id }) {
			return snapshot.Sprintf("the row %+v has the identity %#v, which no input had", row, id)
		}
		rows[id] = row
	}
	return ""
}

func (k *StepKit[I, ID, B, O]) sameRow(_ *testing.T, inputs []I) string {
	var before map[ID]any
	for _, s := range k.run(inputs) {
		rows, logged := maps.Collect(k.Rows(s.body)), k.logged(s.body)
		for id, row := range before {
			now, ok := rows[id]
			if !ok && k.forgets(s, id) {
				continue
			}
			if logged[id] && !(ok && k.equal(now, row)) {
				return snapshot.Sprintf("the row of %#v was %+v, and after a step with %+v %+v",
					id, row, snapshot.Input(s.input), now) + difference("row", row, now)
			}
		}
		before = rows
	}
	return ""
}
