package main

import (
	"sync"
	"testing"
	"testing/synctest"

	"github.com/goferry/goferry/bench/internal/peer"
)

// Entries that arrive while a batch is in flight share the next one. So there are two batches with
// three store calls each, whatever the number of entries.
func TestStoreCallsPerEntry(t *testing.T) {
	t.Parallel()
	for _, later := range []int{1, 16, 256} {
		synctest.Test(t, func(t *testing.T) {
			s := openShop(1, recommended)
			var callers sync.WaitGroup
			submit := func(id int) {
				callers.Go(func() {
					if _, err := s.submit(t.Context(), peer.Entry{Key: shopKey, Caller: id}); err != nil {
						t.Error(err)
					}
				})
			}
			submit(0)
			synctest.Wait()
			for id := range later {
				submit(id + 1)
			}
			callers.Wait()
			if err := s.close(); err != nil {
				t.Error(err)
			}
			if got := s.ops.Load(); got != 6 {
				t.Errorf("got %d store calls for %d entries, want 6", got, later+1)
			}
		})
	}
}

// If two processes read the same record at the same time, only one of them can write its result.
func TestConflict(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := openShop(2, recommended)
		var callers sync.WaitGroup
		for id := range 2 {
			callers.Go(func() {
				if _, err := s.submit(t.Context(), peer.Entry{Key: shopKey, Caller: id}); err != nil {
					t.Error(err)
				}
			})
		}
		callers.Wait()
		if err := s.close(); err != nil {
			t.Error(err)
		}
		if calls := s.ops.Load(); calls <= 6 {
			t.Errorf("got %d store calls, want more than the three for each entry", calls)
		}
	})
}
