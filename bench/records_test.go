package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/suite"
)

// Every cell loses and doubles nothing, and stays within limits per commit that hold on any machine.
func TestCounts(t *testing.T) {
	t.Parallel()
	for _, s := range recordsOn(onSQLite, onPostgres, onEtcd) {
		t.Run(s.Name, func(t *testing.T) {
			if t.Parallel(); testing.Short() && s.Name != "sqlite" {
				t.Skip("starts a server")
			}
			results, err := s.Run(t.Context(), io.Discard, "", suite.Config{Rounds: 1, Window: load.Window{Measure: 60 * time.Millisecond}})
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range results {
				c, got := cellOf(r.Workload), r.Samples["goferry"][0].Counts
				writes, transactions, statements := 1.0, 1.0, 1.0
				if c.view {
					writes, transactions, statements = 2, 2, 3
				} else if c.name == "64 keys" && s.Name == "sqlite" {
					transactions = 0.15
				}
				if got["writes"] != writes || got["transactions"] > transactions || got["statements"] > statements {
					t.Errorf("%s: got %v, want %v writes in at most %v transactions and %v statements", c.name, got, writes, transactions, statements)
				}
				if c.maxGroup == 1 && got["transactions"] != 1 {
					t.Errorf("%s: got %v, want a transaction for each commit", c.name, got)
				}
				if (!c.hot || c.lanes) && got["conflicts"] != 0 {
					t.Errorf("%s: got %v, want no conflicts with one writer per key", c.name, got)
				}
			}
		})
	}
}

// A transaction of SQLite needs one sync. The runs have their full length, because most syncs of a
// short one would be those of opening the store.
func TestSyncs(t *testing.T) {
	if t.Parallel(); testing.Short() {
		t.Skip("needs strace")
	}
	for cell, most := range map[string]float64{"seq1": 1.1, "64 keys": 0.15} {
		trace := filepath.Join(t.TempDir(), "trace")
		out, errRun := exec.CommandContext(t.Context(), "strace", "-f", "--seccomp-bpf", "-qq", "-y", "-o", trace, "-e", "trace=fsync,fdatasync",
			os.Args[0], "-json", "-only", "sqlite", "-cells", cell, "-rounds", "1").Output()
		calls, errTrace := os.ReadFile(trace)
		var got map[string][]suite.Result
		if err := errors.Join(errRun, errTrace, json.Unmarshal(out, &got)); err != nil {
			t.Fatal(err)
		}
		syncs := float64(len(regexp.MustCompile(`sync\(\d+<[^>]*-wal>`).FindAll(calls, -1)))
		if commits := got["records"][0].Count("goferry", "all commits").Median(); syncs == 0 || syncs > most*commits {
			t.Errorf("%s: got %v syncs for %v commits, want some, and at most %v each", cell, syncs, commits, most)
		}
	}
}

// dropping acknowledges commits without writing them.
type dropping struct{ memoryRows }

func (dropping) Commit(_ context.Context, _ string, _, next record) (record, error) { return next, nil }

// doubling returns every row twice.
type doubling struct{ memoryRows }

func (d doubling) Rows(ctx context.Context, key string) ([]entry, error) {
	rows, err := d.memoryRows.Rows(ctx, key)
	return append(rows, rows...), err
}

func TestBrokenStoresAreFound(t *testing.T) {
	t.Parallel()
	for cell, store := range map[string]rowStore{"hot8 lanes": dropping{newMemoryRows()}, "proj64": doubling{newMemoryRows()}} {
		if _, err := cellOf(cell).measure(t.Context(), load.Window{Measure: time.Millisecond}, &probe{rowStore: store}); !errors.Is(err, errLostOrDoubled) {
			t.Errorf("%s on a %T: got %v, want %v", cell, store, err, errLostOrDoubled)
		}
	}
}
