package report

import (
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/shirou/gopsutil/v4/cpu"
	"golang.org/x/sys/unix"

	"github.com/goferry/goferry/bench/internal/load"
)

// tolerable is the share of the machine that other processes may use.
const tolerable = 0.1

// Origin begins a measurement whose files are in dir. describe returns its commit and machine,
// and how busy other processes were. No child process may be running at either call.
func Origin(dir string) (describe func() string, err error) {
	commit := Commit()
	sync, err := syncTime(dir)
	begun, before := time.Now(), others()
	return func() string {
		share := (others() - before) / time.Since(begun).Seconds() / float64(runtime.NumCPU())
		busy := fmt.Sprintf("other processes used %.0f %% of the machine", 100*max(share, 0))
		switch {
		case math.IsNaN(share):
			busy = "the load of other processes was unknown"
		case share > tolerable:
			busy = "**" + busy + "**"
		}
		return fmt.Sprintf("Measured at %s on %s, while %s. An fsync takes %d µs.", commit, Machine(), busy, sync.Microseconds())
	}, err
}

// Commit describes the code that is checked out in the working directory, as in "commit 1a2b3c4d".
// Changed pages and charts do not count as changes, because publishing one section rewrites them before the next.
func Commit() string {
	hash, err := exec.Command("git", "rev-parse", "--short=8", "HEAD").Output()
	if err != nil {
		return "an unknown commit"
	}
	commit := "commit " + strings.TrimSpace(string(hash))

	changes, err := exec.Command("git", "status", "--porcelain", "--", ":/", ":/!*.md", ":/!*.svg").Output()
	if err != nil || len(changes) > 0 {
		return commit + " with local changes"
	}
	return commit
}

// Machine describes the processor and the Go runtime.
func Machine() string {
	return fmt.Sprintf("%d cores (%s, %s/%s, %s)", runtime.GOMAXPROCS(0), model(), runtime.GOOS, runtime.GOARCH, runtime.Version())
}

// others returns the seconds of CPU time that were used, or taken from this machine by its host, for
// anything but this process and its former children. If the system does not tell, it is not a number.
func others() float64 {
	var children unix.Rusage
	all, err := cpu.Times(false)
	if err := errors.Join(err, unix.Getrusage(unix.RUSAGE_CHILDREN, &children)); err != nil {
		return math.NaN()
	}
	own := load.CPU() + time.Duration(children.Utime.Nano()+children.Stime.Nano())
	return all[0].User + all[0].Nice + all[0].System + all[0].Irq + all[0].Softirq + all[0].Steal - own.Seconds()
}

func model() string {
	if all, err := cpu.Info(); err == nil && len(all) > 0 && all[0].ModelName != "" {
		return all[0].ModelName
	}
	return "unknown CPU"
}

// syncTime returns the median time of a small write within a file and its sync, as in a log.
func syncTime(dir string) (_ time.Duration, err error) {
	f, err := os.CreateTemp(dir, "sync")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(f.Name())) }()
	err = f.Truncate(1 << 20)
	times := make([]time.Duration, 51)
	for i := 0; i < len(times) && err == nil; i++ {
		begun := time.Now()
		_, err = f.WriteAt(make([]byte, 1024), int64(i)<<10)
		err = errors.Join(err, f.Sync())
		times[i] = time.Since(begun)
	}
	slices.Sort(times)
	return times[len(times)/2], err
}
