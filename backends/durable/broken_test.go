package durable_test

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/durable/enginetest"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/sim"
)

// broken is an engine with the defect that it names. Those with a method's name are for sim.Kit too.
type broken struct {
	*logMaps
	defect string
}

// early reads a log in a transaction of its own, and lets other writers in before the next.
func (b broken) early(ctx context.Context, key string) durable.StoredLog {
	log, _ := b.logMaps.ReadLog(ctx, key, nil)
	time.Sleep(time.Millisecond)
	return log
}

func (b broken) change(key string, change func(*mapLog)) {
	_ = b.locked(key, func(log *mapLog) error { change(cmp.Or(log, new(mapLog))); return nil })
}

func (b broken) ReadLog(ctx context.Context, key string, ids []string) (durable.StoredLog, error) {
	if b.defect != "early state" {
		return b.logMaps.ReadLog(ctx, key, ids)
	}

	state := b.early(ctx, key).State
	log, err := b.logMaps.ReadLog(ctx, key, ids)
	log.State = state
	return log, err
}

func (b broken) TrimLog(ctx context.Context, key string, before int64) (first int64, lacking string, err error) {
	switch b.defect {
	case "Trim":
		b.change(key, func(*mapLog) { delete(b.logs, key) })
	case "SafeTrimming: early checkpoints":
		b.change(key, func(log *mapLog) { first, lacking = log.trimmable(before) })
		b.early(ctx, key)
		b.change(key, func(log *mapLog) { log.first = first })
	}
	return b.logMaps.TrimLog(ctx, key, before)
}

func (b broken) Drop(ctx context.Context, view string) error {
	return b.logMaps.Drop(ctx, map[bool]string{true: view}[b.defect != "Drop"])
}

func (b broken) LagOf(ctx context.Context, view string) (backends.Lag, error) {
	return b.logMaps.LagOf(ctx, map[bool]string{true: view}[b.defect != "Lag"])
}

func (b broken) ListLogs(ctx context.Context, from string) ([]string, string, error) {
	return b.list(from, func(*mapLog) bool { return b.defect != "Keys" })
}

func (b broken) Register(ctx context.Context, view string) error {
	if b.defect == "Register" {
		b.change("", func(*mapLog) { b.views = append(b.views, view) })
	}
	return b.logMaps.Register(ctx, view)
}

func (b broken) CommitLog(ctx context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry) (backends.Fence, []backends.Mark, error) {
	switch b.defect {
	case "Commit":
		added = slices.Clone(added)
		b.change(key, func(log *mapLog) {
			for i := range added {
				if slices.ContainsFunc(log.entries, func(e durable.StoredEntry) bool { return e.ID == added[i].ID }) {
					added[i].ID += " again"
				}
			}
		})
	case "DenseOffsets: no fence":
		fence = b.early(ctx, key).Fence
	case "DenseOffsets: early fence":
		if b.early(ctx, key).Fence == fence {
			b.change(key, func(log *mapLog) { fence = log.fence })
		}
	case "EveryViewTracked: early registry":
		var views []string
		b.change(key, func(*mapLog) { views = b.views })
		b.early(ctx, key)
		defer b.change(key, func(log *mapLog) {
			for _, view := range b.views[len(views):] {
				delete(log.marks, view)
			}
		})
	}
	return b.logMaps.CommitLog(ctx, key, fence, state, added)
}

func (b broken) MoveMark(ctx context.Context, key string, read backends.Mark, move backends.Move) (backends.Mark, error) {
	switch b.defect {
	case "MonotonicCheckpoints: no fence":
		b.change(key, func(log *mapLog) { read.Fence = log.marks[read.View].Fence })
	case "DiscoverableBacklog: early length":
		behind := move.Shown < b.early(ctx, key).Len
		defer b.change(key, func(log *mapLog) { m := log.marks[read.View]; m.Behind = behind; log.marks[read.View] = m })
	case "RecordedSkips: no skips":
		move.Left = nil
	}
	return b.logMaps.MoveMark(ctx, key, read, move)
}

func (b broken) DeleteLog(ctx context.Context, key string, fence backends.Fence) error {
	if b.defect == "AtomicDeletion: early fence in a second request" {
		b.early(ctx, key)
	}
	if strings.HasPrefix(b.defect, "AtomicDeletion: early fence") && b.early(ctx, key).Fence == fence {
		b.change(key, func(log *mapLog) { fence = log.fence })
	}
	return b.logMaps.DeleteLog(ctx, key, fence)
}

// The suites run in a child process, because they must fail.
func TestBrokenEnginesAreCaught(t *testing.T) {
	t.Parallel()
	const variable = "GOFERRY_DEFECT"
	if defect, child := os.LookupEnv(variable); child {
		open := func(string) broken { return broken{newLogMaps(), defect} }
		t.Run("enginetest", func(t *testing.T) {
			enginetest.Logs(t, open, enginetest.Options{})
			enginetest.InTx(t, tablesOf(newTxMaps(defect)))
		})
		if !strings.Contains(defect, " ") { // With the default codecs and inputs.
			t.Run("sim", sim.ForLogStore(func(*testing.T) *storetest.NameLogs { return durable.NewLog[string, int, string, string](open("")) }).Test)
		}
		return
	}
	run := func(defect, check string, flags ...string) (string, error) {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$/./^(log_contract|"+check+")$")
		cmd.Args = append(cmd.Args, flags...)
		cmd.Env = append(os.Environ(), variable+"="+defect)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	all := "simulation"
	for defect, check := range map[string]string{
		"Trim": "trimmed", "Drop": "dropped_views", "Lag": "late_views", "Keys": "listings", "Register": "registered_views", "Commit": "identities",
		"DenseOffsets: no fence": "stale_writes", "MonotonicCheckpoints: no fence": "stale_writes", "DiscoverableBacklog: early length": "move_races_commit", "EveryViewTracked: early registry": "register_races_commit",
		"ExactlyOnceInTx: no rollback": "refused_for_now", "RecordedSkips: no skips": "left_out", "SafeTrimming: early checkpoints": "skip_races_trim", "AtomicDeletion: early fence": "delete_races_commit",
		"DenseOffsets: early fence": "delete_races_commit", "AtomicDeletion: early fence in a second request": "delete_races_commit", "early state": "one_moment",
		"JointCheckpoints: one view": "joined", "JointCheckpoints: no checkpoints": "only_current_views", "JointCheckpoints: reversed views": "only_current_views",
	} {
		all += "|" + check
		cores := []string{"2"}
		if isRace := strings.Contains(defect, "early"); isRace {
			cores = []string{"1", "2"}
		}

		out, err := run(defect, check, "-test.cpu="+strings.Join(cores, ","))
		failures := strings.Count(out, "--- FAIL: "+t.Name()+"/enginetest/"+check+" ")
		if failures != len(cores) || !strings.Contains(defect, " ") && !strings.Contains(out, defect+" must ") {
			t.Errorf("%s: got %v, want %s to fail on %v cores:\n%s", defect, err, check, cores, out)
		}
	}
	if out, err := run("none", all); err != nil {
		t.Errorf("a correct engine: got %v:\n%s", err, out)
	}
}
