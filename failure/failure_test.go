package failure_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
)

type (
	written     bool
	conflict    bool
	after       time.Duration
	divisible   int // what Culprit returns
	indivisible struct{}
	whole       struct{}
	key         struct{ at any }
	port        int
)

func (w written) Error() string           { return "written" }
func (w written) NotWritten() bool        { return !bool(w) }
func (c conflict) Error() string          { return "conflict" }
func (c conflict) Conflict() bool         { return bool(c) }
func (a after) Error() string             { return "after" }
func (a after) RetryAfter() time.Duration { return time.Duration(a) }
func (d divisible) Error() string         { return "divisible" }
func (d divisible) Divisible() bool       { return true }
func (d divisible) Culprit() int          { return int(d) }
func (indivisible) Error() string         { return "indivisible" }
func (indivisible) Divisible() bool       { return false }
func (whole) Error() string               { return "whole" }
func (whole) Divisible() bool             { return true }
func (k key) Error() string               { return "at" + failure.Key(k.at, nil) }
func (k key) FailedKey() any              { return k.at }
func (p port) String() string             { return "port\n" }

// mixed is an error that has a method of its own, and wraps another error.
type mixed struct {
	written
	err error
}

func (m mixed) Unwrap() error { return m.err }

var errMute = errors.New("mute")

// If an error has a method, what that returns also holds for the errors that it wraps. Of
// joined errors the worst counts.
func TestWrappedErrors_TheOuterOneDecides(t *testing.T) {
	t.Parallel()
	wrapped := func(err error) error { return fmt.Errorf("wrapped: %w", err) }
	tests := []struct {
		name                  string
		err                   error
		notWritten, permanent bool
		after                 time.Duration
	}{
		{"nil", nil, false, false, 0},
		{"mute", errMute, false, false, 0},
		{"not written", written(false), true, false, 0},
		{"written", written(true), false, false, 0},
		{"wrapped", wrapped(wrapped(written(false))), true, false, 0},
		{"an outer that is unsure", mixed{true, written(false)}, false, false, 0},
		{"an outer that is sure", wrapped(mixed{false, written(true)}), true, false, 0},
		{"an outer that says nothing of permanence", mixed{true, failure.New("x")}, false, true, 0},
		{"joined, all sure", errors.Join(written(false), wrapped(written(false))), true, false, 0},
		{"joined, the last unsure", errors.Join(written(false), written(true)), false, false, 0},
		{"joined, the first unsure", errors.Join(written(true), written(false)), false, false, 0},
		{"joined with one that says nothing", errors.Join(written(false), errMute), false, false, 0},
		{"joined behind one that says nothing", errors.Join(errMute, written(false)), false, false, 0},
		{"permanent", failure.New("x"), false, true, 0},
		{"one of two is permanent", fmt.Errorf("%w: %w", errMute, failure.New("x")), false, true, 0},
		{"the other of two", fmt.Errorf("%w: %w", failure.New("x"), errMute), false, true, 0},
		{"a panic", &failure.PanicError{Value: 1}, false, true, 0},
		{"a wait", wrapped(after(3)), false, false, 3},
		{"the longest wait", errors.Join(after(3), after(7), errMute, after(5)), false, false, 7},
		{"a wait of less than nothing", after(-3), false, false, 0},
	}
	for _, tt := range tests {
		if got := failure.IsNotWritten(tt.err); got != tt.notWritten {
			t.Errorf("%s: IsNotWritten: got %v", tt.name, got)
		}
		if got := failure.IsPermanent(tt.err); got != tt.permanent {
			t.Errorf("%s: IsPermanent: got %v", tt.name, got)
		}
		if got := failure.After(tt.err); got != tt.after {
			t.Errorf("%s: After: got %v, want %v", tt.name, got, tt.after)
		}
	}
}

// If a conflict is joined to another failure, the whole is not a conflict.
func TestWrappedErrors_IsConflict(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name string
		err  error
		want bool
	}{
		{"nil", nil, false},
		{"mute", errMute, false},
		{"a conflict", conflict(true), true},
		{"none", conflict(false), false},
		{"wrapped", fmt.Errorf("wrapped: %w", conflict(true)), true},
		{"joined, all are", errors.Join(conflict(true), conflict(true)), true},
		{"joined, the last is not", errors.Join(conflict(true), conflict(false)), false},
		{"joined behind one that says nothing", errors.Join(errMute, conflict(true)), false},
	}
	for _, tt := range tests {
		if got := failure.IsConflict(tt.err); got != tt.want {
			t.Errorf("%s: got %v", tt.name, got)
		}
	}
}

func TestDivide(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name      string
		err       error
		culprit   int
		divisible bool
	}{
		{"nil", nil, -1, false},
		{"mute", errMute, -1, false},
		{"with a culprit", divisible(3), 3, true},
		{"without", whole{}, -1, true},
		{"wrapped", fmt.Errorf("wrapped: %w", divisible(0)), 0, true},
		{"not", indivisible{}, -1, false},
		{"joined", errors.Join(divisible(3)), -1, false},
	}
	for _, tt := range tests {
		if culprit, ok := failure.Divide(tt.err); culprit != tt.culprit || ok != tt.divisible {
			t.Errorf("%s: got %d, %v, want %d, %v", tt.name, culprit, ok, tt.culprit, tt.divisible)
		}
	}
}

func TestQuote(t *testing.T) {
	t.Parallel()
	tests := []struct {
		key  any
		want string
	}{
		{"k", `"k"`},
		{"a\nb\"\xff", `"a\nb\"\xff"`},
		{-17, "-17"},
		{uint8(17), "17"},
		{port(7), "7"}, // Not by a String method, which could return anything.
		{struct{ A, B string }{"a", "b"}, `"{a b}"`},
		{nil, `"<nil>"`},
		{strings.Repeat("x", 64), `"` + strings.Repeat("x", 64) + `"`},
		{strings.Repeat("x", 70), `"` + strings.Repeat("x", 64) + `"... (6 bytes more)`},
		{strings.Repeat("\x80", 70), `"` + strings.Repeat(`\x80`, 60) + `"... (10 bytes more)`}, // No character begins.
		{strings.Repeat("x", 63) + "éé", `"` + strings.Repeat("x", 63) + `"... (4 bytes more)`},
	}
	for _, tt := range tests {
		assert.Equal(t, failure.Quote(tt.key), tt.want)
	}
}

// The text of an error has a key only once: from the innermost error that names it.
func TestKey(t *testing.T) {
	t.Parallel()
	tests := []struct {
		key  any
		err  error
		want string
	}{
		{"k", nil, ` "k"`},
		{nil, nil, ""},
		{"k", errMute, ` "k"`},
		{"k", key{"k"}, ""},
		{"k", key{"other"}, ` "k"`},
		{"k", key{nil}, ` "k"`},
		{"<nil>", key{nil}, ` "<nil>"`},
		{"k", fmt.Errorf("%w: %w", errMute, fmt.Errorf("wrapped: %w", key{"k"})), ""},
		{"k", errors.Join(errMute, errMute), ` "k"`},
	}
	for _, tt := range tests {
		if got := failure.Key(tt.key, tt.err); got != tt.want {
			t.Errorf("%v around %v: got %q, want %q", tt.key, tt.err, got, tt.want)
		}
	}
}

func TestRecover(t *testing.T) {
	t.Parallel()
	panics := func(v any) (err error) {
		defer failure.Recover(&err)
		if v != nil {
			panic(v)
		}
		return errMute
	}
	if err := panics(nil); !errors.Is(err, errMute) {
		t.Errorf("got %v without a panic, want the function's own error", err)
	}
	tests := map[string]any{"panic: mute": errMute, "panic: text": "text", "panic with a int": 7}
	for want, v := range tests {
		p, ok := errors.AsType[*failure.PanicError](panics(v))
		if !ok || p.Error() != want || p.Value != v || !strings.Contains(string(p.Stack), "TestRecover") {
			t.Errorf("got %v, want %q with value and stack", p, want)
		}
		if errors.Is(p, errMute) {
			t.Error("what it panicked with is unwrapped")
		}
	}
}
