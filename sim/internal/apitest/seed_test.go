package apitest_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/sim"
)

// taped is a store that notes what is committed to it.
type taped struct {
	*memory.Store[string, []string, []string]
	tape *[]string
}

func (s *taped) Commit(ctx context.Context, key string, read, next backends.Record[[]string]) (backends.Record[[]string], error) {
	if s.tape != nil {
		*s.tape = append(*s.tape, key+": "+strings.Join(next.Body, " "))
	}
	return s.Store.Commit(ctx, key, read, next)
}

func (s *taped) View(ctx context.Context, key string) ([]string, bool, error) {
	return s.Store.View(ctx, key)
}

// The same seed makes the same histories, and another one makes others.
func TestSeed(t *testing.T) {
	t.Parallel()
	histories := func(name string, seed uint64) (tape []string) {
		t.Run(name, func(t *testing.T) {
			kit := sim.ForViewStore(func(t *testing.T) *taped {
				store := &taped{Store: memory.New[string](slices.Clone[[]string])}
				if strings.HasSuffix(t.Name(), "/simulation") { // The only part without concurrency.
					store.tape = &tape
				}
				return store
			}, (*taped).View)
			kit.VirtualTime, kit.Histories, kit.Seed = true, 100, seed
			kit.Test(t)
		})
		return tape
	}
	one, again, other := histories("seed 1", 1), histories("seed 1 again", 1), histories("seed 2", 2)
	if len(one) < 100 || !slices.Equal(one, again) {
		t.Errorf("seed 1 made %d commits, and then %d others", len(one), len(again))
	}
	if slices.Equal(one, other) {
		t.Error("seeds 1 and 2 made the same histories")
	}
}
