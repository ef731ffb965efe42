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
	"github.com/goferry/goferry/internal/base/deepcopy"
	"github.com/goferry/goferry/internal/base/jsonvalue"
	"github.com/goferry/goferry/internal/service/envelope"
)

// Variants encodes and decodes the commands or the events of a service. If their type is an interface, each concrete
// type is a variant, whose name is stored with the value. Otherwise the type is its own only variant, named "".
//
// The user's functions must see a value exactly as it is stored, and must not be able to change it for one another. So
// each gets a freshly decoded value, unless the type makes it safe to share one: see [variant]. Variants does not
// change after it is created, and is safe for concurrent use.
type Variants struct {
	limit
	field  string // the field of goferry.Definition that lists the variants, for errors
	byType map[reflect.Type]*variant
	byName map[string]*variant
}

// variant is one concrete type of command or event, with its codec.
type variant struct {
	codec.Codec[any, []byte]
	typ      reflect.Type
	name     string
	flat     bool // Copies share no mutable memory, so one decoded value can serve every reader.
	lossless bool // JSON preserves every value, so the original can stand in for the decoded one.
}

// newVariants returns the variants of the type t. If t is an interface, samples must have a value of each variant
// by its name. Otherwise samples must be empty.
//
// Like codec.JSONVariant, it panics for a type that JSON cannot store without losing data.
func newVariants(field string, t reflect.Type, samples map[string]any, l limit) (Variants, error) {
	v := Variants{limit: l, field: field, byType: map[reflect.Type]*variant{}, byName: map[string]*variant{}}

	isInterface := t.Kind() == reflect.Interface
	switch {
	case isInterface && len(samples) == 0:
		return v, fmt.Errorf("%v is an interface: list its variants in %s", t, field)
	case !isInterface && len(samples) > 0:
		return v, fmt.Errorf("%s is set, but %v is not an interface", field, t)
	case !isInterface:
		samples = map[string]any{"": reflect.Zero(t).Interface()}
	}

	for name, sample := range samples {
		typ := reflect.TypeOf(sample)
		if typ == nil || !utf8.ValidString(name) {
			return v, fmt.Errorf("%s[%q] is nil, or its name is not UTF-8", field, name)
		}
		// Encode finds the name by the type, so a type can have only one.
		if other, taken := v.byType[typ]; taken {
			return v, fmt.Errorf("%s names %v both %q and %q", field, typ, other.name, name)
		}

		variant := &variant{
			Codec:    codec.JSONVariant(sample),
			typ:      typ,
			name:     name,
			flat:     deepcopy.IsFlat(typ),
			lossless: jsonvalue.AlwaysPreserved(typ),
		}
		v.byType[typ] = variant
		v.byName[name] = variant
	}
	return v, nil
}

// Encode returns the stored form of value. It fails with [ErrInvalid] unless value is one of the variants and
// within the limits.
func (v Variants) Encode(value any) (envelope.Value, error) {
	t := reflect.TypeOf(value)
	variant, ok := v.byType[t]
	if !ok {
		return envelope.Value{}, v.invalid(fmt.Errorf("%v is not in %s", t, v.field))
	}
	if err := v.checkValue(reflect.ValueOf(value)); err != nil {
		return envelope.Value{}, err
	}

	data, err := variant.Encode(value)
	if err != nil {
		return envelope.Value{}, v.invalid(err)
	}
	encoded := envelope.Value{Type: variant.name, Data: envelope.JSON(data)}

	// Attach the decoded value if it is safe to share, so that Decode has nothing to do.
	switch {
	case variant.lossless:
		encoded.Decoded = value
	case variant.flat:
		if decoded, err := variant.Decode(data); err == nil { // Otherwise readBack reports the error.
			encoded.Decoded = decoded
		}
	}

	return encoded, v.checkEncoded(encoded.Data)
}

// encodeForDelivery encodes a value that an entry sends, such as the command of a message. Besides the limit of v, the
// value must be within l, the limit for its position in that entry. The function also checks that the value can be
// decoded. Otherwise the first decoding would be at the delivery, when the entry is already committed.
func (v Variants) encodeForDelivery(value any, l limit) (envelope.Value, error) {
	encoded, err := v.Encode(value)
	if err == nil {
		_, err = v.readBack(encoded)
	}
	return encoded, cmp.Or(err, l.checkEncoded(encoded.Data))
}

// encodeReplies encodes the events of a compensation or a reply for their delivery.
func (v Variants) encodeReplies(events []any) ([]envelope.Value, error) {
	return convertAll(events, func(event any) (envelope.Value, error) {
		return v.encodeForDelivery(event, compensationLimit)
	})
}

// readBack decodes a value that is about to be stored. A failure is an [ErrInvalid], because a value that cannot be
// decoded must not be stored.
func (v Variants) readBack(encoded envelope.Value) (any, error) {
	value, err := v.Decode(encoded)
	if err != nil {
		return value, v.invalid(err)
	}
	return value, nil
}

// Decode returns stored as a value of its variant. It fails with [backends.ErrUndecodable] if this build has no
// variant of that name, or if the JSON does not fit the type.
func (v Variants) Decode(stored envelope.Value) (value any, err error) {
	variant, ok := v.byName[stored.Type]
	if !ok {
		return nil, fmt.Errorf("%w: %q is not in %s", backends.ErrUndecodable, stored.Type, v.field)
	}
	if stored.Decoded != nil {
		return stored.Decoded, nil
	}

	value, err = variant.Decode([]byte(stored.Data))
	if err != nil {
		return value, fmt.Errorf("%w: a %v: %w", backends.ErrUndecodable, variant.typ, err)
	}
	return value, nil
}

// DecodeOrRaw returns stored as a value of its variant, or as a json.RawMessage if this build cannot decode it.
// It returns nil if nothing is stored.
//
// It is for the command of an entry. Only events are needed to compute a state, so a build may have dropped a
// command's variant, and that must not block its views.
func (v Variants) DecodeOrRaw(stored envelope.Value) any {
	if stored.Data == "" {
		return nil
	}

	value, err := v.decodeRecovering(stored)
	if err != nil {
		return json.RawMessage(stored.Data)
	}
	return value
}

// decodeRecovering decodes stored, and returns a panic of the type's UnmarshalJSON as an error.
func (v Variants) decodeRecovering(stored envelope.Value) (_ any, err error) {
	defer failure.Recover(&err)
	return v.Decode(stored)
}

// same reports whether two encodings hold the same value. The parameter stored comes from an entry, and the parameter
// encoded was made by this build.
//
// Another build may have stored the value with more or fewer fields. So if the bytes differ, this method decodes the
// stored value and encodes it again, to compare it as this build sees it. That would be impossible if entries stored
// only a hash of the command.
func (v Variants) same(stored, encoded envelope.Value) bool {
	if stored.Equal(encoded) {
		return true
	}
	if stored.Type != encoded.Type {
		return false
	}

	// Use json.Unmarshal, because the variant's codec would reject the fields that this build lacks.
	pointer := reflect.New(v.byName[encoded.Type].typ)
	if err := json.Unmarshal([]byte(stored.Data), pointer.Interface()); err != nil {
		return false
	}

	again, err := v.Encode(pointer.Elem().Interface())
	return err == nil && again.Equal(encoded)
}

// convertAll converts each value, and stops at the first error.
func convertAll[From, To any](values []From, convert func(From) (To, error)) (all []To, err error) {
	all = make([]To, len(values))
	for i, value := range values {
		all[i], err = convert(value)
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}
