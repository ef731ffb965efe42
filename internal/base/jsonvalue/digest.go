package jsonvalue

import (
	"encoding/json"
	"hash/maphash"
	"math"
	"math/bits"
	"reflect"

	"github.com/goferry/goferry/internal/base/deepcopy"
)

// A Digest changes with a value that codec.JSON can store. Behind a reference it reads only what the codec does, because other
// goroutines may be writing the rest.
type Digest struct {
	Plain     uint64
	Marshaled uint64 // It covers what marshal methods return, which may differ from call to call.
	Partial   bool   // The value has memory that neither covers.

	// SpareCapacity says that an append to one of the value's slices would write in place, and not change the digest.
	SpareCapacity bool
}

// DigestOf returns the digest of the target of pointer.
func DigestOf(pointer any) Digest { return digestOf(pointer, func(reflect.Value) {}) }

// Share reports whether the stored parts of the targets of a and b have a pointer, a slice or a map in common.
func Share(a, b any) (share bool) {
	inA := map[uintptr]bool{}
	digestOf(a, func(ref reflect.Value) { inA[ref.Pointer()] = true })
	digestOf(b, func(ref reflect.Value) {
		hasMemory := ref.Kind() == reflect.Map || ref.Type().Elem().Size() > 0 && (ref.Kind() == reflect.Pointer || ref.Cap() > 0)
		share = share || hasMemory && inA[ref.Pointer()]
	})
	return share
}

// Same reports whether the target of a is an assigned copy of that of b. It follows no reference.
func Same(a, b any) bool {
	return shallow(reflect.ValueOf(a).Elem()) == shallow(reflect.ValueOf(b).Elem())
}

// digester adds up a hash of each part of a value and its position, so the order of a map does not matter.
type digester struct {
	Digest
	visit func(ref reflect.Value)
}

func digestOf(pointer any, visit func(ref reflect.Value)) Digest {
	v := reflect.ValueOf(pointer).Elem()
	if checkNesting(v) != nil {
		return Digest{Partial: true}
	}

	d := digester{visit: visit}
	d.add(v, 0, true)
	return d.Digest
}

// add adds the addressable v, whose position has the hash at. isCopy says that no other goroutine can have v's own fields.
func (d *digester) add(v reflect.Value, at uint64, isCopy bool) {
	kind := v.Kind()
	if kind == reflect.String || isScalar(kind) || kind != reflect.Struct && kind != reflect.Array && v.IsNil() {
		d.Plain += mix(at, shallow(v))
		return
	}
	if kind == reflect.Pointer || kind == reflect.Map || kind == reflect.Slice {
		d.visit(v)
	}
	if kind == reflect.Slice && hasSpareCapacity(v) {
		d.SpareCapacity = true
	}

	d.Plain += at
	switch l := layoutOf(v.Type()); {
	case l.opaque && !l.raw && v.CanInterface():
		d.addMarshaler(v, isCopy || l.byValue, at)
	case kind == reflect.Struct:
		d.addFields(v, l, at, isCopy)
	case kind == reflect.Pointer:
		d.add(v.Elem(), mix(at, 0), false)
	case kind == reflect.Interface:
		d.add(PointerTo(v.Elem()).Elem(), mix(at, maphash.Comparable(seed, v.Elem().Type())), true)
	case kind == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		d.Plain += mix(at, maphash.Bytes(seed, v.Bytes()))
	case kind == reflect.Slice, kind == reflect.Array:
		for i := range v.Len() {
			d.add(v.Index(i), mix(at, uint64(i)), isCopy && kind == reflect.Array)
		}
	case kind == reflect.Map:
		deepcopy.ForEntries(v, func(key, element reflect.Value) { d.add(element, mix(at, shallow(key)), true) })
	}
}

// addMarshaler calls no method on a zero value that it may read, because the state of a new key need not have an encoding.
func (d *digester) addMarshaler(v reflect.Value, mayRead bool, at uint64) {
	if !mayRead || !deepcopy.IsFlat(v.Type()) && !v.IsZero() {
		text, err := json.Marshal(v.Addr().Interface())
		d.Marshaled += mix(at, maphash.Bytes(seed, text))
		d.Partial = d.Partial || err != nil
	}
	if mayRead { // This comes last, because the method may flush or sort its value.
		d.Plain += mix(at, shallow(v))
		d.SpareCapacity = d.SpareCapacity || hasSpareCapacity(v)
	}
}

// hasSpareCapacity reports whether v is a slice with room beyond its length, or a struct with one. It follows no reference.
func hasSpareCapacity(v reflect.Value) bool {
	if v.Kind() != reflect.Struct {
		return v.Kind() == reflect.Slice && v.Cap() > v.Len()
	}

	for i := range v.NumField() {
		if hasSpareCapacity(v.Field(i)) {
			return true
		}
	}
	return false
}

func (d *digester) addFields(v reflect.Value, l *layout, at uint64, isCopy bool) {
	for _, f := range l.fields {
		if value := v.Field(f.index); !f.isOmitted(value) {
			d.add(value, mix(at, uint64(f.index)), isCopy)
		}
	}

	for _, i := range l.unstored {
		if value := v.Field(i); isCopy && (deepcopy.IsFlat(value.Type()) || value.IsZero()) {
			d.Plain += mix(mix(at, uint64(i)), shallow(value))
		} else {
			d.Partial = true
		}
	}
}

// shallow returns a hash of what assigning v would copy.
func shallow(v reflect.Value) (sum uint64) {
	switch kind := v.Kind(); {
	case kind == reflect.String:
		return maphash.String(seed, v.String())
	case v.CanInt():
		return uint64(v.Int())
	case v.CanUint():
		return v.Uint()
	case v.CanFloat():
		return math.Float64bits(v.Float())
	case kind == reflect.Struct:
		for i := range v.NumField() {
			sum = mix(sum, shallow(v.Field(i)))
		}
	case kind == reflect.Array:
		for i := range v.Len() {
			sum = mix(sum, shallow(v.Index(i)))
		}
	case v.IsZero():
	case kind <= reflect.Complex128:
		return 1
	case kind == reflect.Interface:
		return mix(maphash.Comparable(seed, v.Elem().Type()), shallow(v.Elem()))
	case kind == reflect.Slice:
		return mix(uint64(v.Pointer()), uint64(v.Len()))
	default:
		return uint64(v.Pointer())
	}
	return sum
}

var seed = maphash.MakeSeed()

// mix is the step of wyhash. It takes one multiplication, and a digest needs several for each entry.
func mix(a, b uint64) uint64 {
	high, low := bits.Mul64(a^0xa0761d6478bd642f, b^0xe7037ed1a0b428db)
	return high ^ low
}
