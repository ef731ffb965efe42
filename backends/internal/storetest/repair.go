package storetest

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/projected"
)

// repairedUnderLoad commits before every attempt to restore rows, so that no compare-and-swap can
// succeed. Concurrent rebuilds must still write each lost row exactly once.
func repairedUnderLoad[Tx any](t *testing.T, s *till[Tx], write provided) {
	if _, ok := durable.As[durable.ViewRepairer](s.tables.Kind("repairer")); !ok {
		t.Skip("the engine is not a durable.ViewRepairer")
	}
	const key = "repaired"
	wantProjected(t, write, key, 3, inputs(0, 1, 2)...)
	s.tables.Remove(t, key, "e1")
	var added atomic.Int64
	view := projected.InTx("rows", (*till[Tx]).show)
	restore := view.Restore
	view.Restore = func(s *till[Tx], ctx context.Context, key string, log backends.Log[int, string, Entry], ids []string) (projected.Projection[string], error) {
		if _, err := write.Call(ctx, key, inputs(2+int(added.Add(1)))); err != nil {
			return nil, err
		}
		return restore(s, ctx, key, log, ids)
	}
	find := func(s *till[Tx], _ context.Context, key string, _ []backends.At[string, Entry]) (map[string]bool, error) {
		found := map[string]bool{}
		for _, id := range s.tables.Rows(t, key) {
			found[id] = true
		}
		return found, nil
	}
	var rebuilds sync.WaitGroup
	for range 4 {
		rebuilds.Go(func() {
			if wrong, err := s.rebuild(t.Context(), s, view, find, key); err != nil || wrong != 0 {
				t.Errorf("got %d wrong rows, %v, want the row repaired", wrong, err)
			}
		})
	}
	rebuilds.Wait()
	got := s.tables.Rows(t, key)
	if !slices.Contains(got, "e1") || len(slices.Compact(slices.Sorted(slices.Values(got)))) != len(got) {
		t.Errorf("got rows %v, want e1 and no duplicates", got)
	}
}
