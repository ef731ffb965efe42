package jsonvalue

import "reflect"

// JSON writes a part once for each path that leads to it. So 25 nodes that each refer twice to the next take a kilobyte, and
// stand for hundreds of megabytes. A check bounds such repetition separately from the size, because a value that is just large
// has already taken its memory, and a store may well accept it.

const (
	// maxRepeated bounds the JSON of the parts that a value has more than once. PostgreSQL takes no more in a whole write.
	maxRepeated = 128 << 20

	// A check notes only the parts of at least minNoted bytes, and only after its first notedAfter bytes. So an ordinary value
	// costs no allocation, and the notes of a large one take less memory than its JSON.
	minNoted   = 1 << 10
	notedAfter = 8 << 20
)

// repeats is what a [budget] knows about the parts that it has met before.
type repeats struct {
	noted    map[identity]notedPart
	repeated int // the bytes of the noted parts, for each time that they were met again
	deepest  int // the greatest sum of levels and hops in the current shared part
}

// identity tells apart the parts that a value can have more than once. One of its fields is set.
type identity struct {
	reference

	// boxed is a struct or an array in an interface. It has no address that package reflect would give out, but equal
	// Values refer to the same memory.
	boxed reflect.Value
}

// notedPart is the result of a walk over one part.
type notedPart struct {
	bytes  int
	height int // the levels and hops inside the part
	value  any // The result of a ForJSON must stay alive, or another could get its address.
}

// spendShared is spendParts for a part that the value may have more than once. It walks a noted part only the first time.
func (b *budget) spendShared(id identity, v reflect.Value, l *layout, levels, hops int) error {
	depth := levels + hops
	if b.noted != nil {
		if part, ok := b.noted[id]; ok {
			return b.spendAgain(part, depth)
		}
	}

	before, outerDeepest := b.spent, b.deepest
	b.deepest = depth
	if err := b.spendParts(v, l, levels, hops); err != nil {
		return err
	}

	if bytes := b.spent - before; bytes >= minNoted && b.spent > notedAfter && v.CanInterface() {
		b.note(id, notedPart{bytes: bytes, height: b.deepest - depth, value: v.Interface()})
	}
	b.deepest = max(b.deepest, outerDeepest)
	return nil
}

func (r *repeats) note(id identity, part notedPart) {
	if r.noted == nil {
		r.noted = map[identity]notedPart{}
	}
	r.noted[id] = part
}

// spendAgain takes the size of a noted part that is met once more, at depth.
func (b *budget) spendAgain(part notedPart, depth int) error {
	b.deepest = max(b.deepest, depth+part.height)
	if b.deepest > MaxDepth+maxHops { // One of the two is exceeded. The encoder's stack holds anything less.
		return ErrTooDeep
	}
	if err := b.take(part.bytes); err != nil {
		return err
	}

	b.repeated += part.bytes
	if b.repeated > maxRepeated {
		return ErrRepetitive
	}
	return nil
}
