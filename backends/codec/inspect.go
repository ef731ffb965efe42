package codec

import (
	"encoding/json"
	"reflect"
	"sync"

	"github.com/goferry/goferry/internal/base/jsonvalue"
)

// An inspection goes through a value as encoding/json does, and returns an error for the first part that would not be
// read back. The value must have been encoded, so that it has no cycle.
type inspection struct {
	readsBack bool // Parts that marshal themselves are encoded and decoded, which is slow.
	inAny     bool // The current part is held by an any, so it will not be decoded into its own type.
	marks     int  // in the text seen so far; see countMarks
}

// A step inspects a value of one type. It is nil for a type that has nothing to inspect, such as []int.
type step func(in *inspection, v reflect.Value) error

var steps sync.Map // of step, by place

// inspect runs the step of the type of v.
func inspect(v reflect.Value, in *inspection) error {
	if !v.IsValid() { // A ForJSON has returned nil.
		return nil
	}

	at := place{v.Type(), v.CanAddr()}
	planned, ok := steps.Load(at)
	if !ok {
		planned = planner{}.plan(at)
		steps.Store(at, planned)
	}
	return planned.(step).run(in, v)
}

func (s step) run(in *inspection, v reflect.Value) error {
	if s == nil {
		return nil
	}
	return s(in, v)
}

// planner builds steps. It has an entry for a type before its step is built, which ends the recursion for a recursive type.
type planner map[place]step

func (p planner) plan(at place) step {
	if planned, ok := p[at]; ok {
		return planned
	}

	var built step
	p[at] = func(in *inspection, v reflect.Value) error { return built.run(in, v) }
	built = p.planAnew(at)
	p[at] = built
	return built
}

func (p planner) planAnew(at place) step {
	switch kind := at.Kind(); {
	case at.Type == reflect.TypeFor[json.RawMessage]():
		return inspectRaw
	case isVerbatim(at.Type):
		return nil
	case kind == reflect.Pointer:
		return pointee(p.plan(place{at.Elem(), true}))
	case at.marshals():
		return planMarshaler(at)
	case kind == reflect.String:
		return inspectString
	case kind == reflect.Interface:
		return pointee(inspectHeld)
	case kind == reflect.Slice, kind == reflect.Array:
		return elements(p.plan(place{at.Elem(), at.addressable || kind == reflect.Slice}))
	case kind == reflect.Map:
		return entries(planKey(at.Key()), p.plan(place{at.Elem(), false}))
	case kind == reflect.Struct:
		return p.planStruct(at)
	}
	return nil
}

// inspectHeld is the step for the value of an any.
func inspectHeld(in *inspection, held reflect.Value) error {
	outer := in.inAny
	in.inAny = true
	err := inspect(held, in)
	in.inAny = outer
	return err
}

func planMarshaler(at place) step {
	if _, ok := jsonvalue.PartsOf(reflect.Zero(at.Type)); ok {
		return func(in *inspection, v reflect.Value) error {
			parts, _ := jsonvalue.PartsOf(v)
			return inspect(parts, in)
		}
	}
	return marshaled(appendsUnasked(at.Type, at.method()), valueAlone)
}

func planKey(t reflect.Type) step {
	switch {
	case t.Kind() == reflect.String:
		return inspectString
	case jsonvalue.KeyMethodOf(t) == jsonvalue.NoMethod && !isDoubtfulKey(t):
		return nil
	}
	return marshaled(isDoubtfulKey(t), keyAlone)
}

// marshaled returns the step for a value or a key with methods of its own. alone returns a pointer to something that
// encoding/json writes by the same method.
func marshaled(doubtful bool, alone func(reflect.Value) reflect.Value) step {
	return func(in *inspection, v reflect.Value) error {
		if doubtful && !in.inAny && !appendsWhatItMarshals(v) && !isReadBackEqual(alone(v)) {
			return notReadBack(v.Type())
		}
		if in.readsBack && replacesText(alone(v)) {
			return errNotUTF8
		}
		return nil
	}
}

// valueAlone returns a pointer to v. If v has no address, it returns one to a map that has only v, because a pointer to
// a copy would have further methods.
func valueAlone(v reflect.Value) reflect.Value {
	if v.CanAddr() {
		return v.Addr()
	}
	return mapWith(reflect.ValueOf(""), v)
}

// keyAlone returns a pointer to a map that has only key.
func keyAlone(key reflect.Value) reflect.Value { return mapWith(key, reflect.ValueOf(true)) }

func mapWith(key, element reflect.Value) reflect.Value {
	m := reflect.MakeMap(reflect.MapOf(key.Type(), element.Type()))
	m.SetMapIndex(key, element)
	return jsonvalue.PointerTo(m)
}

func (p planner) planStruct(at place) step {
	members := membersOf(at)
	return fields(members, func(m member) step { return p.planMember(m, members) })
}

// fields returns the step for a struct with these members.
func fields(members []member, plan func(member) step) step {
	var indexes [][]int
	var fieldSteps []step
	for _, m := range members {
		inside := plan(m)
		if inside != nil {
			indexes = append(indexes, m.Index)
			fieldSteps = append(fieldSteps, inside)
		}
	}
	if fieldSteps == nil {
		return nil
	}

	return func(in *inspection, v reflect.Value) error {
		for i, inside := range fieldSteps {
			field, err := v.FieldByIndexErr(indexes[i])
			if err != nil { // It is in an embedded struct whose pointer is nil.
				continue
			}
			if err := inside(in, field); err != nil {
				return err
			}
		}
		return nil
	}
}

// planMember returns the step for m, which is one of the members of a struct.
func (p planner) planMember(m member, members []member) step {
	if m.catchAll == nil {
		return unlessOmitted(m.StructField, p.plan(place{m.Type, m.addressable}))
	}

	contents := step(inspectRaw)
	if m.catchAll.Kind() == reflect.Map {
		contents = entries(inspectString, p.plan(place{m.catchAll.Elem(), false}))
	}
	inside := func(in *inspection, v reflect.Value) error {
		if err := checkCaughtNames(m, v, members); err != nil {
			return err
		}
		return contents(in, v)
	}

	if m.Type.Kind() == reflect.Pointer {
		return pointee(inside)
	}
	return inside
}

// unlessOmitted returns the step for a field, which skips the values that encoding/json leaves out.
func unlessOmitted(f reflect.StructField, inside step) step {
	omits := jsonvalue.Omission(f)
	if inside == nil || omits == nil {
		return inside
	}
	return func(in *inspection, v reflect.Value) error {
		if omits(v) {
			return nil
		}
		return inside(in, v)
	}
}

// pointee returns the step for a pointer or an interface.
func pointee(inside step) step {
	if inside == nil {
		return nil
	}
	return func(in *inspection, v reflect.Value) error {
		if v.IsNil() {
			return nil
		}
		return inside(in, v.Elem())
	}
}

// elements returns the step for a slice or an array.
func elements(element step) step {
	if element == nil {
		return nil
	}
	return func(in *inspection, v reflect.Value) error {
		for i := range v.Len() {
			if err := element(in, v.Index(i)); err != nil {
				return err
			}
		}
		return nil
	}
}

// entries returns the step for a map.
func entries(key, element step) step {
	if key == nil && element == nil {
		return nil
	}
	return func(in *inspection, v reflect.Value) error {
		k := reflect.New(v.Type().Key()).Elem()
		for entry := v.MapRange(); entry.Next(); {
			k.SetIterKey(entry)
			err := key.run(in, k)
			if err == nil && element != nil {
				err = element(in, entry.Value())
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
}
