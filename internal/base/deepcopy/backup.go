package deepcopy

import "reflect"

// Backup is the contents that some maps, slices and variables had. It lets a step run again on inputs whose memory it has
// changed, without giving the step copies, whose pointers would have another identity. The zero value is empty.
type Backup struct {
	memory *Memory
	seen   map[reference]bool
	parts  []savedPart
}

// savedPart is a pointer, a map or a slice, and one that refers to a shallow copy of its target.
type savedPart struct{ live, saved reflect.Value }

// Backup saves the memory of m's kinds that the elements of the slice inputs refer to. Memory that several of them share is
// saved once.
func (m *Memory) Backup(inputs reflect.Value) Backup {
	if !m.Overlaps(inputs.Type().Elem()) {
		return Backup{}
	}

	b := Backup{memory: m, seen: make(map[reference]bool, inputs.Len())}
	b.saveElements(inputs, place{whole: true, private: true})
	return b
}

// BackupError saves the memory of m's kinds that err, or an error that it wraps, refers to.
func (m *Memory) BackupError(err error) (_ Backup, found bool) {
	if !m.Overlaps(reflect.TypeOf(err)) {
		return Backup{}, false
	}

	b := m.Backup(reflect.ValueOf([]error{err}))
	return b, len(b.parts) > 0
}

// place is where in an input a value lies.
type place struct {
	depth int  // the references on the way
	whole bool // The value is the input itself, or an error.

	// private says that unexported fields count. They do not behind a pointer that may be a client or a logger.
	private bool
}

// save adds what the addressable v refers to.
func (b *Backup) save(v reflect.Value, at place) {
	if !b.memory.Overlaps(v.Type()) || at.depth > maxDepth {
		return
	}

	switch v.Kind() {
	case reflect.Struct:
		at.whole = false
		for i := range v.NumField() {
			field := v.Field(i)
			if field.CanSet() || at.private {
				b.save(settable(field), at)
			}
		}
	case reflect.Array:
		b.saveElements(v, at)
	case reflect.Interface:
		at.whole = at.whole || v.Type() == reflect.TypeFor[error]()
		if !v.IsNil() && b.memory.Overlaps(v.Elem().Type()) {
			b.save(variableOf(v.Elem()), at)
		}
	default:
		b.saveReference(v, at)
	}
}

func (b *Backup) saveElements(v reflect.Value, at place) {
	if !b.memory.Overlaps(v.Type().Elem()) {
		return
	}
	for i := range v.Len() {
		b.save(v.Index(i), at)
	}
}

func (b *Backup) saveReference(v reflect.Value, at place) {
	ref := referenceOf(v)
	if v.IsNil() || b.seen[ref] {
		return
	}
	b.seen[ref] = true

	isTarget := b.memory.targets[targetOf(v.Type())]
	if isTarget {
		b.parts = append(b.parts, savedPart{live: variableOf(v), saved: shallowCopy(v)})
	}

	isInput := at.whole
	at.whole = false
	at.depth++

	switch {
	case v.Kind() == reflect.Pointer:
		at.private = isTarget || isInput
		b.save(v.Elem(), at)
	case v.Kind() == reflect.Slice:
		b.saveElements(v, at)
	case b.memory.Overlaps(v.Type().Elem()):
		for entries := v.MapRange(); entries.Next(); {
			b.save(variableOf(entries.Value()), at)
		}
	}
}

// changed costs no more than the shallow copy did, because DeepEqual does not follow references that are the same.
func (p savedPart) changed() bool { return !reflect.DeepEqual(p.live.Interface(), p.saved.Interface()) }

func (p savedPart) restore() {
	if p.live.Kind() == reflect.Map {
		p.live.Clear()
	}
	copyTarget(p.live, p.saved)
}

// Changed reports whether any of the memory differs from what was saved.
func (b *Backup) Changed() bool {
	for _, part := range b.parts {
		if part.changed() {
			return true
		}
	}
	return false
}

// Restore writes the saved contents back into the memory that has changed.
func (b *Backup) Restore() {
	for _, part := range b.parts {
		if part.changed() {
			part.restore()
		}
	}
}
