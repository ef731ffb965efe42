package postings

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
)

// BenchmarkAccounts alternates between two PostgreSQL servers of different sizes, because the speed
// of a machine drifts between separate runs. Each iteration is one round on uniform keys.
func BenchmarkAccounts(b *testing.B) {
	runs := []run{seeded(b, 1_000_000, pipeline), seeded(b, 100_000, groupCommit, transaction, pipeline)}
	large, small := map[string][]Sample{}, map[string][]Sample{}
	for b.Loop() {
		for i, all := range []map[string][]Sample{large, small} {
			round, err := runs[i].rounds(b.Context(), uniform)
			if err != nil {
				b.Fatal(err)
			}
			for name, samples := range round {
				all[name] = append(all[name], samples...)
			}
		}
	}
	heap := func(s Sample) float64 { return float64(s.Heap) }
	b.ReportMetric(load.Ratio(large[pipeline], small[pipeline], perSecond), "large/small")
	b.ReportMetric(load.Ratio(large[pipeline], small[pipeline], heap), "heap-large/small")
	b.ReportMetric(load.Ratio(small[pipeline], small[transaction], perSecond), "small/transaction")
}

// seeded returns a run on a new server, whose statements are verified when the benchmark ends.
func seeded(b *testing.B, accounts int, contenders ...string) run {
	b.Helper()
	ctx := context.WithoutCancel(b.Context()) // The cleanup needs it too.
	r, err := newRun(ctx, startPostgres, serverDir(b), Config{
		Accounts: accounts, Callers: 256, Rounds: 1, Contenders: contenders,
		Window: load.Window{Warm: 250 * time.Millisecond, Measure: time.Second},
	})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		if err := errors.Join(r.verify(ctx), r.close()); err != nil {
			b.Error(err)
		}
	})
	return r
}
