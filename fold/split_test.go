package fold_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
)

// verdictError is a permanent refusal that says whether fewer inputs may succeed.
type verdictError struct{ divisible bool }

func (verdictError) Error() string     { return "refused" }
func (verdictError) Permanent() bool   { return true }
func (verdictError) NotWritten() bool  { return true }
func (e verdictError) Divisible() bool { return e.divisible }

// errorOfAFold returns the error of a call whose read fails with cause.
func errorOfAFold(t *testing.T, cause error) error {
	_, err := call(t, &store{onRead: func(int) error { return cause }}, 0, "a")
	return err
}

// errorOfALookup returns the error of a caller whose lookup, which it shares with an equal input, fails with cause.
func errorOfALookup(t *testing.T, cause error) error {
	lookups := ferry.Lookup(ferry.Config{Values: ferry.NoValues}, func(context.Context, []string) (map[string]string, error) { return nil, cause })
	defer lookups.Close(t.Context())

	_, errs := lookups.SubmitAll(t.Context(), []string{"a", "a"})
	return errs[0]
}

func TestAWriteCanForbidTheSplit(t *testing.T) {
	t.Parallel()
	forbidding := verdictError{divisible: false}
	silent := &backends.Error{Class: backends.ErrRefused, Err: backends.ErrInvalid}

	tests := map[string]struct {
		err       error
		divisible bool
	}{
		"it forbids":                 {forbidding, false},
		"it allows":                  {verdictError{divisible: true}, true},
		"it does not say":            {silent, true},
		"wrapped":                    {fmt.Errorf("push: %w", forbidding), false},
		"joined":                     {errors.Join(silent, forbidding), false},
		"as a store's cause":         {&backends.Error{Class: backends.ErrRefused, Err: forbidding}, false},
		"in another fold":            {errorOfAFold(t, forbidding), false},
		"another fold is silent":     {errorOfAFold(t, silent), true},
		"in a lookup":                {errorOfALookup(t, forbidding), false},
		"a lookup cannot split more": {errorOfALookup(t, silent), true},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			_, err := call(t, &store{onWrite: func(int) error { return tt.err }}, 0, "a", "b")

			_, divisible := failure.Divide(err)
			assert.Equal(t, divisible, tt.divisible)
			assert.Equal(t, failure.IsPermanent(err) && failure.IsNotWritten(err), true)
		})
	}
}
