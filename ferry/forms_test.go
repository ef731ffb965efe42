package ferry_test

import (
	"context"
	"testing"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/lanedefaults"
)

// The compiler builds the whole ferry again for each combination of type arguments, which takes most of a second, and
// twice for a Lookup. So unless a type is its subject, a test uses one of these, or a PerKey of only strings or only ints.
type (
	loader = ferry.Ferry[struct{}, int, ferry.Found[int]]
	writer = ferry.Ferry[struct{}, int, int]
)

// openPerKey is PerKey for a ferry that is closed when the test ends.
func openPerKey[K comparable, I, O any](
	t *testing.T, cfg ferry.Config, keyOf func(I) K, call func(context.Context, K, []I) ([]O, error),
) *ferry.Ferry[K, I, O] {
	f := ferry.PerKey(lanedefaults.ForAnyStore(cfg), keyOf, call)
	closeAtEnd(t, f.Close)
	return f
}

// openKeyless is the same for Keyless. Config.Values is NoValues by default.
func openKeyless(t *testing.T, cfg ferry.Config, call func(context.Context, []int) ([]int, error)) *writer {
	f := ferry.Keyless(lanedefaults.ForAnyStore(cfg), call)
	closeAtEnd(t, f.Close)
	return f
}

// openLookup is the same for Lookup.
func openLookup(t *testing.T, cfg ferry.Config, call func(context.Context, []int) (map[int]int, error)) *loader {
	f := ferry.Lookup(lanedefaults.ForAnyStore(cfg), call)
	closeAtEnd(t, f.Close)
	return f
}

func closeAtEnd(t *testing.T, closeFerry func(context.Context) error) {
	t.Cleanup(func() { assert.NoError(t, closeFerry(context.Background())) })
}
