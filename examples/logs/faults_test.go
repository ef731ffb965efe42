package main_test

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/backends/memory"
)

// The store throttles, and loses replies. The client resubmits after each error, and each posting must count once.
func TestEachPostingReachesTheViewsOnce(t *testing.T) {
	t.Parallel()

	rapid.Check(t, func(t *rapid.T) {
		amounts := rapid.SliceOfN(rapid.IntRange(-5, 5), 1, 10).Draw(t, "cents")
		mix := faults.Mix{Throttle: faults.Rate{P: 0.2}, Lost: faults.Rate{P: 0.2}}
		plan := faults.Plan{Seed: rapid.Uint64().Draw(t, "seed"), Commit: mix, Clear: mix}

		rapid.SyncTest(t, func(t *rapid.T) {
			logs := memory.NewLog[string, int, string, int]()
			s := &store{LogStore: faults.Logs(faults.New(plan), logs), rows: map[rowKey]int{}, statements: map[string]statement{}}

			balance := 0
			for i, cents := range amounts {
				submit(t, s, Posting{fmt.Sprint(i), "ann", cents})
				balance += cents
			}

			s.LogStore = logs // The faults end, and Resume does what a sweeper would.
			if _, err := write.Provide(s).Resume(t.Context(), "ann"); err != nil {
				t.Fatal(err)
			}
			if got := s.statements["ann"].balance; got != balance || len(s.rows) != len(amounts) {
				t.Fatalf("got the balance %d and %d rows, want %d and %d", got, len(s.rows), balance, len(amounts))
			}
		})
	})
}

func submit(t *rapid.T, s *store, p Posting) {
	var err error
	for range 10 {
		if _, err = write.Provide(s).Call(t.Context(), p.Account, []Posting{p}); err == nil {
			return
		}
	}
	t.Fatal(err)
}
