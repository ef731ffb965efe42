package ferry

import (
	"context"
	"reflect"

	"github.com/goferry/goferry/failure"
)

// Found is the result of a [Lookup] for one input.
type Found[V any] struct {
	// Value is the input's value in the map that the call returned, or the zero value if OK is false.
	Value V
	// OK reports whether the map had the input.
	OK bool
}

// Lookup makes a [Keyless] ferry for a multi-get. call gets each distinct input of a batch once, and
// returns the values that exist. An input that is missing from the map is not an error: its callers get a
// [Found] whose OK is false. Callers with equal inputs share one value, so they must not modify it.
//
// Nothing is cached, and an input never joins a call that has already started. So a caller sees every write
// that finished before it submitted, if the store's reads do.
//
// Limits, [Batch] and [Callers] count duplicates too. The culprit of a [failure.Divisible] error is an index
// into the inputs that call got. An input that cannot be the key of a map, such as NaN, fails with [ErrKey].
// Lookup panics if call is nil or cfg is not valid.
func Lookup[I comparable, V any](cfg Config, call func(context.Context, []I) (map[I]V, error)) *Ferry[struct{}, I, Found[V]] {
	if call == nil {
		panic("ferry: Lookup: call is nil")
	}

	f := Keyless(cfg, func(ctx context.Context, inputs []I) ([]Found[V], error) {
		distinct, positions := deduplicate(inputs)
		values, err := call(ctx, distinct)
		if err != nil {
			return nil, translateCulprit(err, positions)
		}

		results := make([]Found[V], len(inputs))
		for i, input := range inputs {
			results[i].Value, results[i].OK = values[input]
		}
		return results, nil
	})

	checkHash := mayBeUnhashable(reflect.TypeFor[I]())
	f.isValid = func(input I) bool {
		if checkHash && !hashable(input) {
			return false
		}
		return input == input // False if it contains a NaN.
	}
	return f
}

// deduplicate returns the first occurrence of each input, and its position in inputs.
func deduplicate[I comparable](inputs []I) (distinct []I, positions []int) {
	seen := make(map[I]bool, len(inputs))
	distinct = make([]I, 0, len(inputs))
	positions = make([]int, 0, len(inputs))

	for i, input := range inputs {
		if !seen[input] {
			seen[input] = true
			distinct = append(distinct, input)
			positions = append(positions, i)
		}
	}
	return distinct, positions
}

// translateCulprit converts the culprit of a [failure.Divisible] error, which is the index of the input at fault. The
// lookup function gives an index into the distinct inputs, but the ferry needs one into the whole batch. positions
// comes from deduplicate. Other errors are returned unchanged.
func translateCulprit(err error, positions []int) error {
	culprit, divisible := failure.Divide(err)
	if !divisible {
		return err
	}

	translated := &lookupError{error: err, divisible: len(positions) > 1, culprit: -1}
	if 0 <= culprit && culprit < len(positions) {
		translated.culprit = positions[culprit]
	}
	return translated
}

// lookupError overrides how the error of a lookup asks for its batch to be split.
type lookupError struct {
	error
	divisible bool // false if all inputs are equal, because every part would repeat the same lookup
	culprit   int  // the index in the whole batch of the input at fault, or -1
}

func (e *lookupError) Unwrap() error   { return e.error }
func (e *lookupError) Divisible() bool { return e.divisible }
func (e *lookupError) Culprit() int    { return e.culprit }
