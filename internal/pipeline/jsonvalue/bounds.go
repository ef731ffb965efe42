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
	return b.spend(v, 0, 0)
}

// budget is the number of bytes left.
type budget int

func (b *budget) take(bytes int) error {
	if *b -= budget(bytes); *b < 0 {
		return ErrTooLong
	}
	return nil
}

// spend takes the size of v, which is inside so many levels of JSON.
func (b *budget) spend(v reflect.Value, levels, hops int) error {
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
	case kind == reflect.String:
		return b.take(v.Len())
	case kind == reflect.Pointer, kind == reflect.Interface:
		return b.spend(v.Elem(), levels, hops+1)
	case kind == reflect.Struct:
		return b.spendFields(v, l, levels, hops)
	case kind == reflect.Slice, kind == reflect.Array, kind == reflect.Map:
		return b.spendElements(v, levels+1, hops)
	}
	return nil
}

func (b *budget) spendFields(v reflect.Value, l *layout, levels, hops int) error {
	for _, i := range l.named {
		if v.Field(i).IsZero() { // It may be omitted.
			continue
		}
		if err := cmp.Or(b.spend(v.Field(i), levels+1, hops), b.take(1)); err != nil {
			return err
		}
	}
	for _, i := range l.embedded {
		if err := b.spend(v.Field(i), levels, hops+1); err != nil {
			return err
		}
	}
	return nil
}

func (b *budget) spendElements(v reflect.Value, levels, hops int) error {
	err := b.take(v.Len())
	switch {
	case v.Kind() == reflect.Map:
		for entries := v.MapRange(); err == nil && entries.Next(); {
			if err = b.spend(entries.Key(), levels, hops); err == nil {
				err = b.spend(entries.Value(), levels, hops)
			}
		}
	case !isScalar(v.Type().Elem().Kind()):
		for i := 0; err == nil && i < v.Len(); i++ {
			err = b.spend(v.Index(i), levels, hops)
		}
	}
	return err
}

// layout is what CheckBounds needs to know about a type.
type layout struct {
	raw, opaque     bool  // It is a json.RawMessage; it marshals itself.
	named, embedded []int // the indexes of the stored fields of a struct
}

var layouts sync.Map // of *layout, by reflect.Type

func layoutOf(t reflect.Type) *layout {
	if l, ok := layouts.Load(t); ok {
		return l.(*layout)
	}
	l := &layout{raw: t == reflect.TypeFor[json.RawMessage](), opaque: hasAny(t, marshalers)}
	if t.Kind() == reflect.Struct {
		for field := range t.Fields() {
			switch {
			case field.Tag.Get("json") == "-":
			case field.Anonymous:
				l.embedded = append(l.embedded, field.Index[0])
			case field.IsExported():
				l.named = append(l.named, field.Index[0])
			}
		}
	}
	layouts.Store(t, l)
	return l
}
