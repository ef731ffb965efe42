package codec

import (
	"encoding/json"
	"reflect"

	"github.com/goferry/goferry/internal/base/jsonvalue"
)

// A position is where a value stands in the value around it. That decides which methods encoding/json calls: up to Go
// 1.26, for example, it calls the unmarshal method of an unnamed struct only behind a pointer. So a part that is encoded
// alone gets a holder in which it has the same position.
type position int

const (
	asVariable position = iota // a field or an element that has an address
	asCopy                     // one that has none, as the value of a map
	asPointee
	asKey
)

func positionOf(at place) position {
	if at.addressable {
		return asVariable
	}
	return asCopy
}

// hold returns a pointer to an array or a map that has only v.
func (p position) hold(v reflect.Value) reflect.Value {
	switch p {
	case asKey:
		return keyAlone(v)
	case asCopy:
		return mapWith(reflect.ValueOf(""), v)
	case asPointee:
		v = jsonvalue.PointerTo(v)
	}

	array := reflect.New(reflect.ArrayOf(1, v.Type()))
	array.Elem().Index(0).Set(v)
	return array
}

// take is the reverse of hold.
func (p position) take(holder reflect.Value) reflect.Value {
	var key, element reflect.Value
	for k, e := range holder.Elem().Seq2() { // There is one.
		key, element = k, e
	}

	switch {
	case p == asKey:
		return key
	case p != asPointee:
		return element
	case element.IsNil(): // The value was written as null.
		return reflect.Zero(element.Type().Elem())
	}
	return element.Elem()
}

// recode encodes v in this position, and returns the result of decoding that, and the JSON of both. It drops the errors,
// which may quote the value.
func (p position) recode(v reflect.Value) (decoded reflect.Value, text, again []byte, ok bool) {
	holder := p.hold(v)
	text, err := json.Marshal(holder.Interface())
	if err != nil {
		return decoded, nil, nil, false
	}

	// readBack also recovers from a panic, such as that of a method which is inherited from a nil pointer.
	fresh, again, ok := readBack(text, holder.Type().Elem())
	if !ok {
		return decoded, nil, nil, false
	}
	return p.take(fresh), text, again, true
}
