package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// test is a top-level test that passes without a mutant.
type test struct {
	*binary
	name    string
	took    time.Duration // of the processors, so that it is the same on a busy machine, and without start
	reaches map[int]bool  // the numbers of the mutants whose places it runs
}

// binary is a suite that is built with all mutants of a package.
type binary struct {
	suite
	dir, path string
	env       []string
	start     time.Duration // what a process needs before its tests, as for a database server
}

// helper is added to the package that is mutated.
const helper = `package %s

import (
	"os"
	"strconv"
	"sync/atomic"
)

var (
	mutant, _        = strconv.Atoi(os.Getenv("MUTANT"))
	mutantsAsked, _  = os.OpenFile(os.Getenv("MUTANTS_ASKED"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	mutantsWritten   [%d]atomic.Bool
)

func mutated(n int) bool { return n == mutant || mutantsAsked != nil && mutantAsked(n) }

func mutantAsked(n int) bool {
	if !mutantsWritten[n].Swap(true) {
		mutantsAsked.WriteString(strconv.Itoa(n) + "\n")
	}
	return false
}
`

// build builds a suite with the files in texts, which are named by their paths.
func build(ctx context.Context, root, temp string, s suite, overlay string) (*binary, error) {
	b := &binary{suite: s, dir: filepath.Join(root, s.pkg), path: filepath.Join(temp, strings.ReplaceAll(s.pkg, "/", "_")+".test")}
	cmd := exec.CommandContext(ctx, "go", "test", "-c", "-vet=off", "-overlay", overlay, "-o", b.path, ".")
	cmd.Dir = b.dir
	cmd.Env = append(os.Environ(), "GOTMPDIR="+temp)
	killGroupOnCancel(cmd)
	if out, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("build the tests of %s with all mutants: %w\n%s", s.pkg, err, out)
	}
	return b, nil
}

// killGroupOnCancel makes the end of the context of cmd also kill the processes that cmd has started.
func killGroupOnCancel(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second
}

// writeOverlay writes the files for go build -overlay, and returns the path of their list.
func writeOverlay(temp string, texts map[string]string) (string, error) {
	replace := map[string]string{}
	for path, text := range texts {
		replace[path] = filepath.Join(temp, fmt.Sprint(len(replace), "_", filepath.Base(path)))
		if err := os.WriteFile(replace[path], []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	file := filepath.Join(temp, "overlay.json")
	return file, os.WriteFile(file, list, 0o600)
}

// failsAnyway is the reason why a broken test judges no mutant.
const failsAnyway = "fail without a mutant"

// tests runs every top-level test on its own, without a mutant, and returns those that pass within
// limit. It returns the names of the others by the reason why they cannot judge a mutant.
func (b *binary) tests(ctx context.Context, temp string, limit time.Duration) (passing []test, unused map[string][]string, err error) {
	list := exec.CommandContext(ctx, b.path, "-test.list", "^(Test|Example|Fuzz)")
	list.Dir = b.dir
	out, err := list.Output()
	if err != nil {
		return nil, nil, fmt.Errorf("list the tests of %s: %w", b.pkg, err)
	}
	none, err := b.run(ctx, nil, time.Minute)
	if err != nil {
		return nil, nil, err
	}
	b.start = none.took
	unused = map[string][]string{}
	for _, name := range strings.Fields(string(out)) {
		asked := filepath.Join(temp, "asked")
		ran, err := b.run(ctx, []string{name}, b.start+limit, "MUTANTS_ASKED="+asked)
		if err != nil {
			return nil, nil, err
		}
		took := max(0, ran.took-b.start)
		reason := ""
		switch {
		case ran.verdict == killed:
			reason = failsAnyway
		case ran.verdict != survived || took > limit:
			reason = "take too long"
		case strings.Contains(ran.output, "--- SKIP: "+name+" "):
			reason = "are skipped"
		}
		if reason != "" {
			unused[reason] = append(unused[reason], name)
			_ = os.Remove(asked)
			continue
		}
		t := test{binary: b, name: name, took: took, reaches: map[int]bool{}}
		text, err := os.ReadFile(asked)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, nil, err
		}
		for _, line := range strings.Fields(string(text)) {
			n, err := strconv.Atoi(line)
			if err != nil {
				return nil, nil, fmt.Errorf("%s wrote %q as a mutant that it reached", name, line)
			}
			t.reaches[n] = true
		}
		_ = os.Remove(asked)
		passing = append(passing, t)
	}
	return passing, unused, nil
}

// verdict says what the tests did with a mutant.
type verdict string

const (
	survived   verdict = "survived"
	killed     verdict = "killed"
	timedOut   verdict = "timed out"
	notReached verdict = "not reached"
)

// noticed reports whether a test failed or never ended.
func (v verdict) noticed() bool { return v == killed || v == timedOut }

// judge runs the tests that reach m, the quickest first, until one fails. It also returns that test, or
// all of its group if the output does not say which it was.
func judge(ctx context.Context, m *mutant, tests []test) (v verdict, by []string, err error) {
	var reaching []test
	for _, t := range tests {
		if t.reaches[m.number] {
			reaching = append(reaching, t)
		}
	}
	if len(reaching) == 0 {
		return notReached, nil, nil
	}
	slices.SortStableFunc(reaching, func(a, b test) int { return cmp.Compare(a.took, b.took) })
	for budget := 100 * time.Millisecond; len(reaching) > 0; budget *= 4 {
		var group, rest []test
		took := time.Duration(0)
		for _, t := range reaching {
			if len(group) == 0 || t.binary == group[0].binary && took+t.took < budget {
				group, took = append(group, t), took+t.took
			} else {
				rest = append(rest, t)
			}
		}
		reaching = rest
		var names []string
		for _, t := range group {
			names = append(names, t.name)
		}
		ran, err := group[0].runMutant(ctx, names, 3*time.Second+5*(group[0].start+took), m.number)
		if err != nil {
			return "", nil, err
		}
		if ran.noticed() {
			for _, t := range group {
				if strings.Contains(ran.output, "--- FAIL: "+t.name+" ") {
					return ran.verdict, []string{t.name}, nil
				}
			}
			return ran.verdict, names, nil
		}
	}
	return survived, nil, nil
}

// runMutant runs the named tests with a mutant. A stall may be the fault of the machine, so it counts
// only if the tests then pass without the mutant, and stall with it again.
func (b *binary) runMutant(ctx context.Context, names []string, limit time.Duration, number int) (outcome, error) {
	switchedOn := "MUTANT=" + strconv.Itoa(number)
	first, err := b.run(ctx, names, limit, switchedOn)
	if err != nil || !first.stalled {
		return first, err
	}

	control, err := b.run(ctx, names, limit)
	if err != nil {
		return outcome{}, err
	}
	if control.noticed() {
		return outcome{}, fmt.Errorf("the tests %v of %s no longer pass without a mutant: the machine may be overloaded", names, b.pkg)
	}

	return b.run(ctx, names, limit, switchedOn)
}

// memory is how many kilobytes a test process may use, because a mutant may fill a slice for ever.
const memory = 3 << 20

// outcome is what a process with tests did.
type outcome struct {
	verdict
	output  string
	took    time.Duration // of the processors
	stalled bool          // whether it timed out before it had used up its CPU time
}

// run runs the named tests in a process of their own, which may use the processors for the time of
// limit. Tests that wait for ever use none, and are stopped soon.
func (b *binary) run(ctx context.Context, names []string, limit time.Duration, env ...string) (o outcome, err error) {
	limited, cancel := context.WithTimeout(ctx, time.Minute+10*limit)
	defer cancel()
	limits := fmt.Sprintf(`ulimit -d %d && ulimit -t %d && exec "$0" "$@"`, memory, int(math.Ceil(limit.Seconds())))
	cmd := exec.CommandContext(limited, "sh", slices.Concat([]string{
		"-c", limits, b.path, "-test.run", "^(" + strings.Join(names, "|") + ")$", "-test.failfast", "-test.v", "-test.timeout=0",
	}, b.args)...)
	cmd.Dir = b.dir
	// Properties draw the same values each time, so that a verdict does not change by chance.
	cmd.Env = slices.Concat(os.Environ(), b.env, env, []string{"RAPID_NOFAILFILE=1", "RAPID_SEED=1", "RAPID_SHRINKTIME=0s"})
	killGroupOnCancel(cmd)
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err = cmd.Start(); err == nil {
		go stopIdle(limited, cancel, cmd.Process.Pid)
		err = cmd.Wait()
	}
	state := cmd.ProcessState
	if state == nil || ctx.Err() != nil {
		return o, fmt.Errorf("run the tests of %s: %w", b.pkg, cmp.Or(ctx.Err(), err))
	}
	o = outcome{verdict: survived, output: out.String(), took: state.UserTime() + state.SystemTime()}
	switch status, ok := state.Sys().(syscall.WaitStatus); {
	case ok && status.Signal() == syscall.SIGKILL: // By either limit.
		o.verdict = timedOut
		o.stalled = o.took < limit*9/10 // The kernel's accounting is not exact.
	case err != nil:
		o.verdict = killed
	}
	return o, nil
}

// stopIdle calls stop when a process does nothing any more, as after a deadlock, and neither do those that
// it has started, like a database server. It knows that only on Linux. Elsewhere such a process has to reach
// its time limit.
func stopIdle(ctx context.Context, stop func(), pid int) {
	for before := ""; ; time.Sleep(3 * time.Second) {
		now, waits := activity(pid)
		if now == "" || ctx.Err() != nil {
			return
		}
		if now == before && !waits {
			stop()
			return
		}
		before = now
	}
}

// activity returns a text that changes when a process or one that it has started uses the processors, or
// "" if it has ended. waits reports whether one of their threads could go on, which says that the machine
// is busy, and not that the process hangs.
func activity(pid int) (used string, waits bool) {
	parents, times := map[string]string{}, map[string]string{}
	all, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, file := range all {
		text, _ := os.ReadFile(file) // It is empty if the process has ended.
		_, rest, _ := strings.Cut(string(text), ") ")
		if fields := strings.Fields(rest); len(fields) > 12 && fields[0] != "Z" {
			one := filepath.Base(filepath.Dir(file))
			parents[one], times[one] = fields[1], fields[11]+"+"+fields[12]
		}
	}
	for _, one := range slices.Sorted(maps.Keys(parents)) {
		above := one
		for above != strconv.Itoa(pid) && above != "" {
			above = parents[above]
		}
		if above == "" {
			continue
		}
		used += " " + one + ":" + times[one]
		threads, _ := filepath.Glob("/proc/" + one + "/task/*/stat")
		waits = waits || slices.ContainsFunc(threads, func(file string) bool {
			text, _ := os.ReadFile(file)
			return strings.Contains(string(text), ") R ")
		})
	}
	return used, waits
}
