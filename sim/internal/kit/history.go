package kit

import (
	"slices"
	"strings"
)

// History is what happened to one key.
type History struct {
	Key   any
	Steps []Step
	ids   []any // The identities, by their numbers.
}

// Step is one thing that happened.
type Step struct {
	// Who is the process that did it.
	Who string
	// Op is the kind of the operation, and IDs are its entries. Op is empty if the step is no
	// operation.
	Op  string
	IDs []any
	// Event says what was unusual.
	Event string
	// Answer is what the store returned, as text. Answered are the ids that it returned, nil if
	// there are none.
	Answer   string
	Answered []any
	// Returned is what the call returned that ended after this step.
	Returned string
	// After is the state of the store after the step.
	After State
	// Out are the delayed writes that have not happened yet.
	Out []string
}

// Name returns the name of the option of [Play] that leads to the step.
func (s Step) Name() string {
	if s.Event == landsLate {
		return s.Who + "'s " + s.Op + " lands"
	}
	return strings.TrimSpace(s.Who + " " + s.Op + " " + s.Event)
}

// IsFault reports whether a fault or a crash was injected into the step.
func (s Step) IsFault() bool { return s.Event != "" && s.Event != landsLate }

// State is what the store holds for the key: the log and the view, and how often the log and the
// marker have changed.
type State struct {
	Log, View []any
	Pending   bool
	stamp
	want       []any
	dropped    []any // The entries of Log that only the view still has.
	parked     bool
	checkpoint int64
}

// Writes returns how many changes there have been.
func (s State) Writes() int { return s.logs + s.marks }

// Numbers returns the numbers of ids. An id that belongs to an input has the number of the input,
// and any other gets the next free number.
func (h *History) Numbers(ids []any) []int {
	ns := make([]int, len(ids))
	for i, id := range ids {
		n := slices.Index(h.ids, id)
		if n < 0 {
			n = len(h.ids)
			h.ids = append(h.ids, id)
		}
		ns[i] = n
	}
	return ns
}

// ID returns the id with a number.
func (h *History) ID(n int) any { return h.ids[n] }

func newHistory(store *Store, key any) *History {
	h := &History{Key: key}
	for n := range 5 { // The simulation has five inputs.
		h.ids = append(h.ids, store.ID(key, n))
	}
	return h
}

// stamp is a version of the record, made from the changes that can be seen from outside.
type stamp struct{ logs, marks int }

// firstLine returns the first line of an error, which fits into a table.
func firstLine(err error) string {
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}
