package codec

import (
	"reflect"
	"sync"

	"github.com/goferry/goferry/internal/base/jsonvalue"
)

// A search visits the parts of a value that have certain types, such as its times. It goes only where encoding/json goes.
// Unlike [inspect] it skips all other parts, so a list of 1,000 names beside one time costs nothing.
type search struct {
	// forValue returns the step for a value. inside is the step for the value's parts, and may be nil.
	forValue func(at place, inside step) step

	// forKey returns the step for the key of a map, or nil.
	forKey func(t reflect.Type) step

	// forPointee is like forValue, but for what a pointer points to. It is optional.
	forPointee func(at place, inside step) step

	entersAny bool
	steps     sync.Map // of step, by place
}

// run searches v, which must have been encoded, so that it has no cycle.
func (s *search) run(in *inspection, v reflect.Value) error {
	if !v.IsValid() { // A ForJSON has returned nil.
		return nil
	}
	return s.stepFor(place{v.Type(), v.CanAddr()}).run(in, v)
}

// runHeld is the step for the value of an any. Most of those are what decoding puts there, and are faster without a plan.
func (s *search) runHeld(in *inspection, held reflect.Value) error {
	if !held.IsValid() || isPlainScalar(held.Type()) {
		return nil
	}

	object, isObject := reflect.TypeAssert[map[string]any](held)
	if !isObject {
		return s.run(in, held)
	}
	for _, value := range object {
		if err := s.runHeld(in, reflect.ValueOf(value)); err != nil {
			return err
		}
	}
	return nil
}

func (s *search) stepFor(at place) step {
	planned, ok := s.steps.Load(at)
	if !ok {
		planned, _ = s.steps.LoadOrStore(at, s.plan(at, planner{}))
	}
	return planned.(step)
}

func (s *search) plan(at place, planned planner) step {
	return s.forValue(at, s.planInside(at, planned))
}

// planInside returns the step for the parts of a value, and ends the recursion for a recursive type.
func (s *search) planInside(at place, planned planner) step {
	if inside, ok := planned[at]; ok {
		return inside
	}

	var built step
	planned[at] = func(in *inspection, v reflect.Value) error { return built.run(in, v) }
	built = s.planInsideAnew(at, planned)
	planned[at] = built
	return built
}

func (s *search) planInsideAnew(at place, planned planner) step {
	switch kind := at.Kind(); {
	case kind == reflect.Pointer:
		return pointee(s.planPointee(place{at.Elem(), true}, planned))
	case at.marshals():
		return s.planParts(at, planned)
	case kind == reflect.Interface && s.entersAny:
		return pointee(s.runHeld)
	case kind == reflect.Slice && at.Elem().Kind() == reflect.Uint8 && !(place{at.Elem(), true}).marshals():
		return nil // It is written and read as base64, without the methods of its elements.
	case kind == reflect.Slice, kind == reflect.Array:
		return elements(s.plan(place{at.Elem(), at.addressable || kind == reflect.Slice}, planned))
	case kind == reflect.Map:
		return entries(s.forKey(at.Key()), s.plan(place{at.Elem(), false}, planned))
	case kind == reflect.Struct:
		return fields(membersOf(at), func(m member) step {
			return unlessOmitted(m.StructField, s.plan(place{m.Type, m.addressable}, planned))
		})
	}
	return nil
}

func (s *search) planPointee(at place, planned planner) step {
	if s.forPointee == nil {
		return s.plan(at, planned)
	}
	return s.forPointee(at, s.planInside(at, planned))
}

// planParts returns the step for the result of ForJSON, or nil if the type has no such method. A fold.Recent copies
// all its contents for that result, so the method is called only if there is something to find.
func (s *search) planParts(at place, planned planner) step {
	sample, _ := jsonvalue.PartsOf(reflect.Zero(at.Type))
	if !sample.IsValid() || s.plan(place{sample.Type(), false}, planned) == nil {
		return nil
	}

	return func(in *inspection, v reflect.Value) error {
		parts, _ := jsonvalue.PartsOf(v)
		return s.run(in, parts)
	}
}
