package fold

import (
	"reflect"
	"sync"
	"unsafe"

	"github.com/goferry/goferry/internal/pipeline/landed"
)

// This file makes a Recent hold the inputs of the batch that is being applied.
//
// A retry after a lost reply recognizes its inputs only if the record remembers all of them. If it misses the first one, it
// applies that again, which evicts the second, and so on. Step cannot prevent that, because it does not know the batch. So
// the call puts a hold on each Recent of the record before it calls Step, and releases them before it writes the record.
//
// The Recents are found by their offsets in the record. Setting them through package reflect would move the record of every
// fold to the heap, also of those that have no Recent.

// hold is the part of a Recent that keeps it from evicting the inputs of a batch. It is zero outside a batch.
type hold struct {
	batch *heldBatch
	added int // The number of IDs that this Recent has gained in the batch.
}

// heldBatch describes the batch that a call is applying. It is zero afterwards, so that it has no effect on a Recent that Step
// has copied to a place where the call cannot release it.
type heldBatch struct {
	ids any // A map[ID]bool, with the ID of the FoldWrite. A Recent may have another type of ID.

	// atLeast is the size of the batch if an earlier write of the call may have landed, and otherwise zero. The
	// retry must not evict the IDs of that write.
	atLeast int
}

// countAdded counts an ID that the Recent has gained, and returns how many of its newest IDs it must keep for the batch.
// Counting protects a Recent whose IDs are not those of the FoldWrite.
func (h *hold) countAdded() (keep int) {
	if h.batch == nil || h.batch.ids == nil {
		*h = hold{}
		return 0
	}

	h.added++
	return max(h.added, h.batch.atLeast)
}

// heldIDs returns the IDs of the batch that h is for. It returns nil if there is no batch, or if its IDs have another type.
func heldIDs[ID comparable](h hold) map[ID]bool {
	if h.batch == nil {
		return nil
	}
	ids, _ := h.batch.ids.(map[ID]bool)
	return ids
}

// holder puts the holds of one batch on a record. The zero value does nothing.
type holder struct {
	batch   *heldBatch
	offsets []uintptr // of the holds in a record
}

// newHolder returns the holder for the call's batch. Logs and outboxes, which have a proof, find duplicates themselves and
// need none.
func (c *call[R, E, K, I, ID, S, O]) newHolder() holder {
	if len(c.inputs) == 1 || landed.ProofOf(c.f) != nil {
		return holder{}
	}

	offsets := offsetsOfHolds(reflect.TypeFor[S]())
	if len(offsets) == 0 {
		return holder{}
	}

	ids := make(map[ID]bool, len(c.inputs))
	for i, input := range c.inputs {
		c.status.steppingInput = i + 1 // If the user's function panics, only this input must fail.
		ids[c.f.ID(input)] = true
	}
	c.status.steppingInput = 0

	batch := &heldBatch{ids: ids}
	if c.status.Unknown {
		batch.atLeast = len(c.inputs)
	}
	return holder{batch: batch, offsets: offsets}
}

// putHolds is called before the Step of each input, whose index it takes. An earlier Step may have replaced a Recent, as when
// it sets up a new record. The new one then counts every earlier input as added.
func putHolds[S any](h holder, record *S, index int) {
	for _, offset := range h.offsets {
		if at := holdAt(record, offset); at.batch != h.batch {
			*at = hold{batch: h.batch, added: index}
		}
	}
}

// releaseHolds ends the batch. It also releases the results, which may be copies of the record.
func releaseHolds[S, O any](h holder, record *S, outs []O) {
	if h.batch == nil {
		return
	}
	*h.batch = heldBatch{}

	for _, offset := range h.offsets {
		*holdAt(record, offset) = hold{}
	}
	for _, offset := range offsetsOfHolds(reflect.TypeFor[O]()) {
		for i := range outs {
			*holdAt(&outs[i], offset) = hold{}
		}
	}
}

// holdAt returns a hold inside *value. offset must be one of the offsetsOfHolds of T.
func holdAt[T any](value *T, offset uintptr) *hold {
	return (*hold)(unsafe.Add(unsafe.Pointer(value), offset))
}

// offsetsByType caches offsetsOfHolds. It maps a reflect.Type to a []uintptr.
var offsetsByType sync.Map

// offsetsOfHolds returns the offsets of the holds in a value of type t, at any depth of structs and arrays. It follows no
// pointer, slice or map, because other records may share what those lead to.
func offsetsOfHolds(t reflect.Type) []uintptr {
	if known, ok := offsetsByType.Load(t); ok {
		return known.([]uintptr)
	}

	var offsets []uintptr
	switch {
	case t == reflect.TypeFor[hold]():
		offsets = []uintptr{0}

	case t.Kind() == reflect.Struct:
		for field := range t.Fields() {
			for _, offset := range offsetsOfHolds(field.Type) {
				offsets = append(offsets, field.Offset+offset)
			}
		}

	case t.Kind() == reflect.Array:
		for _, offset := range offsetsOfHolds(t.Elem()) {
			for i := range uintptr(t.Len()) {
				offsets = append(offsets, i*t.Elem().Size()+offset)
			}
		}
	}

	offsetsByType.Store(t, offsets)
	return offsets
}
