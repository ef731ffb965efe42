package codec

import (
	"hash/maphash"
	"maps"
	"math"
	"math/bits"
	"reflect"
	"sync/atomic"

	"github.com/goferry/goferry/internal/base/jsonvalue"
)

// Trying every value of a one-sided type would make a write ten times as slow. Trying only the first would let an order with
// a price of 0 vouch for one with a price of 1250. So a value is tried unless one with the same pattern has passed.

// A pattern stands for the values that a method is expected to treat alike. That of a string or a number is its value or a
// hash, so each member of an enum is tried. That of any other value says which of its parts are set. A zero value has 0.
type pattern uint64

const (
	maxPatterns = 256 // of one type; see patterns.covers
	maxSampled  = 8   // elements of a list or a map
	maxHops     = 3   // pointers, lists and maps on the way to a part
)

// patterns has those that have passed. It is safe for concurrent use, and its zero value is empty.
type patterns struct{ current atomic.Pointer[patternSet] }

// patternSet never changes, so that reading it needs no lock.
type patternSet struct {
	members map[pattern]bool
	latest  pattern // Most values have it, and comparing is faster than the map.
	union   pattern
}

// covers reports whether a value with the pattern p needs no trial. A type such as an address has countless patterns. So
// after maxPatterns, only the zero value is still tried, and one with a part that no other has had set.
func (s *patterns) covers(p pattern) bool {
	set := s.current.Load()
	if set == nil {
		return false
	}

	isFull := len(set.members) >= maxPatterns
	hasNewPart := p&^set.union != 0
	return p == set.latest || isFull && p != 0 && !hasNewPart || set.members[p]
}

// add records that p has passed. If two calls overlap, one pattern may be forgotten, which costs only another trial.
func (s *patterns) add(p pattern) {
	next := patternSet{members: map[pattern]bool{p: true}, latest: p, union: p}
	if set := s.current.Load(); set != nil {
		maps.Copy(next.members, set.members)
		next.union |= set.union
	}
	s.current.Store(&next)
}

// A patternFunc returns the pattern of a value of one type.
type patternFunc func(v reflect.Value) pattern

var patternSeed = maphash.MakeSeed()

func planPattern(at place) patternFunc {
	switch zero := reflect.Zero(at.Type); {
	case at.Kind() == reflect.String:
		return patternOfString
	case zero.CanInt():
		return func(v reflect.Value) pattern { return pattern(v.Int()) }
	case zero.CanUint():
		return func(v reflect.Value) pattern { return pattern(v.Uint()) }
	case zero.CanFloat():
		return func(v reflect.Value) pattern { return pattern(math.Float64bits(v.Float())) }
	}
	return new(patternPlanner).plan(at, 0)
}

func patternOfString(v reflect.Value) pattern {
	if v.Len() == 0 {
		return 0
	}
	return pattern(maphash.String(patternSeed, v.String()))
}

// patternPlanner gives each part of a type two bits of the pattern. The parts of a large type share them.
type patternPlanner struct{ nextBit int }

// plan returns the function for a part that is this many hops away. It reads only what encoding/json reads.
func (p *patternPlanner) plan(at place, hops int) patternFunc {
	switch kind := at.Kind(); {
	case at.marshals() && embedsUnmarshaler(at.Type):
		return p.planMarshaler(at.Type)
	case at.marshals(), hops == maxHops:
		return p.planLeaf()
	case kind == reflect.Struct:
		return p.planStruct(at, hops)
	case kind == reflect.Pointer:
		return p.planPointer(at, hops)
	case kind == reflect.Slice, kind == reflect.Array:
		return p.planList(at, hops)
	case kind == reflect.Map:
		return p.planMap(at, hops)
	}
	return p.planLeaf()
}

// planLeaf returns a function that tells only whether a value is zero, and whether it has data.
func (p *patternPlanner) planLeaf() patternFunc {
	withData := pattern(bits.RotateLeft64(1, p.nextBit))
	withoutData := withData << 1
	p.nextBit += 2

	return func(v reflect.Value) pattern {
		switch {
		case hasData(v):
			return withData
		case v.IsZero():
			return 0
		}
		return withoutData
	}
}

// planMarshaler returns the function for a struct that marshals itself, whose pointers must not be followed.
func (p *patternPlanner) planMarshaler(t reflect.Type) patternFunc {
	var members []member
	var parts []patternFunc
	for _, f := range kept(t) {
		if f.IsExported() || f.Anonymous {
			members = append(members, member{StructField: f})
			parts = append(parts, p.planLeaf())
		}
	}
	return combined(members, parts)
}

func (p *patternPlanner) planStruct(at place, hops int) patternFunc {
	members := membersOf(at)
	parts := make([]patternFunc, len(members))
	for i, m := range members {
		parts[i] = zeroIfOmitted(m.StructField, p.plan(place{m.Type, m.addressable}, hops))
	}
	return combined(members, parts)
}

func zeroIfOmitted(f reflect.StructField, written patternFunc) patternFunc {
	omits := jsonvalue.Omission(f)
	if omits == nil {
		return written
	}
	return func(v reflect.Value) pattern {
		if omits(v) {
			return 0
		}
		return written(v)
	}
}

// combined returns the function for a struct, given those for its members.
func combined(members []member, parts []patternFunc) patternFunc {
	return func(v reflect.Value) (all pattern) {
		for i, part := range parts {
			if field, err := v.FieldByIndexErr(members[i].Index); err == nil {
				all ^= part(field) // With |, a member would hide another one that shares its bits.
			}
		}
		return all
	}
}

func (p *patternPlanner) planPointer(at place, hops int) patternFunc {
	itself := p.planLeaf()
	target := p.plan(place{at.Elem(), true}, hops+1)

	return func(v reflect.Value) pattern {
		if v.IsNil() {
			return 0
		}
		return itself(v) ^ target(v.Elem())
	}
}

// planList returns a function that looks at the last elements, where new ones usually are.
func (p *patternPlanner) planList(at place, hops int) patternFunc {
	itself := p.planLeaf()
	element := p.plan(place{at.Elem(), at.addressable || at.Kind() == reflect.Slice}, hops+1)

	return func(v reflect.Value) (all pattern) {
		for i := max(0, v.Len()-maxSampled); i < v.Len(); i++ {
			all |= element(v.Index(i))
		}
		return itself(v) ^ all
	}
}

func (p *patternPlanner) planMap(at place, hops int) patternFunc {
	itself := p.planLeaf()
	element := p.plan(place{at.Elem(), false}, hops+1)

	return func(v reflect.Value) (all pattern) {
		entry := v.MapRange()
		for n := 0; n < maxSampled && entry.Next(); n++ {
			all |= element(entry.Value())
		}
		return itself(v) ^ all
	}
}
