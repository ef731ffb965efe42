// Package stack finds the user's lines in the stack of a panic.
package stack

import (
	"errors"
	"strings"

	"github.com/goferry/goferry/failure"
)

// PlaceOfPanic returns the files and lines that led to the panic behind err, innermost first, or the
// empty string. They end where goferry has called the user's function.
func PlaceOfPanic(err error) string {
	panicked, ok := errors.AsType[*failure.PanicError](err)
	if !ok {
		return ""
	}

	// A frame is a line with the function, and a line with its place. If a panic was recovered and
	// raised again, the original one comes last.
	stack := string(panicked.Stack)
	lines := strings.Split(stack[strings.LastIndex(stack, "\npanic(")+1:], "\n")

	var places []string
	for i := 2; i+1 < len(lines) && len(places) < maxPlaces; i += 2 {
		function := lines[i]
		place, _, _ := strings.Cut(strings.TrimSpace(lines[i+1]), " +0x")

		if strings.HasPrefix(function, "runtime.") || strings.HasPrefix(function, "internal/") {
			continue
		}
		if len(places) > 0 && isOurs(function, place) {
			break
		}
		places = append(places, place)
	}
	return strings.Join(places, ", called from ")
}

const maxPlaces = 5

// isOurs reports whether a frame belongs to the packages that call the user's functions.
func isOurs(function, place string) bool {
	path, ours := strings.CutPrefix(function, "github.com/goferry/goferry")
	calls := strings.HasPrefix(path, ".") || strings.HasPrefix(path, "/internal/") || strings.HasPrefix(path, "/sim/") ||
		strings.HasPrefix(path, "/outbox.")
	return ours && calls && !strings.Contains(place, "_test.go:")
}
