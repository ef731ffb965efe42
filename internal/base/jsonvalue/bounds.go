package jsonvalue

import (
	"errors"
	"reflect"
)

// The errors of [CheckBounds].
var (
	ErrTooLong    = errors.New("the value is too long")
	ErrTooDeep    = errors.New("the value is nested too deeply, or refers to itself")
	ErrRepetitive = errors.New("the value refers to the same parts so often that JSON would repeat more than 128 MiB of them")
)

// MaxBytes is the size limit of a value that has no lower one. It is more than any bundled database stores in one row.
const MaxBytes = 1 << 30

// maxHops bounds the pointers, interfaces and embedded structs on one path. They add no level to the
// JSON, but can form a cycle.
const maxHops = 10 * MaxDepth

// CheckBounds returns an error if the encoding of v is certain to exceed maxBytes or [MaxDepth], or to repeat too much: see
// [ErrRepetitive]. It stops at the first excess, so it is safe for huge and cyclic values. encoding/json has no such check:
// it overflows the stack on a deep value, and notices a cycle only after it has written it hundreds of times.
//
// CheckBounds underestimates, and cannot see into most types that marshal themselves, so check the encoding too.
func CheckBounds(v reflect.Value, maxBytes int) error {
	b := budget{limit: maxBytes, countsKeys: true}
	return b.spendDynamic(v, 0, 0)
}

// BoundsOf returns [CheckBounds] with [MaxBytes] for values of type t, but does not count the keys of maps. It precedes every
// encoding, and visiting them would add a tenth to that of a map of numbers.
func BoundsOf(t reflect.Type) func(v reflect.Value) error {
	l := layoutOf(t)

	return func(v reflect.Value) error {
		b := budget{limit: MaxBytes}
		return b.spendValue(v, l, 0, 0)
	}
}

// checkNesting is [CheckBounds] for only those parts of v whose type [Nests].
func checkNesting(v reflect.Value) error {
	b := budget{limit: MaxBytes, onlyNesting: true}
	return b.spendDynamic(v, 0, 0)
}

// budget is the state of one check.
type budget struct {
	limit       int
	spent       int  // a lower bound on the JSON of the parts so far
	countsKeys  bool // The keys of maps are visited.
	onlyNesting bool // Parts that cannot nest are skipped.

	// landmark is a reference on the path to the current part. To meet it again proves a cycle. It is replaced each time the
	// depth has doubled, so a cycle is found within a few rounds and without a set (Brent's algorithm).
	landmark      reference
	landmarkDepth int

	repeats
}

// reference identifies a pointer, a map or a slice.
type reference struct {
	address uintptr
	length  int
	layout  *layout
}

// take adds bytes to b, and fails if that exceeds its limit.
func (b *budget) take(bytes int) error {
	if bytes > b.limit-b.spent {
		return ErrTooLong
	}
	b.spent += bytes
	return nil
}

// spendDynamic is spendValue for a value whose layout is not known yet, and which may be the content of a nil interface.
func (b *budget) spendDynamic(v reflect.Value, levels, hops int) error {
	switch kind := v.Kind(); {
	case kind == reflect.Invalid:
		return b.take(len("null"))
	case isScalar(kind):
		return b.take(1)
	}

	l := layoutOf(v.Type())
	if kind := v.Kind(); l.nests && (kind == reflect.Struct || kind == reflect.Array) {
		return b.spendShared(identity{boxed: v}, v, l, levels, hops) // The copies of an interface share such a value.
	}
	return b.spendValue(v, l, levels, hops)
}

// spendValue takes a lower bound on the encoded size of v, whose layout is l. levels is the number of JSON objects and arrays
// around v, and hops counts what maxHops limits.
func (b *budget) spendValue(v reflect.Value, l *layout, levels, hops int) error {
	switch {
	case levels > MaxDepth || hops > maxHops:
		return ErrTooDeep
	case l.fixed || b.onlyNesting && !l.nests:
		return b.take(l.least)
	case l.record:
		return b.spendFields(v, l, levels, hops)
	case l.text:
		return b.take(len(`""`) + v.Len())
	case l.raw:
		return b.take(v.Len())
	case l.nests && l.refers && !v.IsNil():
		return b.spendReference(v, l, levels, hops)
	}
	return b.spendParts(v, l, levels, hops)
}

// spendParts is spendValue for a value that consists of others.
func (b *budget) spendParts(v reflect.Value, l *layout, levels, hops int) error {
	b.deepest = max(b.deepest, levels+hops)

	switch kind := v.Kind(); {
	case l.opaque && v.CanInterface():
		parts, _ := PartsOf(v)
		if !parts.IsValid() {
			return nil
		}
		return b.spendValue(parts, layoutOf(parts.Type()), levels, hops+1)
	case l.opaque:
		return nil // The size is unknown.
	case kind == reflect.Struct:
		return b.spendFields(v, l, levels, hops)
	case kind == reflect.Slice, kind == reflect.Array:
		return b.spendElements(v, l.elem(), levels+1, hops)
	case kind == reflect.Map:
		return b.spendEntries(v, l, levels+1, hops)
	case kind == reflect.Pointer && !v.IsNil():
		return b.spendValue(v.Elem(), l.elem(), levels, hops+1)
	}
	return b.spendDynamic(v.Elem(), levels, hops+1) // v is an interface, or a nil pointer.
}

// spendReference is spendValue for a pointer, a slice or a map that can be part of a cycle. Without the landmark, the cycle
// would be walked thousands of times, with everything that hangs on it.
func (b *budget) spendReference(v reflect.Value, l *layout, levels, hops int) error {
	ref := reference{address: v.Pointer(), layout: l}
	if v.Kind() == reflect.Slice {
		ref.length = v.Len()
	}
	if ref == b.landmark {
		return ErrTooDeep
	}

	outer, outerDepth := b.landmark, b.landmarkDepth
	if depth := levels + hops; depth >= 2*outerDepth {
		b.landmark, b.landmarkDepth = ref, depth
	}

	err := b.spendShared(identity{reference: ref}, v, l, levels, hops)

	b.landmark, b.landmarkDepth = outer, outerDepth
	return err
}

// spendFields is spendValue for a struct. The fields of an embedded struct are at the same level as its own.
func (b *budget) spendFields(v reflect.Value, l *layout, levels, hops int) error {
	bytes := l.least
	for i := 0; !b.onlyNesting && i < len(l.texts); i++ {
		bytes += v.Field(l.texts[i]).Len()
	}
	err := b.take(bytes)

	for i := 0; err == nil && i < len(l.growing); i++ {
		f := &l.growing[i]
		if b.onlyNesting && !f.nests {
			continue
		}

		switch value := v.Field(f.index); {
		case f.isOmitted(value): // It may well refer to its owner.
		case f.embedded && value.IsZero():
		case f.embedded:
			err = b.spendValue(value, f.layout(), levels, hops+1)
		case f.omits != nil && b.take(f.label) != nil:
			err = ErrTooLong
		default:
			err = b.spendValue(value, f.layout(), levels+1, hops)
		}
	}
	return err
}

// spendElements is spendValue for a slice or an array, whose elements have the layout elem.
func (b *budget) spendElements(v reflect.Value, elem *layout, levels, hops int) error {
	count := v.Len()
	if elem.fixed {
		return b.take(leastOfList(elem, count))
	}

	err := b.take(len("[") + count) // A comma or the closing bracket follows each.
	for i := 0; err == nil && i < count; i++ {
		err = b.spendValue(v.Index(i), elem, levels, hops)
	}
	return err
}

// spendEntries is spendValue for a map.
func (b *budget) spendEntries(v reflect.Value, l *layout, levels, hops int) error {
	elem := l.elem()
	hasText := b.countsKeys && v.Type().Key().Kind() == reflect.String

	err := b.take(v.Len() * len(`"":,`))
	switch {
	case err != nil || v.Len() == 0 || !v.CanInterface():
		return err
	case elem.fixed && !hasText:
		return b.take(product(v.Len(), elem.least))
	}

	entry := l.borrowEntry(v.Type())
	for entries := v.MapRange(); err == nil && entries.Next(); {
		if hasText {
			entry.key.SetIterKey(entries)
			err = b.take(entry.key.Len())
		}
		if !elem.fixed {
			entry.value.SetIterValue(entries)
		}
		if err == nil {
			err = b.spendValue(entry.value, elem, levels, hops)
		}
	}
	l.returnEntry(entry)
	return err
}
