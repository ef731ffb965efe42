package codec

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"sync"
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
