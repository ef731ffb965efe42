package retention_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
)

// sized is an engine whose logs all have one size.
type sized struct {
	durable.SummaryLister
	size int64
	err  error
}

func (s sized) VisitSizes(_ context.Context, keys []string) (map[string]int64, error) {
	sizes := map[string]int64{}
	for _, key := range keys {
		sizes[key] = s.size
	}
	return sizes, s.err
}

func (p *process) withSizes(size int64, err error) *process {
	p.Data.Engine = sized{p.Data.Engine.(durable.SummaryLister), size, err}
	return p
}

func TestLargeLogsAreVisitedFewAtOnce(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name string
		size int64
		err  error
		want int
	}{
		{"small", 100 << 10, nil, 128},
		{"1 MiB", 1 << 20, nil, 16},
		{"larger than the budget", 1 << 30, nil, 4},
		{"unknown", 0, errBroken, 32},
	}
	for _, test := range tests {
		runCase(t, test.name, func(db *database) {
			const keys = 300
			db.fillIdleKeys(keys)
			p := db.process().sharing(1_000_000).withSizes(test.size, test.err)
			p.before = func(c call) error {
				if c.is("read") {
					time.Sleep(500 * time.Millisecond)
				}
				return nil
			}

			p.start()
			sleep(400 * time.Millisecond)
			assert.Equal(db, len(p.callsOf("read")), test.want)
			sleep(500 * time.Millisecond)
			assert.Equal(db, len(p.callsOf("read")), 2*test.want)

			sleep(time.Minute)
			assert.Equal(db, len(p.callsOf("expire")), keys)
			assert.Equal(db, p.health(), "")
		})
	}
}

func TestFailedVisitsFreeTheirMemory(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.fillIdleKeys(8)
		p := db.process().sharing(0).withSizes(1<<30, nil)
		p.before = hangReads

		p.start()
		sleep(31 * time.Second)
		assert.Equal(db, len(p.callsOf("read")), 8)
	})
}

// listingSizes is an engine whose summaries have a size of 1 MiB.
type listingSizes struct{ durable.SummaryLister }

func (l listingSizes) ListSummaries(ctx context.Context, from string) ([]durable.LogSummary, string, error) {
	logs, next, err := l.SummaryLister.ListSummaries(ctx, from)
	for i := range logs {
		logs[i].Size = 1 << 20
	}
	return logs, next, err
}

func TestTheSizeInASummaryLimitsOnlySharedVisits(t *testing.T) {
	t.Parallel()
	for lastAge, want := range map[time.Duration]int{ancient: 16, 0: 32} {
		runCase(t, lastAge.String(), func(db *database) {
			for i := range 50 {
				db.fill(fmt.Sprint(i), ancient, lastAge)
			}
			p := db.process().sharing(1_000_000)
			p.Data.Engine = listingSizes{p.Data.Engine.(durable.SummaryLister)}
			p.before = hangReads

			p.start()
			sleep(time.Second - tick)
			assert.Equal(db, len(p.callsOf("read")), want)
		})
	}
}
