// Package snapshot records a user's value, so that it can be printed and compared after the value has changed.
//
// reflect.DeepEqual is too strict for values that pass through JSON, and their JSON hides the fields that get lost.
// Snapshots ignore only these differences:
//
//   - nil or empty, and the sign of a zero;
//   - the zone and the monotonic reading of a time;
//   - the type of what an any holds;
//   - unexported fields with the tag `json:"-"`;
//   - the caches of a protobuf message, which even its readers fill;
//   - in a type that marshals itself, whatever is neither an exported field nor in its JSON, and the order of that JSON.
package snapshot

import (
	"reflect"
	"slices"
	"strings"
)

// Value is a value as it was at one moment. The zero Value equals no snapshot.
type Value struct {
	root       *node
	hash       uint64
	hasMessage bool
}

// Of returns a snapshot of v.
func Of[T any](v T) Value { return of(reflect.ValueOf(&v).Elem()) }

// OfHeld returns the snapshot that [Of] makes of what v holds.
func OfHeld(v any) Value {
	if v == nil {
		return Of(v)
	}
	return of(reflect.ValueOf(v))
}

func of(v reflect.Value) Value {
	var r recorder
	root := r.record(v)
	return Value{root: &root, hash: root.hash, hasMessage: r.sawMessage}
}

// Text returns all of v on one line, much as %+v does. It follows pointers, and quotes strings.
func Text[T any](v T) string { return Of(v).root.String() }

// Equal reports whether two values are the same, apart from what the package ignores.
func (v Value) Equal(other Value) bool { return v.hash == other.hash }

// HasMessage reports whether the value includes a protobuf message.
func (v Value) HasMessage() bool { return v.hasMessage }

// Size returns about how long the [Text] of the value is.
func (v Value) Size() int {
	if v.root == nil {
		return 0
	}
	return v.root.size()
}

// String returns the [Text] of the value, without its middle if it is long.
func (v Value) String() string {
	if v.root == nil {
		return ""
	}
	return Shorten(v.root.String(), maxValue)
}

// node is a part of a value.
type node struct {
	shape shape
	name  string // The field or the map key under which the parent has this node.
	text  string
	parts []node

	// hash covers all that counts in a comparison.
	hash uint64
	// remark is what neither the hash nor the text shows, although a step can see it.
	remark string
}

type shape uint8

const (
	leaf      shape = iota
	structure       // Its text is its JSON, if it marshals itself.
	list
	mapping // Its parts are in no order.
	boxed   // An interface. Its text is the type of its only part.
)

func (n node) size() int {
	size := len(n.name) + len(n.text) + 1
	for _, part := range n.parts {
		size += part.size()
	}
	return size
}

func (n node) String() string {
	parts := make([]string, len(n.parts))
	for i, part := range n.parts {
		parts[i] = part.String()
		if n.shape == structure || n.shape == mapping {
			parts[i] = part.name + ":" + parts[i]
		}
	}

	switch n.shape {
	case structure:
		fields := "{" + strings.Join(parts, " ") + "}"
		if n.text != "" {
			return fields + " as " + n.text
		}
		return fields
	case list:
		return "[" + strings.Join(parts, " ") + "]"
	case mapping:
		slices.Sort(parts)
		return "map[" + strings.Join(parts, " ") + "]"
	case boxed:
		return n.text + "(" + parts[0] + ")"
	}
	return n.text
}
