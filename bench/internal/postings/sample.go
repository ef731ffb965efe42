package postings

import (
	"context"
	"errors"
	"os"
	"runtime/metrics"
	"sync/atomic"
	"time"

	processes "github.com/shirou/gopsutil/v4/process"

	"github.com/goferry/goferry/bench/internal/load"
)

// The names of the counts that hold the CPU time per entry.
const clientTime, serverTime = "client µs", "server µs"

// meter is a reading of all counters.
type meter struct {
	at                                  time.Time
	entries, trips, transactions, bytes int64
	client                              time.Duration
}

// sample measures what happens while wait runs. Its counts are per entry, and 0 if the database has none.
func (r run) sample(ctx context.Context, c *client, entries *atomic.Uint64, wait func()) (load.Sample, error) {
	read := func() (m meter, err error) {
		if r.written != nil {
			m.transactions, m.bytes, err = r.written(ctx)
		}
		m.at, m.entries, m.trips, m.client = time.Now(), int64(entries.Load()), c.Trips.Load(), load.CPU()
		return m, err
	}
	serverCPU := watchServers()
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
			clientTime: per((b.client - a.client).Microseconds()), serverTime: per(serverCPU().Microseconds()),
			"total heap MB": float64(heap[0].Value.Uint64()) / 1e6,
		},
	}, errors.Join(errBefore, errAfter)
}

// watchServers returns a function for the CPU time that the children and grandchildren of this
// process have used since. It omits those that start or end in between.
func watchServers() func() time.Duration {
	pids, _ := processes.Pids()
	parents, before := map[int32]int32{}, map[int32]float64{}
	for _, pid := range pids {
		parents[pid], _ = (&processes.Process{Pid: pid}).Ppid()
	}
	for pid, parent := range parents {
		if self := int32(os.Getpid()); parent == self || parents[parent] == self {
			before[pid] = cpuSeconds(pid)
		}
	}
	return func() (sum time.Duration) {
		for pid, seconds := range before {
			sum += time.Duration(max(cpuSeconds(pid)-seconds, 0) * float64(time.Second))
		}
		return sum
	}
}

func cpuSeconds(pid int32) float64 {
	times, err := (&processes.Process{Pid: pid}).Times()
	if err != nil {
		return 0
	}
	return times.User + times.System
}
