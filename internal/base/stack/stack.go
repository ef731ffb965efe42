// Package stack finds the user's lines in the stack of a panic.
package stack

import (
	"errors"
	"log/slog"
	"strings"

	"github.com/goferry/goferry/failure"
)

// Key is the name under which a log line has the place of a panic.
const Key = "panic_at"

// maxPlaces leaves room for the frames of a library. A nil *sql.DB takes six.
const maxPlaces = 12

// Attr returns the attribute with the [PlaceOfPanic] of err. If there is none, it returns an empty group, which no handler
// gets. The whole stack is not logged, because it shows the arguments of each call.
func Attr(err error) slog.Attr { return AttrOfPlace(PlaceOfPanic(err)) }

// AttrOfPlace is [Attr] for a result of [PlaceOfPanic].
func AttrOfPlace(place string) slog.Attr {
	if place == "" {
		return slog.GroupAttrs("")
	}
	return slog.String(Key, place)
}

// PlaceOfPanic returns the files and lines that led to the panic behind err, innermost first, or the
// empty string. They end where goferry has called the user's function.
func PlaceOfPanic(err error) string {
	defer func() { _ = recover() }() // The methods of the error are user code, and it may be a nil pointer.

	if panicked, ok := errors.AsType[*failure.PanicError](err); ok {
		return placeIn(string(panicked.Stack))
	}
	if placed, ok := errors.AsType[*placedError](err); ok {
		return placed.place
	}
	return ""
}

// WithPlaceOf returns err with the [PlaceOfPanic] of cause, and with nothing else of cause: neither its text nor its class.
func WithPlaceOf(err, cause error) error {
	if place := PlaceOfPanic(cause); place != "" {
		return &placedError{err: err, place: place}
	}
	return err
}

type placedError struct {
	err   error
	place string
}

func (e *placedError) Error() string { return e.err.Error() }
func (e *placedError) Unwrap() error { return e.err }

// placeIn is [PlaceOfPanic] for the text of a stack.
func placeIn(stack string) string {
	// If a panic was recovered and raised again, the original one comes last.
	stack = stack[strings.LastIndex(stack, "\npanic(")+1:]

	var places []string
	var function string
	reachedUser := false // The user may have called goferry, and goferry have panicked.

	// A frame is a line with the function and its arguments, and an indented line with its place.
	for line := range strings.Lines(stack) {
		if !strings.HasPrefix(line, "\t") {
			function = line
			continue
		}
		if hasPrefix(function, "panic(", "runtime.", "internal/") {
			continue
		}

		place, _, _ := strings.Cut(strings.TrimSpace(line), " +0x")
		ours := isOurs(function, place)
		if ours && reachedUser || len(places) == maxPlaces {
			break
		}

		reachedUser = reachedUser || !ours
		places = append(places, place)
	}
	return strings.Join(places, ", called from ")
}

// isOurs reports whether a frame belongs to the packages that call the user's functions.
func isOurs(function, place string) bool {
	path, ours := strings.CutPrefix(function, "github.com/goferry/goferry")
	calls := hasPrefix(path, ".", "/internal/", "/sim/", "/outbox.", "/ferry.", "/fold.", "/projected.")
	return ours && calls && !strings.Contains(place, "_test.go:")
}

func hasPrefix(text string, prefixes ...string) bool {
	for _, prefix := range prefixes {
		if strings.HasPrefix(text, prefix) {
			return true
		}
	}
	return false
}
