package main

import (
	"context"
	"errors"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/peer"
	"github.com/goferry/goferry/bench/internal/report"
)

// No section leaves a goroutine behind.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// tiny is just enough to run everything. It uses real time, because virtual time does not pass
// during calls without cost.
var tiny = scale{rounds: 1, window: load.Window{Warm: 100 * time.Microsecond, Measure: time.Millisecond}, fewer: 64}

// Every section runs, gets no wrong output, has a figure for each of its goals, and can be published.
func TestSections(t *testing.T) {
	t.Parallel()
	for _, s := range sections {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			var printed strings.Builder
			r, _, err := s.measure(&printed, tiny)
			if err != nil {
				t.Fatal(err)
			}
			for _, g := range goals {
				if _, told := r.figures[g.figure]; g.section == s.name && !told {
					t.Errorf("got no figure for the goal %q", g.figure)
				}
			}
			if text := printed.String(); strings.Contains(text, "%!") || strings.Count(text, "\n## ") != 1 {
				t.Errorf("got a verb that was not filled in, or a second heading:\n%s", text)
			}
			page, err := os.ReadFile(report.Page)
			copied := filepath.Join(t.TempDir(), "page.md")
			if err := errors.Join(err, os.WriteFile(copied, page, 0o644), report.Publish(copied, s.name, r.summary)); err != nil {
				t.Error(err)
			}
			if !strings.HasPrefix(r.summary, "| ") {
				t.Errorf("got a summary without a table: %q", r.summary)
			}
		})
	}
}

// A goal is missed by a figure beyond its bound, and by one that is not there.
func TestJudge(t *testing.T) {
	t.Parallel()
	of := []goal{{"s", "a", atLeast, 2}, {"s", "b", atMost, 2}, {"other", "c", atMost, 0}}
	tests := []struct {
		figures map[string]float64
		missed  int
	}{
		{map[string]float64{"a": 2, "b": 2, "c": 1}, 0},
		{map[string]float64{"a": 1.9, "b": 2.1}, 2},
		{map[string]float64{"a": math.NaN()}, 2},
	}
	for _, tt := range tests {
		var printed strings.Builder
		r := &results{show: &printed, figures: tt.figures}
		if missed := r.judge("s", of); missed != tt.missed || strings.Count(printed.String(), "missed") != missed {
			t.Errorf("%v: got %d goals missed, want %d:\n%s", tt.figures, missed, tt.missed, &printed)
		}
	}
}

func TestSelected(t *testing.T) {
	t.Parallel()
	if got, err := selected("writes,fairness"); err != nil || len(got) != 2 || got[0].name != "writes" {
		t.Errorf("got %v, %v, want writes and fairness", got, err)
	}
	if _, err := selected("writes,x"); err == nil || !strings.Contains(err.Error(), `"x"`) {
		t.Errorf("got %v, want an error that names x", err)
	}
}

// Entries that arrive while a batch is in flight share the next one. So there are two batches with
// three store calls each, whatever the number of entries.
func TestStoreCallsPerEntry(t *testing.T) {
	t.Parallel()
	for _, later := range []int{1, 16, 256} {
		synctest.Test(t, func(t *testing.T) {
			s := openShop(1, recommended)
			var callers sync.WaitGroup
			submit := func(id int) {
				callers.Go(func() {
					if _, err := s.submit(t.Context(), peer.Entry{Key: "k", Caller: id}); err != nil {
						t.Error(err)
					}
				})
			}
			submit(0)
			synctest.Wait()
			for id := range later {
				submit(id + 1)
			}
			callers.Wait()
			if err := s.close(); err != nil {
				t.Error(err)
			}
			if got := s.ops.Load(); got != 6 {
				t.Errorf("got %d store calls for %d entries, want 6", got, later+1)
			}
		})
	}
}

// If two processes read the same record at the same time, only one of them can write its result.
func TestConflict(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := openShop(2, recommended)
		var callers sync.WaitGroup
		for id := range 2 {
			callers.Go(func() {
				if _, err := s.submit(t.Context(), peer.Entry{Key: "k", Caller: id}); err != nil {
					t.Error(err)
				}
			})
		}
		callers.Wait()
		if err := s.close(); err != nil {
			t.Error(err)
		}
		if calls := s.ops.Load(); calls <= 6 {
			t.Errorf("got %d store calls, want more than the three for each entry", calls)
		}
	})
}

// For profiles of what a Submit adds to a store without cost.
func BenchmarkSubmit(b *testing.B) {
	draws := load.Uniform(load.Keys(10_000))
	for _, p := range peer.All {
		b.Run(p.Name, func(b *testing.B) {
			carrier := p.Open((&load.Store{}).Call, 0)
			defer carrier.Close()
			var callers atomic.Int64
			b.SetParallelism(128)
			b.ReportAllocs()
			b.RunParallel(func(pb *testing.PB) {
				ctx, cancel := context.WithCancel(context.Background())
				defer cancel()
				id := int(callers.Add(1))
				for n := 0; pb.Next(); n++ {
					if _, err := carrier.Submit(ctx, peer.Entry{Key: draws.At(id, n)}); err != nil {
						b.Error(err)
					}
				}
			})
		})
	}
}
