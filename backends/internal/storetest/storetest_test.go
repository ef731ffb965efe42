package storetest

import (
	"context"
	"errors"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
)

// sure is a store with a fault: where the outcome is unknown, its commits say that they were
// refused.
type sure struct{ Common }

func (s sure) Commit(ctx context.Context, key string, read, next Record) (Record, error) {
	stored, err := s.Common.Commit(ctx, key, read, next)
	if e, ok := errors.AsType[*backends.Error](err); ok && errors.Is(e.Class, backends.ErrUnknown) {
		e.Class = backends.ErrRefused
	}
	return stored, err
}

// The tests find a store that refuses a call whose context has ended. The kit of the sim package
// does not, because it allows a store to refuse what it has not sent.
func TestThreeOutcomes_RefusalsForUnknownOutcomesAreFound(t *testing.T) {
	t.Parallel()
	s := OfViews(memory.New[string](Show))
	if err := ended(t.Context(), s); err != nil {
		t.Error(err)
	}
	s.Common = sure{s.Common}
	if err := ended(t.Context(), s); err == nil {
		t.Error("a store that refuses under an ended context passes")
	}
}
