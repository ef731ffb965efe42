package demotest

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/examples/internal/demo"
	"github.com/goferry/goferry/examples/internal/ledger"
	"github.com/goferry/goferry/internal/assert"
)

// AddsUp checks the report against the answers that the clients got, and against a view that throttles one write in
// throttleEvery.
func AddsUp(t *testing.T, broken string, build Build, throttleEvery int) {
	const entries = 2000
	var seen answers
	view := viewWrites{byFault: map[error]int{}}
	code, stdout, _ := run(t, broken, view.watch(seen.watch(build)), "", "-entries", strconv.Itoa(entries), "-outage", "50ms")
	assert.Equal(t, code, 0)
	t.Log(stdout)
	count := func(label string) int { return figure(t, stdout, label) }

	assert.Equal(t, count("in the view at once")+count("in the view later"), entries)
	assert.Equal(t, count("Duplicates"), int(seen.duplicates.Load()))
	assert.Equal(t, count("sent twice"), int(seen.all.Load())-entries)
	assert.Equal(t, count("retried after a lost reply"), int(seen.duplicatesAtFirst.Load()))

	writes, throttled := count("Rows or objects sent to the view"), count("rejected")
	assert.Equal(t, writes, view.count(nil, faults.ErrThrottled, faults.ErrLost, faults.ErrLate))
	assert.Equal(t, count("accepted"), view.count(nil))
	assert.Equal(t, throttled, view.count(faults.ErrThrottled))
	assert.Equal(t, count("left without a reply"), view.count(faults.ErrLost, faults.ErrLate))
	assert.Equal(t, count("Rows or objects sent while it was down"), view.count(faults.ErrDown))
	if want := writes / throttleEvery; throttled < want/2 || throttled > want*2 {
		t.Errorf("got %d throttled writes of %d, want about %d", throttled, writes, want)
	}
	wantMatches(t, stdout, `^Rows or objects sent while it was down +[1-9]`)
}

// answers counts what a pipeline tells its clients.
type answers struct {
	all, duplicates   atomic.Int64
	duplicatesAtFirst atomic.Int64 // Duplicates that were the first answer for their entry.
	answered          sync.Map     // Its keys are entries.
}

func (a *answers) watch(build Build) Build {
	return func(ctx context.Context, o demo.Options) (demo.Parts, error) {
		parts, err := build(ctx, o)
		parts.Trial = nil

		submit := parts.Submit
		parts.Submit = func(ctx context.Context, entry ledger.Entry) (demo.Outcome, error) {
			outcome, err := submit(ctx, entry)
			if err == nil {
				a.all.Add(1)
				if _, again := a.answered.LoadOrStore(entry, true); outcome.Result.Replay && !again {
					a.duplicatesAtFirst.Add(1)
				}
			}
			if outcome.Result.Replay {
				a.duplicates.Add(1)
			}
			return outcome, err
		}
		return parts, err
	}
}

// viewWrites counts the rows or objects that are sent to a view.
type viewWrites struct {
	mu      sync.Mutex
	byFault map[error]int
}

func (v *viewWrites) watch(build Build) Build {
	return func(ctx context.Context, o demo.Options) (demo.Parts, error) {
		o.Witness = v.note
		return build(ctx, o)
	}
}

func (v *viewWrites) note(event faults.Event) {
	v.mu.Lock()
	defer v.mu.Unlock()

	if (event.Op == faults.Put || event.Op == faults.Project) && !event.Landed {
		v.byFault[event.Fault]++
	}
}

// count returns how many have met one of these faults. nil stands for none.
func (v *viewWrites) count(met ...error) (n int) {
	v.mu.Lock()
	defer v.mu.Unlock()

	for _, fault := range met {
		n += v.byFault[fault]
	}
	return n
}

// figure returns the first number in the line of a report that begins with label.
func figure(t *testing.T, report, label string) int {
	t.Helper()
	match := regexp.MustCompile(`(?m)^ *` + label + `.*? (\d+)`).FindStringSubmatch(report)
	if match == nil {
		t.Fatalf("the report has no line %q", label)
	}

	n, err := strconv.Atoi(match[1])
	assert.Must(t, err)
	return n
}

// ReadNext checks that the report ends with a file to read, and that the files which it names exist.
func ReadNext(t *testing.T, broken string, build Build) {
	_, stdout, _ := run(t, broken, build, "", "-entries", "10")
	wantMatches(t, stdout, `^Read \S+\.go next.*\n\z`)

	for _, name := range regexp.MustCompile(`\S+\.go\b`).FindAllString(stdout, -1) {
		_, err := os.Stat(filepath.Join("../..", name))
		assert.Must(t, err)
	}
}
