package service

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"unicode/utf8"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/pipeline/deepcopy"
	"github.com/goferry/goferry/internal/pipeline/jsonvalue"
)

// Variants encodes commands or events. A concrete type is its own only variant, named "".
type Variants struct {
	limit
	field  string // of Definition, for errors
	byType map[reflect.Type]*variant
	byName map[string]*variant
}

type variant struct {
	codec.Codec[any, []byte]
	typ      reflect.Type
	name     string
	flat     bool // Copies share no mutable memory, so one decoded value serves every reader.
	lossless bool // The original value can stand in for the decoded one.
}

func newVariants(field string, t reflect.Type, samples map[string]any, l limit) (Variants, error) {
	v := Variants{l, field, map[reflect.Type]*variant{}, map[string]*variant{}}
	switch {
	case t.Kind() == reflect.Interface && len(samples) == 0:
		return v, fmt.Errorf("%v is an interface: list its variants in %s", t, field)
	case t.Kind() != reflect.Interface && len(samples) > 0:
		return v, fmt.Errorf("%s is set, but %v is not an interface", field, t)
	case len(samples) == 0:
		samples = map[string]any{"": reflect.Zero(t).Interface()}
	}
	for name, sample := range samples {
		t := reflect.TypeOf(sample)
		if t == nil || !utf8.ValidString(name) {
			return v, fmt.Errorf("%s[%q] is nil, or its name is not UTF-8", field, name)
		}
		if other, taken := v.byType[t]; taken {
			return v, fmt.Errorf("%s names %v both %q and %q", field, t, other.name, name)
		}
		c := &variant{codec.JSONVariant(sample), t, name, deepcopy.IsFlat(t), jsonvalue.AlwaysPreserved(t)}
		v.byType[t], v.byName[name] = c, c
	}
	return v, nil
}

// Encode fails with [ErrInvalid] unless value is a variant and within the limits.
func (v Variants) Encode(value any) (envelope.Value, error) {
	t := reflect.TypeOf(value)
	c, ok := v.byType[t]
	if !ok {
		return envelope.Value{}, v.invalid(fmt.Errorf("%v is not in %s", t, v.field))
	}
	if err := v.checkValue(reflect.ValueOf(value)); err != nil {
		return envelope.Value{}, err
	}
	data, err := c.Encode(value)
	if err != nil {
		return envelope.Value{}, v.invalid(err)
	}
	encoded := envelope.Value{Type: c.name, Data: envelope.JSON(data)}
	if c.lossless {
		encoded.Decoded = value
	} else if c.flat {
		if decoded, err := c.Decode(data); err == nil { // Otherwise readBack reports the error.
			encoded.Decoded = decoded
		}
	}
	return encoded, v.checkEncoded(encoded.Data)
}

// encodeMail encodes a value that is stored within l, and decoded only when it is delivered. It would
// then be too late to find that it cannot be.
func (v Variants) encodeMail(value any, l limit) (envelope.Value, error) {
	encoded, err := v.Encode(value)
	if err == nil {
		_, err = v.readBack(encoded)
	}
	return encoded, cmp.Or(err, l.checkEncoded(encoded.Data))
}

// encodeReplies is encodeMail for the events of a compensation or a reply.
func (v Variants) encodeReplies(events []any) ([]envelope.Value, error) {
	return convertAll(events, func(event any) (envelope.Value, error) { return v.encodeMail(event, compensationLimit) })
}

// readBack is Decode for a value that is not stored yet, and must not be if this fails.
func (v Variants) readBack(encoded envelope.Value) (any, error) {
	value, err := v.Decode(encoded)
	if err != nil {
		err = v.invalid(err)
	}
	return value, err
}

// Decode returns a value of the stored variant.
func (v Variants) Decode(stored envelope.Value) (value any, err error) {
	c, ok := v.byName[stored.Type]
	if !ok {
		return value, fmt.Errorf("%w: %q is not in %s", backends.ErrUndecodable, stored.Type, v.field)
	}
	if stored.Decoded != nil {
		return stored.Decoded, nil
	}
	if value, err = c.Decode([]byte(stored.Data)); err != nil {
		return value, fmt.Errorf("%w: a %v: %w", backends.ErrUndecodable, c.typ, err)
	}
	return value, nil
}

// DecodeOrRaw returns a variant, or the JSON of a value that this build cannot decode, or nil for no value.
func (v Variants) DecodeOrRaw(stored envelope.Value) any {
	if stored.Data == "" {
		return nil
	}
	value, err := func() (_ any, err error) {
		defer failure.Recover(&err)
		return v.Decode(stored)
	}()
	if err != nil {
		return json.RawMessage(stored.Data)
	}
	return value
}

// same reports whether stored is the value that this build has encoded. Another build may have stored it
// with more or fewer fields, so it is compared as this build sees it. A hash would not allow that.
func (v Variants) same(stored, encoded envelope.Value) bool {
	if stored.Equal(encoded) {
		return true
	}
	pointer := reflect.New(v.byName[encoded.Type].typ)
	if stored.Type != encoded.Type || json.Unmarshal([]byte(stored.Data), pointer.Interface()) != nil {
		return false
	}
	again, err := v.Encode(pointer.Elem().Interface())
	return err == nil && again.Equal(encoded)
}

// convertAll converts each value, and stops at the first error.
func convertAll[From, To any](values []From, convert func(From) (To, error)) (all []To, err error) {
	all = make([]To, len(values))
	for i, value := range values {
		if all[i], err = convert(value); err != nil {
			return nil, err
		}
	}
	return all, nil
}
