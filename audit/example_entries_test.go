package audit_test

import (
	"context"
	"fmt"

	"github.com/goferry/goferry/audit"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// A row of a view is lost. Verify finds that, and Rebuild writes it again.
func ExampleEntries() {
	type (
		Logs    = *memory.LogStore[string, int, string, string]
		Entries = []backends.At[string, string]
	)

	table := map[string]string{} // It stands for your table, with one row for each ID. One key needs no lock.
	view := projected.Tail("steps", func(_ Logs, _ context.Context, _ string, entries Entries) []error {
		for _, entry := range entries {
			table[entry.ID] = entry.Entry
		}
		return make([]error, len(entries))
	})
	find := func(_ Logs, _ context.Context, _ string, entries Entries) (map[string]bool, error) {
		matches := map[string]bool{}
		for _, entry := range entries {
			if row, ok := table[entry.ID]; ok {
				matches[entry.ID] = row == entry.Entry
			}
		}
		return matches, nil
	}

	ctx, store := context.Background(), memory.NewLog[string, int, string, string]()
	write := projected.OnLogs(func(step string) string { return step },
		func(n int, step string, pos int64) (int, string, int64, bool) { return n + 1, step, pos, true },
		func(at backends.At[string, string]) int64 { return at.Pos }, schedule.Recurs(3), view)
	if _, err := write.Provide(store).Call(ctx, "order-7", []string{"paid", "shipped"}); err != nil {
		fmt.Println(err)
		return
	}

	delete(table, "paid")

	steps := audit.Entries(store, view, find)
	fmt.Println(steps.Verify(ctx, store.Keys(ctx)))
	fmt.Println(steps.Rebuild(ctx, store.Keys(ctx)))
	fmt.Println(table)
	// Output:
	// 1 keys with 2 entries: 0 late, 1 missing, 0 different, 0 orphaned <nil>
	// 1 keys with 2 entries: 0 late, 1 missing, 0 different, 0 orphaned, 1 repaired <nil>
	// map[paid:paid shipped:shipped]
}
