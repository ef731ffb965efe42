package postings

import (
	"context"
	"errors"
	"os"
	"runtime/metrics"
	"sync/atomic"
	"time"

	processes "github.com/shirou/gopsutil/v4/process"

	"github.com/goferry/goferry/bench/internal/program"
)

// Sample is one round of one contender. Costs are per stored entry, and 0 if they are not counted.
type Sample struct {
	PerSecond                  float64
	P50, P99                   time.Duration
	Trips, Transactions, Bytes float64
	ClientCPU, ServerCPU       float64 // In microseconds.
	Heap                       uint64  // Live bytes of the whole client.
	Errors                     int
}

// meter is a reading of all counters.
type meter struct {
	at                                  time.Time
	entries, trips, transactions, bytes int64
	client                              time.Duration
}

// sample measures what happens while wait runs.
func (r run) sample(ctx context.Context, c *client, entries *atomic.Uint64, wait func()) (Sample, error) {
	read := func() (m meter, err error) {
		if r.written != nil {
			m.transactions, m.bytes, err = r.written(ctx)
		}
		m.at, m.entries, m.trips, m.client = time.Now(), int64(entries.Load()), c.trips.Load(), program.CPU()
		return m, err
	}
	serverCPU := watchServers()
	a, errBefore := read()
	wait()
	b, errAfter := read()
	per := func(n int64) float64 { return float64(n) / float64(max(b.entries-a.entries, 1)) }
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(heap)
	return Sample{
		PerSecond: float64(b.entries-a.entries) / b.at.Sub(a.at).Seconds(),
		Trips:     per(b.trips - a.trips), Transactions: per(b.transactions - a.transactions), Bytes: per(b.bytes - a.bytes),
		ClientCPU: per((b.client - a.client).Microseconds()), ServerCPU: per(serverCPU().Microseconds()),
		Heap: heap[0].Value.Uint64(),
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
