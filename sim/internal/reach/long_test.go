package reach_test

import (
	"flag"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/sim/internal/kit"
	"github.com/goferry/goferry/sim/internal/reach"
	"github.com/goferry/goferry/sim/internal/snapshot"
)

// collector accepts every input, and breaks a law if isBad holds for them.
type collector struct {
	inputs []int
	isBad  func([]int) bool
}

func (c *collector) Inputs() *rapid.Generator[int] { return rapid.IntRange(0, 9) }
func (c *collector) State() snapshot.Value         { return snapshot.Of(len(c.inputs)) }

func (c *collector) Apply(n int) (reach.Verdict, bool) {
	c.inputs = append(c.inputs, n)
	return reach.Accepted, true
}

func (c *collector) End() *kit.Violation {
	if c.isBad(c.inputs) {
		return &kit.Violation{Law: reach.Holds, Text: fmt.Sprint(c.inputs)}
	}
	return nil
}

// recorder is a test that may fail.
type recorder struct {
	rapid.TB
	said strings.Builder
}

func (r *recorder) Logf(format string, args ...any)   { fmt.Fprintf(&r.said, format, args...) }
func (r *recorder) Errorf(format string, args ...any) { r.Logf(format, args...) }
func (r *recorder) Error(args ...any)                 { fmt.Fprint(&r.said, args...) }

// mustSay runs long histories of a collector. Its tests are not parallel, because rapid has flags and writes files.
func mustSay(t *testing.T, want string, long reach.Long[int], isBad func([]int) bool) {
	t.Helper()
	long.Tally = &reach.Tally[int]{}
	long.Start = func() reach.Walk[int] { return &collector{isBad: isBad} }

	r := &recorder{TB: t}
	long.Check(r)
	if !strings.Contains(r.said.String(), want) {
		t.Errorf("got %s, want %q", &r.said, want)
	}
}

func TestAFailureShrinksAndItsFileIsAnExtraHistory(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, value := range map[string]string{"checks": "10", "seed": "1", "nofailfile": "false", "shrinktime": "30s"} {
		assert.Must(t, flag.Set("rapid."+name, value))
	}
	long := reach.Long[int]{Length: 100}

	mustSay(t, "broken: [1 1 1].", long, func(inputs []int) bool { return strings.Count(fmt.Sprint(inputs), "1") >= 3 })

	histories := 0
	mustSay(t, "accepted 100 of 100", long, func([]int) bool {
		histories++
		return false
	})
	assert.Equal(t, histories, 2)
}

// slowCollector takes a minute for each input.
type slowCollector struct{ collector }

func (s *slowCollector) Apply(n int) (reach.Verdict, bool) {
	time.Sleep(time.Minute)
	return s.collector.Apply(n)
}

func TestASlowHistoryReachesItsLength(t *testing.T) {
	r := &recorder{TB: t}
	never := func([]int) bool { return false }
	start := func() reach.Walk[int] { return &slowCollector{collector{isBad: never}} }

	synctest.Test(t, func(*testing.T) { reach.Long[int]{Start: start, Tally: &reach.Tally[int]{}}.Check(r) })
	assert.Equal(t, strings.Contains(r.said.String(), "accepted 300 of 300"), true)
}
