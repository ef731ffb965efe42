// Package assert has the checks that this repository's tests share. Use one where the line and the
// two values explain a failure, and write a message otherwise.
//
// A check whose name begins with Must ends the test if it fails, so call it only on the test's own
// goroutine. The other checks that take a [T] let the test continue.
package assert

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// T is the part of a test, a benchmark or a rapid property that the checks use.
type T interface {
	Helper()
	Errorf(format string, args ...any)
	Fatalf(format string, args ...any)
}

// Must ends the test if err is not nil.
func Must(t T, err error) {
	if err != nil {
		t.Helper()
		t.Fatalf("got error %v, want none", err)
	}
}

// MustErrorIs ends the test unless got is or wraps want.
func MustErrorIs(t T, got, want error) {
	if !errors.Is(got, want) {
		t.Helper()
		t.Fatalf("got error %v, want %v", got, want)
	}
}

// PanicOn panics if err is not nil. It replaces [Must] in code that has no test at hand, or may run on
// another goroutine.
func PanicOn(err error) {
	if err != nil {
		panic(err)
	}
}

// Value returns the result of a call that prepares or inspects a test, and panics if the call failed.
// It cannot take a [T], because Go allows no other argument beside a call with two results.
func Value[V any](v V, err error) V {
	PanicOn(err)
	return v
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

// ErrorContains checks that err is not nil, and that its text contains want.
func ErrorContains(t T, err error, want string) {
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Helper()
		t.Errorf("got error %v, want one with %q", err, want)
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

// DeepEqual compares with [reflect.DeepEqual]. Unlike [EqualSlices], it tells a nil slice from an empty one.
func DeepEqual[V any](t T, got, want V) {
	if !reflect.DeepEqual(got, want) {
		t.Helper()
		t.Errorf("got %s, want %s", show(got), show(want))
	}
}

// Contains checks that text contains each of the parts, in any order.
func Contains(t T, text string, parts ...string) {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Helper()
			t.Errorf("want %q in:\n%s", part, text)
		}
	}
}

// NotContains checks that text does not contain part.
func NotContains(t T, text, part string) {
	if strings.Contains(text, part) {
		t.Helper()
		t.Errorf("want no %q in:\n%s", part, text)
	}
}

// Matches checks that text contains a match of each regular expression.
func Matches(t T, text string, patterns ...string) {
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(text) {
			t.Helper()
			t.Errorf("want a match of %s in:\n%s", pattern, text)
		}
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
