// Package enginecall turns the error of an engine into that of a store.
package enginecall

import (
	"context"
	"errors"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/base/congestion"
)

// Error adds the operation and the key to an engine's error, and returns nil if err is nil. An error that is
// not a [*backends.Error] counts as an unknown outcome. If the outcome is unknown and ctx has ended, the error of
// ctx replaces the cause, and keeps only what the engine says that it was waiting for.
func Error(ctx context.Context, op string, key any, err error) error {
	if err == nil {
		return nil
	}

	wrapped := &backends.Error{Op: op, Key: key, Class: backends.ErrUnknown, Err: err}
	if classified, ok := errors.AsType[*backends.Error](err); ok {
		wrapped.Class = classified.Class
		wrapped.Err = classified.Err
	}

	if ended := ctx.Err(); ended != nil && errors.Is(wrapped.Class, backends.ErrUnknown) {
		wrapped.Class = backends.ErrUnknown
		wrapped.Err = congestion.Explain(ended, congestion.CauseOf(err))
	}
	return wrapped
}
