// Package program has what the programs of this module share: the selection of parts by name, CPU
// times, and the lines of a document that say where its figures come from.
package program

import (
	"errors"
	"fmt"
	"math"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/shirou/gopsutil/v4/cpu"
	"golang.org/x/sys/unix"
)

// Chosen returns the elements of all whose names are in value, the value of a flag, separated by
// commas. It returns an error for a name that does not exist.
func Chosen[T any](flag, value string, all []T, name func(T) string) (chosen []T, err error) {
	for wanted := range strings.SplitSeq(value, ",") {
		at := slices.IndexFunc(all, func(one T) bool { return name(one) == wanted })
		if at < 0 {
			return nil, fmt.Errorf("%s: there is no %q", flag, wanted)
		}
		chosen = append(chosen, all[at])
	}
	return chosen, nil
}

// CPU returns the CPU time that this process has used.
func CPU() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &t); err != nil {
		panic(err) // Every system that has the clock lets a process read its own.
	}
	return time.Duration(t.Nano())
}

// Run is a measurement in progress.
type Run struct {
	begun  time.Time
	others float64
}

// Begin begins a measurement. All child processes must have ended.
func Begin() Run { return Run{time.Now(), others()} }

// tolerable is the share of the machine that other processes may use.
const tolerable = 0.1

// Origin returns when and on which machine the figures of the run were measured. It says so if other
// processes kept the machine busy meanwhile.
func (r Run) Origin() string {
	took := time.Since(r.begun)
	share := (others() - r.others) / took.Seconds() / float64(runtime.NumCPU())
	busy := fmt.Sprintf("other processes used %.0f %% of the machine", 100*max(share, 0))
	switch {
	case math.IsNaN(share):
		busy = "nobody watched what other processes did"
	case share > tolerable:
		busy = "**" + busy + ", so that these figures compare only with one another**"
	}
	return fmt.Sprintf("%s, in %v, on %d cores, %s, %s/%s, with %s, while %s.",
		r.begun.UTC().Format(time.DateOnly), took.Round(time.Second), runtime.GOMAXPROCS(0), model(), runtime.GOOS, runtime.GOARCH, runtime.Version(), busy)
}

// others returns the seconds of CPU time that were used, or taken from this machine by its host, for
// anything but this process and its former children. If the system does not tell, it is not a number.
func others() float64 {
	var children unix.Rusage
	all, err := cpu.Times(false)
	if err := errors.Join(err, unix.Getrusage(unix.RUSAGE_CHILDREN, &children)); err != nil {
		return math.NaN()
	}
	own := CPU() + time.Duration(children.Utime.Nano()+children.Stime.Nano())
	return all[0].User + all[0].Nice + all[0].System + all[0].Irq + all[0].Softirq + all[0].Steal - own.Seconds()
}

func model() string {
	if all, err := cpu.Info(); err == nil && len(all) > 0 && all[0].ModelName != "" {
		return all[0].ModelName
	}
	return "unknown CPU"
}

// Versions returns the versions of these modules that this program was built with.
func Versions(modules ...string) string {
	info, _ := debug.ReadBuildInfo()
	var all []string
	for _, m := range info.Deps {
		if slices.Contains(modules, m.Path) {
			all = append(all, m.Path+" "+m.Version)
		}
	}
	return strings.Join(all, ", ")
}
