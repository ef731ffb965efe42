package goferry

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

// variants encodes commands or events. A concrete T is its own only variant, named "".
type variants[T any] struct {
	limit
	field  string // of Definition, for errors
	byType map[reflect.Type]*variant[T]
	byName map[string]*variant[T]
}

type variant[T any] struct {
	codec.Codec[T, []byte]
	name     string
	flat     bool // Copies share no mutable memory, so one decoded value serves every reader.
	lossless bool // The original value can stand in for the decoded one.
}

func newVariants[T any](field string, samples map[string]T, l limit) (variants[T], error) {
	v := variants[T]{l, field, map[reflect.Type]*variant[T]{}, map[string]*variant[T]{}}
	switch t := reflect.TypeFor[T](); {
	case t.Kind() == reflect.Interface && len(samples) == 0:
		return v, fmt.Errorf("%v is an interface: list its variants in %s", t, field)
	case t.Kind() != reflect.Interface && len(samples) > 0:
		return v, fmt.Errorf("%s is set, but %v is not an interface", field, t)
	case len(samples) == 0:
		samples = map[string]T{"": *new(T)}
	}
	for name, sample := range samples {
		t := reflect.TypeOf(sample)
		if t == nil || !utf8.ValidString(name) {
			return v, fmt.Errorf("%s[%q] is nil, or its name is not UTF-8", field, name)
		}
		if other, taken := v.byType[t]; taken {
			return v, fmt.Errorf("%s names %v both %q and %q", field, t, other.name, name)
		}
		c := &variant[T]{codec.JSONVariant(sample), name, deepcopy.IsFlat(t), jsonvalue.AlwaysPreserved(t)}
		v.byType[t], v.byName[name] = c, c
	}
	return v, nil
}

func (v variants[T]) encode(value T) (envelope.Value, error) {
	boxed := any(value)
	t := reflect.TypeOf(boxed)
	c, ok := v.byType[t]
	if !ok {
		return envelope.Value{}, v.invalid(fmt.Errorf("%v is not in %s", t, v.field))
	}
	if err := v.checkValue(reflect.ValueOf(boxed)); err != nil {
		return envelope.Value{}, err
	}
	data, err := c.Encode(value)
	if err != nil {
		return envelope.Value{}, v.invalid(err)
	}
	encoded := envelope.Value{Type: c.name, Data: envelope.JSON(data)}
	if c.lossless {
		encoded.Decoded = boxed
	} else if c.flat {
		if decoded, err := c.Decode(data); err == nil { // Otherwise readBack reports the error.
			encoded.Decoded = decoded
		}
	}
	return encoded, v.checkEncoded(encoded.Data)
}

// encodeMail encodes a value that is stored within l, and decoded only when it is delivered. It would
// then be too late to find that it cannot be.
func (v variants[T]) encodeMail(value T, l limit) (envelope.Value, error) {
	encoded, err := v.encode(value)
	if err == nil {
		_, err = v.readBack(encoded)
	}
	return encoded, cmp.Or(err, l.checkEncoded(encoded.Data))
}

// encodeReplies is encodeMail for the events of a compensation or a reply.
func (v variants[T]) encodeReplies(events []T) ([]envelope.Value, error) {
	return convertAll(events, func(event T) (envelope.Value, error) { return v.encodeMail(event, compensationLimit) })
}

// readBack is decode for a value that is not stored yet, and must not be if this fails.
func (v variants[T]) readBack(encoded envelope.Value) (T, error) {
	value, err := v.decode(encoded)
	if err != nil {
		err = v.invalid(err)
	}
	return value, err
}

func (v variants[T]) decode(stored envelope.Value) (value T, err error) {
	c, ok := v.byName[stored.Type]
	if !ok {
		return value, fmt.Errorf("%w: %q is not in %s", backends.ErrUndecodable, stored.Type, v.field)
	}
	if stored.Decoded != nil {
		return stored.Decoded.(T), nil
	}
	if value, err = c.Decode([]byte(stored.Data)); err != nil {
		return value, fmt.Errorf("%w: a %T: %w", backends.ErrUndecodable, value, err)
	}
	return value, nil
}

// decodeOrRaw returns a T, or the JSON of a value that this build cannot decode, or nil for no value.
func (v variants[T]) decodeOrRaw(stored envelope.Value) any {
	if stored.Data == "" {
		return nil
	}
	if _, ok := stored.Decoded.(T); ok { // Converting it again would allocate.
		return stored.Decoded
	}
	value, err := func() (_ T, err error) {
		defer failure.Recover(&err)
		return v.decode(stored)
	}()
	if err != nil {
		return json.RawMessage(stored.Data)
	}
	return value
}

// same reports whether stored is value, whose encoding is given. Another build may have stored it
// with more or fewer fields, so it is compared as this build sees it. A hash would not allow that.
func (v variants[T]) same(stored, encoded envelope.Value, value T) bool {
	if stored.Equal(encoded) {
		return true
	}
	pointer := reflect.New(reflect.TypeOf(value))
	if stored.Type != encoded.Type || json.Unmarshal([]byte(stored.Data), pointer.Interface()) != nil {
		return false
	}
	again, err := v.encode(pointer.Elem().Interface().(T))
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
