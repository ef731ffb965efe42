package codec

import (
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strings"

	"github.com/goferry/goferry/internal/base/jsonvalue"
)

// withoutPayload returns err, an error of decoding a t, without the stored data that encoding/json quotes if a value
// does not fit its type. That is the value itself, and from Go 1.27 on the keys of the maps around it.
func withoutPayload(err error, t reflect.Type) error {
	mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok || mismatch.Type == nil { // Without a type, it has no text.
		return err
	}

	clean := *mismatch
	clean.Value, _, _ = strings.Cut(clean.Value, " ") // For example, "number 300".
	if jsonvalue.V2 {
		clean.Field = onlyFields(clean.Field, t)
		if clean.Field == "" {
			clean.Struct = ""
		}
	}

	if errors.Unwrap(err) == nil && err.Error() == mismatch.Error() {
		return &clean
	}
	// An UnmarshalJSON has wrapped it.
	return &rewordedError{strings.ReplaceAll(err.Error(), mismatch.Error(), clean.Error()), err}
}

// pathEscaper writes a name as it is in a path, which derives from a JSON pointer.
var pathEscaper = strings.NewReplacer("~", "~0", "/", "~1")

// onlyFields removes from path what is not the name of a field somewhere in t. Following the path through t would
// not do: dots separate its parts, but keys may have dots too, and it may begin inside a type that unmarshals itself.
func onlyFields(path string, t reflect.Type) string {
	shape := newShape()
	_ = shape.check(place{t, true}, "") // The codec has accepted t.
	known := strings.Split(pathEscaper.Replace(strings.Join(shape.names, ".")), ".")

	parts := strings.Split(path, ".")
	parts = slices.DeleteFunc(parts, func(part string) bool { return part == "" || !slices.Contains(known, part) })
	return strings.Join(parts, ".")
}

// rewordedError is an error with another text.
type rewordedError struct {
	text  string
	cause error
}

func (e *rewordedError) Error() string { return e.text }

func (e *rewordedError) Unwrap() error { return e.cause }
