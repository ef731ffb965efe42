package jsonvalue

import (
	"cmp"
	"encoding/json"
	"errors"
	"reflect"
	"sync"
)

// The errors of [CheckBounds].
var (
	ErrTooLong = errors.New("the value is too long")
	ErrTooDeep = errors.New("the value is nested too deeply, or refers to itself")
)

// maxHops bounds the pointers, interfaces and embedded structs on one path. They add no level to the
// JSON, but can form a cycle.
const maxHops = 10 * MaxDepth

// CheckBounds returns an error if the encoding of v is certain to exceed maxBytes or [MaxDepth]. It
// stops at the first excess, so it is safe for huge and cyclic values. It underestimates, and cannot
// see into types that marshal themselves, so check the encoding too.
func CheckBounds(v reflect.Value, maxBytes int) error {
	b := budget(maxBytes)
	return b.spendValue(v, 0, 0)
}

// budget is the number of bytes that the encoding may still take.
type budget int

// take subtracts bytes from b, and fails if that exceeds the budget.
func (b *budget) take(bytes int) error {
	*b -= budget(bytes)
	if *b < 0 {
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
	case l.raw:
		return b.take(v.Len())
	case l.opaque:
		// The size is unknown.
	case kind == reflect.String:
		return b.take(v.Len())
	case kind == reflect.Pointer, kind == reflect.Interface:
		return b.spendValue(v.Elem(), levels, hops+1)
	case kind == reflect.Struct:
		return b.spendFields(v, l, levels, hops)
	case kind == reflect.Slice, kind == reflect.Array, kind == reflect.Map:
		return b.spendElements(v, levels+1, hops)
	}
	return nil
}

// spendFields is spendValue for a struct. The fields of an embedded struct are at the same level as its own.
func (b *budget) spendFields(v reflect.Value, l *layout, levels, hops int) error {
	for _, i := range l.named {
		if v.Field(i).IsZero() { // It may be omitted.
			continue
		}
		if err := cmp.Or(b.spendValue(v.Field(i), levels+1, hops), b.take(1)); err != nil {
			return err
		}
	}

	for _, i := range l.embedded {
		if err := b.spendValue(v.Field(i), levels, hops+1); err != nil {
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
			err = b.spendValue(entries.Key(), levels, hops)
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

// layout is what CheckBounds needs to know about a type.
type layout struct {
	raw      bool  // The type is json.RawMessage or json.Number.
	opaque   bool  // The type marshals itself.
	named    []int // the indexes of a struct's encoded fields that are not embedded
	embedded []int // the indexes of its embedded fields
}

var layouts sync.Map // of *layout, by reflect.Type

func layoutOf(t reflect.Type) *layout {
	if l, ok := layouts.Load(t); ok {
		return l.(*layout)
	}

	isRaw := t == reflect.TypeFor[json.RawMessage]() || t == reflect.TypeFor[json.Number]()
	l := &layout{raw: isRaw, opaque: hasAny(t, marshalers)}
	if t.Kind() == reflect.Struct {
		for field := range t.Fields() {
			switch {
			case field.Tag.Get("json") == "-":
			case field.Anonymous, Embedded(field) != nil:
				l.embedded = append(l.embedded, field.Index[0])
			case field.IsExported():
				l.named = append(l.named, field.Index[0])
			}
		}
	}

	layouts.Store(t, l)
	return l
}
