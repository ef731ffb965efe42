package jsonvalue

import (
	"cmp"
	"errors"
	"reflect"
)

// The errors of [CheckBounds].
var (
	ErrTooLong = errors.New("the value is too long")
	ErrTooDeep = errors.New("the value is nested too deeply, or refers to itself")
)

// maxHops bounds the pointers, interfaces and embedded structs on one path. They add no level to the
// JSON, but can form a cycle.
const maxHops = 10 * MaxDepth

// maxNested bounds the parts that [CheckNesting] visits. A few nodes that share their children can stand for more JSON than
// any store holds, without being deep.
const maxNested = 1 << 30

// CheckBounds returns an error if the encoding of v is certain to exceed maxBytes or [MaxDepth]. It
// stops at the first excess, so it is safe for huge and cyclic values. It underestimates, and cannot
// see into most types that marshal themselves, so check the encoding too.
func CheckBounds(v reflect.Value, maxBytes int) error {
	b := budget{bytes: maxBytes}
	return b.spendValue(v, 0, 0)
}

// CheckNesting is [CheckBounds] for only those parts of v whose type [Nests]. encoding/json has no such check: it overflows
// the stack on a deep value, and notices a cycle only after it has written it hundreds of times.
func CheckNesting(v reflect.Value) error {
	b := budget{bytes: maxNested, onlyNesting: true}
	return b.spendValue(v, 0, 0)
}

// budget is the state of one check.
type budget struct {
	bytes       int  // what the encoding may still take
	onlyNesting bool // Parts that cannot nest are skipped.

	// landmark is a reference on the path to the current part. To meet it again proves a cycle. It is replaced each time the
	// depth has doubled, so a cycle is found within a few rounds and without a set (Brent's algorithm).
	landmark      reference
	landmarkDepth int
}

// reference identifies a pointer, a map or a slice.
type reference struct {
	address uintptr
	length  int
	typ     reflect.Type
}

// take subtracts bytes from b, and fails if that exceeds the budget.
func (b *budget) take(bytes int) error {
	b.bytes -= bytes
	if b.bytes < 0 {
		return ErrTooLong
	}
	return nil
}

// spendValue subtracts a lower bound on the encoded size of v. levels is the number of JSON objects and arrays
// around v, and hops counts what maxHops limits.
func (b *budget) spendValue(v reflect.Value, levels, hops int) error {
	if levels > MaxDepth || hops > maxHops {
		return ErrTooDeep
	}
	if !v.IsValid() || isScalar(v.Kind()) {
		return nil
	}

	l := layoutOf(v.Type())
	switch kind := v.Kind(); {
	case b.onlyNesting && !l.nests:
	case l.raw:
		return b.take(v.Len())
	case l.opaque && l.nests && v.CanInterface():
		parts, _ := PartsOf(v)
		return b.spendValue(parts, levels, hops+1)
	case l.opaque:
		// The size is unknown.
	case kind == reflect.String:
		return b.take(v.Len())
	case l.nests && (kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Map):
		return b.spendReference(v, levels, hops)
	case kind == reflect.Pointer, kind == reflect.Interface:
		return b.spendValue(v.Elem(), levels, hops+1)
	case kind == reflect.Struct:
		return b.spendFields(v, l, levels, hops)
	case kind == reflect.Slice, kind == reflect.Array, kind == reflect.Map:
		return b.spendElements(v, levels+1, hops)
	}
	return nil
}

// spendReference is spendValue for a pointer, a slice or a map that can be part of a cycle. Without the landmark, the cycle
// would be walked thousands of times, with everything that hangs on it.
func (b *budget) spendReference(v reflect.Value, levels, hops int) (err error) {
	ref := reference{address: v.Pointer(), typ: v.Type()}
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

	if v.Kind() == reflect.Pointer {
		err = b.spendValue(v.Elem(), levels, hops+1)
	} else {
		err = b.spendElements(v, levels+1, hops)
	}

	b.landmark, b.landmarkDepth = outer, outerDepth
	return err
}

// spendFields is spendValue for a struct. The fields of an embedded struct are at the same level as its own.
func (b *budget) spendFields(v reflect.Value, l *layout, levels, hops int) error {
	for _, f := range l.fields {
		var err error
		switch value := v.Field(f.index); {
		case b.onlyNesting && !f.nests, value.IsZero(): // A zero value may be omitted.
		case f.nests && f.isOmitted(value): // It may well refer to its owner.
		case f.embedded:
			err = b.spendValue(value, levels, hops+1)
		default:
			err = cmp.Or(b.spendValue(value, levels+1, hops), b.take(1))
		}

		if err != nil {
			return err
		}
	}
	return nil
}

// spendElements is spendValue for a slice, an array or a map. Each element takes at least one byte.
func (b *budget) spendElements(v reflect.Value, levels, hops int) error {
	err := b.take(v.Len())
	switch {
	case v.Kind() == reflect.Map:
		for entries := v.MapRange(); err == nil && entries.Next(); {
			if !b.onlyNesting {
				err = b.spendValue(entries.Key(), levels, hops)
			}
			if err == nil {
				err = b.spendValue(entries.Value(), levels, hops)
			}
		}
	case !isScalar(v.Type().Elem().Kind()):
		for i := 0; err == nil && i < v.Len(); i++ {
			err = b.spendValue(v.Index(i), levels, hops)
		}
	}
	return err
}
