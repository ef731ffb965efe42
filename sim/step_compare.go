package sim

import (
	"reflect"

	"github.com/goferry/goferry/sim/internal/snapshot"
)

// equal compares two of the user's values. It is reflect.DeepEqual, except where that sees more than
// a step can: the caches of a protobuf message, and the layout of a container that has grown old.
func (k *StepKit[I, ID, B, O]) equal(a, b any) bool {
	if reflect.DeepEqual(a, b) {
		return true
	}

	first, second := snapshot.OfHeld(a), snapshot.OfHeld(b)
	return (k.long || first.HasMessage()) && first.Equal(second)
}

// difference returns the line of a report that says where two values differ, if that can be seen.
func difference(root string, before, after any) string {
	text := snapshot.Difference(root, snapshot.OfHeld(before), snapshot.OfHeld(after))
	if text == "" {
		return ""
	}
	return ".\nThe difference: " + text
}
