package main

import (
	"context"
	"errors"
	"iter"
	"maps"
	"testing"

	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/sim"
)

func Example() {
	main()
	// Output:
	// ann 1 projected <nil>
	// bob 2 projected <nil>
	// ann 1 projected <nil>
}

func TestStore(t *testing.T) {
	t.Parallel()
	kit := sim.ForProjected(write)
	kit.Open = func(*testing.T) *store { return &store{records: map[string]record{}, view: map[string][]string{}} }
	kit.Failure = func() error { return errors.New("throttled") }
	kit.Key, kit.Input = sim.AnyText, func(show string, n int) booking { return booking{show, sim.AnyText(n)} }
	kit.Log = func(r record) []string { return r.guests }
	kit.View, kit.PendingKeys = (*store).readView, (*store).pendingKeys
	kit.VirtualTime, kit.Histories = true, 200
	kit.Test(t)
}

func (s *store) readView(_ context.Context, show string) ([]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.view[show], nil
}

func (s *store) pendingKeys(context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		s.mu.Lock()
		records := maps.Clone(s.records)
		s.mu.Unlock()
		for show, r := range records {
			if r.pending && !yield(show, nil) {
				return
			}
		}
	}
}

// The type that docs/pipelines.md spells out.
var _ fold.FoldWrite[*store, error, string, booking, string, record, int] = commit
