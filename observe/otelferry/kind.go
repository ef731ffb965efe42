package otelferry

import (
	"context"
	"errors"
	"slices"

	"go.opentelemetry.io/otel/attribute"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
)

// kinds has the kinds of errors in the order in which they are tried, because an error may be of
// several kinds.
var kinds = []struct {
	name string
	is   func(error) bool
}{
	{"panic", as[*failure.PanicError]},
	{"goexit", or(is(ferry.ErrGoexit), is(projected.ErrGoexit))},
	{"count", or(as[*ferry.CountError], as[*projected.CountError])},
	{"timeout", is(context.DeadlineExceeded)},
	{"canceled", is(context.Canceled)},
	{"conflict", or(failure.IsConflict, is(backends.ErrConflict))},
	{"refused", is(backends.ErrRefused)},
	{"unknown", is(backends.ErrUnknown)},
}

// errorType returns the attribute that OpenTelemetry defines for the kind of an error.
func (c Config) errorType(err error) attribute.KeyValue {
	return attribute.String("error.type", c.kind(err))
}

// kind returns the kind of an error. If the user's function panics it returns _OTHER, because it is
// called during the ferry's calls, which must not fail because of it.
func (c Config) kind(err error) (kind string) {
	kind = "_OTHER"
	defer func() { _ = recover() }()
	if c.Kind != nil {
		if own := c.Kind(err); own != "" {
			return own
		}
	}
	for _, k := range kinds {
		if k.is(err) {
			return k.name
		}
	}
	return kind
}

// needsOperator reports whether the error of a batch is a failure that its callers have not caused.
func needsOperator(err error) bool {
	if each, ok := any(err).(ferry.InputErrors); ok { // If it is wrapped, it has failed the whole batch.
		return slices.ContainsFunc(each, needsOperator)
	}
	return err != nil && !blamesInputs(err) && !errors.Is(err, context.Canceled)
}

// isBadRead reports whether a fold could not read because of a bad key or ID. A ferry does not split such a batch, so if it
// has several inputs, its error blames none of them.
func isBadRead(err error) bool {
	failed, ok := errors.AsType[*fold.Error](err)
	return ok && failed.Phase == fold.Reading && failure.IsBadInput(&fold.Error{Unknown: failed.Unknown, Err: failed.Err})
}

func is(target error) func(error) bool {
	return func(err error) bool { return errors.Is(err, target) }
}

func as[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}

func or(one, other func(error) bool) func(error) bool {
	return func(err error) bool { return one(err) || other(err) }
}
