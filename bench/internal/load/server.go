package load

import (
	"fmt"
	"os"
	"time"

	"github.com/shirou/gopsutil/v4/process"
)

// WatchPostgres returns a function for the CPU time that has been used since by the PostgreSQL servers which this
// process has started. It omits their processes that start or end in between.
func WatchPostgres() func() time.Duration {
	pids, _ := process.Pids()
	parents, before := map[int32]int32{}, map[int32]float64{}
	for _, pid := range pids {
		parents[pid], _ = (&process.Process{Pid: pid}).Ppid()
	}

	self := int32(os.Getpid())
	for pid, parent := range parents {
		if (parent == self || parents[parent] == self) && isPostgres(pid) {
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

func isPostgres(pid int32) bool {
	name, _ := (&process.Process{Pid: pid}).Name()
	return name == "postgres"
}

// cpuSeconds prefers the nanoseconds of Linux's scheduler, because the portable figure has steps of 10 ms for each process.
func cpuSeconds(pid int32) float64 {
	if text, err := os.ReadFile(fmt.Sprintf("/proc/%d/schedstat", pid)); err == nil {
		var running time.Duration
		if _, err := fmt.Sscan(string(text), &running); err == nil {
			return running.Seconds()
		}
	}

	times, err := (&process.Process{Pid: pid}).Times()
	if err != nil {
		return 0
	}
	return times.User + times.System
}
