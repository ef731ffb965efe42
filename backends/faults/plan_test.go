package faults_test

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/internal/assert"
)

func TestInvalidPlansPanic(t *testing.T) {
	t.Parallel()
	tests := []struct {
		plan faults.Plan
		want string // The beginning of the panic's text.
	}{
		{faults.Plan{Commit: faults.Mix{Throttle: faults.Rate{N: 2, M: 1}}}, "faults: Plan.Commit.Throttle: "},
		{faults.Plan{Commit: faults.Mix{Throttle: faults.Rate{N: 1}}}, "faults: Plan.Commit.Throttle: "},
		{faults.Plan{Put: faults.Mix{Throttle: faults.Rate{N: -1, M: 1}}}, "faults: Plan.Put.Throttle: "},
		{faults.Plan{Project: faults.Mix{Lost: faults.Rate{P: 1.5}}}, "faults: Plan.Project.Lost: "},
		{faults.Plan{Clear: faults.Mix{Late: faults.Rate{P: math.NaN()}}}, "faults: Plan.Clear.Late: "},
		{faults.Plan{Read: faults.Mix{Late: faults.Rate{P: 1}}}, "faults: Plan.Read.Late: "},
		{faults.Plan{List: faults.Mix{Late: faults.Rate{N: 1, M: 2}}}, "faults: Plan.List.Late: "},
		{faults.Plan{Missing: faults.Mix{Late: faults.Rate{P: 1}}}, "faults: Plan.Missing.Late: "},
		{faults.Plan{Read: faults.Mix{Latency: faults.Latency{Min: 2, Max: 1}}}, "faults: Plan.Read.Latency: "},
		{faults.Plan{Read: faults.Mix{Latency: faults.Latency{Min: -1}}}, "faults: Plan.Read.Latency: "},
		{faults.Plan{Read: faults.Mix{CrashAfter: -1}}, "faults: Plan.Read.CrashAfter: "},
		{faults.Plan{Read: faults.Mix{Outages: []faults.Window{{From: time.Second, To: time.Second}}}}, "faults: Plan.Read.Outages: "},
		{faults.Plan{Read: faults.Mix{Outages: []faults.Window{{From: -1, To: 1}}}}, "faults: Plan.Read.Outages: "},
	}
	for _, tt := range tests {
		t.Run(tt.want, func(t *testing.T) {
			t.Parallel()
			if got := fmt.Sprint(assert.Recovered(func() { faults.New(tt.plan) })); !strings.HasPrefix(got, tt.want) {
				t.Errorf("got panic %q, want %q", got, tt.want)
			}
		})
	}
}

func TestInvalidWrappingsPanic(t *testing.T) {
	t.Parallel()
	f := faults.New(faults.Plan{})
	tests := []struct {
		want string
		wrap func()
	}{
		{"faults: View: f is nil", func() { faults.View(nil, storetest.MemoryNames()) }},
		{"faults: View: inner is nil", func() { faults.View[string, int](f, nil) }},
		{"faults: Rows: f is nil", func() { faults.Rows(nil, storetest.MemoryNameRows()) }},
		{"faults: Rows: inner is nil", func() { faults.Rows[string, int, int, int](f, nil) }},
		{"faults: Parker: f is nil", func() { faults.Parker(nil, storetest.MemoryNames()) }},
		{"faults: Parker: inner is nil", func() { faults.Parker[string, int](f, nil) }},
		{"faults: Logs: f is nil", func() { faults.Logs(nil, memory.NewLogOf[logs]()) }},
		{"faults: Logs: inner is nil", func() { faults.Logs[string, int, string, string](f, nil) }},
		{`faults: Break: no operation is named "comit"`, func() { f.Break("comit") }},
	}
	for _, tt := range tests {
		assert.Equal[any](t, assert.Recovered(tt.wrap), tt.want)
	}
}

// throttled returns the numbers of those of n reads that are refused.
func throttled(plan faults.Plan, n int) []int {
	store := faults.View(faults.New(plan), storetest.MemoryNames())
	var refused []int
	for call := 1; call <= n; call++ {
		if _, err := store.Read(ctx, "k"); err != nil {
			refused = append(refused, call)
		}
	}
	return refused
}

func TestCountedRates(t *testing.T) {
	t.Parallel()
	tests := []struct {
		rate faults.Rate
		want []int // The numbers of the calls, of twenty.
	}{
		{faults.Rate{}, nil},
		{faults.Rate{N: 0, M: 3}, nil},
		{faults.Rate{N: 1, M: 9}, []int{9, 18}},
		{faults.Rate{N: 2, M: 5}, []int{3, 5, 8, 10, 13, 15, 18, 20}},
		{faults.Rate{N: 7, M: 7}, []int{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20}},
	}
	for _, tt := range tests {
		if got := throttled(faults.Plan{Read: faults.Mix{Throttle: tt.rate}}, 20); !slices.Equal(got, tt.want) {
			t.Errorf("%v: got %v, want %v", tt.rate, got, tt.want)
		}
	}
}

// A rate of P hits about that part of the calls. The seed is fixed, so the result is the same in
// every run.
func TestDrawnRates(t *testing.T) {
	t.Parallel()
	for _, p := range []float64{0, 0.1, 0.5, 1} {
		const n = 10_000
		got := len(throttled(faults.Plan{Seed: 3, Read: faults.Mix{Throttle: faults.Rate{P: p}}}, n))
		if math.Abs(float64(got)-p*n) > 0.02*n {
			t.Errorf("%v: got %v of %v calls", p, got, n)
		}
	}
}

// With the same seed an operation has the same faults, whatever other operations are called. With
// another seed, or for another operation, they are different.
func TestReproducible(t *testing.T) {
	t.Parallel()
	half := faults.Rate{P: 0.5}
	met := func(plan faults.Plan, op faults.Op, readsBetween int) []error {
		var met []error
		plan.Hook = func(e faults.Event) {
			if e.Op == op && !e.Landed {
				met = append(met, e.Fault)
			}
		}
		store := faults.View(faults.New(plan), storetest.MemoryNames())
		for range 50 {
			store.Commit(ctx, "k", storetest.NameRecord{}, storetest.NameRecord{})
			for range readsBetween {
				store.Read(ctx, "k")
			}
		}
		return met
	}
	plan := faults.Plan{Seed: 1, Commit: faults.Mix{Throttle: half, Late: half}, Read: faults.Mix{Throttle: half}}
	want := met(plan, faults.Commit, 0)
	if got := met(plan, faults.Commit, 3); !slices.Equal(got, want) {
		t.Errorf("got %v with reads between, want %v", got, want)
	}
	throttles := func(met []error) (at []int) {
		for i, fault := range met {
			if errors.Is(fault, faults.ErrThrottled) {
				at = append(at, i)
			}
		}
		return at
	}
	if got := throttles(met(plan, faults.Read, 1)); slices.Equal(got, throttles(want)) {
		t.Errorf("got %v throttled, of the reads and of the commits", got)
	}
	other := plan
	other.Seed = 2
	if got := met(other, faults.Commit, 0); slices.Equal(got, want) {
		t.Errorf("got %v from another seed, too", got)
	}
	calm := plan
	calm.Commit.Throttle = faults.Rate{}
	for i, fault := range met(calm, faults.Commit, 0) {
		if !errors.Is(want[i], faults.ErrThrottled) && !errors.Is(fault, want[i]) {
			t.Errorf("commit %v: got %v without the throttle, want %v", i, fault, want[i])
		}
	}
}

func TestTextOfErrors(t *testing.T) {
	t.Parallel()
	store := faults.View(faults.New(faults.Plan{Commit: faults.Mix{Lost: faults.Rate{P: 1}}}), storetest.MemoryNames())
	_, err := store.Commit(ctx, "k", storetest.NameRecord{}, storetest.NameRecord{Body: []string{"secret"}})
	assert.Equal(t, fmt.Sprint(err), "commit \"k\": outcome unknown: reply lost")
	if e, ok := errors.AsType[*backends.Error](err); !ok || e.Key != "k" || e.Op != "commit" {
		t.Errorf("got %#v, want the key and the operation", err)
	}
}
