// Package assert has the checks that this repository's tests share. Use one where the line and the
// two values explain a failure, and write a message otherwise.
package assert

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// T is the part of a test, a benchmark or a rapid property that the checks use.
type T interface {
	Helper()
	Errorf(format string, args ...any)
	Fatalf(format string, args ...any)
}

// Must ends the test if err is not nil. The other checks let it continue.
func Must(t T, err error) {
	if err != nil {
		t.Helper()
		t.Fatalf("got error %v, want none", err)
	}
}

// NoError checks that err is nil.
func NoError(t T, err error) {
	if err != nil {
		t.Helper()
		t.Errorf("got error %v, want none", err)
	}
}

// ErrorIs checks that got is or wraps want.
func ErrorIs(t T, got, want error) {
	if !errors.Is(got, want) {
		t.Helper()
		t.Errorf("got error %v, want %v", got, want)
	}
}

// Err returns the error of a call whose other result does not matter.
func Err[V any](_ V, err error) error { return err }

// Equal checks that got == want.
func Equal[V comparable](t T, got, want V) {
	if got != want {
		t.Helper()
		t.Errorf("got %s, want %s", show(got), show(want))
	}
}

// EqualSlices checks that got and want have the same elements in the same order.
func EqualSlices[V comparable](t T, got, want []V) {
	if !slices.Equal(got, want) {
		t.Helper()
		t.Errorf("got %s, want %s", show(got), show(want))
	}
}

// Panics checks that f panics with a value whose text contains want.
func Panics(t T, want string, f func()) {
	if v := Recovered(f); v == nil || !strings.Contains(fmt.Sprint(v), want) {
		t.Helper()
		t.Errorf("got panic %s, want one with %q", show(v), want)
	}
}

// Recovered returns the value that f panics with, or nil.
func Recovered(f func()) (v any) {
	defer func() { v = recover() }()
	f()
	return nil
}

func show(v any) string {
	switch v.(type) {
	case string, []string:
		return fmt.Sprintf("%q", v)
	}
	return fmt.Sprintf("%+v", v)
}
