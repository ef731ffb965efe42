//go:build !race

package projected_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// A call that succeeds at once allocates only the two slices of answers and the context of its reads,
// whatever the number of inputs.
func TestAllocations(t *testing.T) {
	read := func(*store, context.Context, string) (record, error) { return record{behind: true}, nil }
	commit := func(_ *store, _ context.Context, _ string, _, next record) (record, error) { return next, nil }
	project := func(*store, context.Context, string, record) error { return nil }
	f := fold.New[error](ident, read, touch, commit, schedule.Recurs(3))
	w := projected.WholeRecord(f, record.pending, project).Provide(newStore())
	for _, n := range []int{1, 8, 128} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			inputs := slices.Repeat([]string{"input"}, n)
			got := testing.AllocsPerRun(100, func() {
				if _, err := w.Call(context.Background(), "key", inputs); err != nil {
					t.Fatal(err)
				}
			})
			if got > 3 {
				t.Errorf("got %v allocations for %d inputs, want 3", got, n)
			}
		})
	}
}
