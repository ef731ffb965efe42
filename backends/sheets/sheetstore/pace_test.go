package sheetstore_test

import (
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

func TestIdleSweeperByHandLeavesTheQuota(t *testing.T) {
	type totals = backends.ViewStore[string, int]
	type wrapper struct{ totals }

	step := backends.Step(func(n int, _ string) (int, int, bool) { return n + 1, n + 1, true })
	commit := fold.New[*backends.Error](func(id string) string { return id }, totals.Read, step, totals.Commit, schedule.Recurs(3))
	write := projected.WholeRecord(commit, backends.Record[int].Pending, totals.Project)

	withBook(t, func(t *testing.T, b book) {
		const minutes = 10
		bare := durable.New[string](b.engine(t), func(n int) int { return n })

		for _, store := range []totals{bare, wrapper{bare}} {
			b.ResetStats()
			_ = projected.NewSweeper(write, store, totals.PendingKeys).Run(within(t, minutes*time.Minute))

			if got := b.writes(); got < minutes/2 || got > minutes+1 {
				t.Errorf("%T: got %d writes in %d minutes, want about one a minute", store, got, minutes)
			}
		}
	})
}
