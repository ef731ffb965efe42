package codec

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"sync"

	"github.com/goferry/goferry/internal/base/jsonvalue"
)

// decoder is reusable. A new json.Decoder allocates about 1 KB, far more than a typical value.
type decoder struct {
	*json.Decoder
	input bytes.Reader
}

const maxPooled = 64 << 10

var decoders = sync.Pool{New: func() any { return newDecoder() }}

func newDecoder() *decoder {
	d := &decoder{}
	d.Decoder = json.NewDecoder(&d.input)
	d.DisallowUnknownFields()
	return d
}

// decode reads one value, and reports whether d has no error or input left over.
func (d *decoder) decode(stored []byte, pointer any) (reusable bool, err error) {
	d.input.Reset(stored)
	start := d.InputOffset()
	if err := d.Decode(pointer); err != nil {
		return false, withoutPayload(err, reflect.TypeOf(pointer).Elem())
	}
	rest := stored[d.InputOffset()-start:]
	if len(bytes.Trim(rest, " \t\r\n")) > 0 {
		return false, errors.New("codec: more than one JSON value")
	}
	return len(rest) == 0, nil
}

// unmarshalerOf returns the decoder of t. It reuses its buffer only if no method can keep a part of that.
func unmarshalerOf(t reflect.Type) func(stored []byte, pointer any) error {
	if mayKeepBytes(t, map[reflect.Type]bool{}) {
		return unmarshal
	}
	return unmarshalPooled
}

// mayKeepBytes reports whether decoding a t can call an unmarshal method that is not known to copy its argument.
func mayKeepBytes(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] {
		return false
	}
	seen[t] = true

	if jsonvalue.Unmarshals(t) {
		isRecent := t.PkgPath() == "github.com/goferry/goferry/fold" // It hands its contents a buffer of its own.
		return !isVerbatim(t) && !isRecent
	}

	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return mayKeepBytes(t.Elem(), seen)
	case reflect.Map:
		return mayKeepBytes(t.Key(), seen) || mayKeepBytes(t.Elem(), seen)
	case reflect.Struct:
		for field := range t.Fields() {
			if mayKeepBytes(field.Type, seen) {
				return true
			}
		}
	}
	return false
}

func unmarshal(stored []byte, pointer any) error {
	_, err := newDecoder().decode(stored, pointer)
	return err
}

func unmarshalPooled(stored []byte, pointer any) error {
	d := decoders.Get().(*decoder)
	reusable, err := d.decode(stored, pointer)
	if reusable && len(stored) <= maxPooled {
		decoders.Put(d)
	}
	return err
}
