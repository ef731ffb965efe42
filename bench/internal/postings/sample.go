package postings

import (
	"context"
	"errors"
	"runtime/metrics"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
)

// meter is a reading of all counters.
type meter struct {
	at                                  time.Time
	entries, trips, transactions, bytes int64
	client                              time.Duration
}

// sample measures what happens while wait runs. Its counts are per entry.
func (r run) sample(ctx context.Context, c *client, entries *atomic.Uint64, wait func()) (load.Sample, error) {
	read := func() (m meter, err error) {
		m.transactions, m.bytes, err = r.written(ctx)
		m.at, m.entries, m.trips, m.client = time.Now(), int64(entries.Load()), c.Trips.Load(), load.CPU()
		return m, err
	}
	serverCPU := load.WatchPostgres()
	a, errBefore := read()
	wait()
	b, errAfter := read()
	per := func(n int64) float64 { return float64(n) / float64(max(b.entries-a.entries, 1)) }
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(heap)
	return load.Sample{
		PerSecond: float64(b.entries-a.entries) / b.at.Sub(a.at).Seconds(),
		Counts: map[string]float64{
			"trips": per(b.trips - a.trips), "transactions": per(b.transactions - a.transactions), "bytes": per(b.bytes - a.bytes),
			"client µs": per((b.client - a.client).Microseconds()), "server µs": per(serverCPU().Microseconds()),
			"total heap MB": float64(heap[0].Value.Uint64()) / 1e6,
		},
	}, errors.Join(errBefore, errAfter)
}
