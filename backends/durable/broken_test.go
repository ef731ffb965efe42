package durable_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/durable/enginetest"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/sim"
)

// broken is an engine with a defect in the method of the store that it names.
type broken struct {
	*logMaps
	method string
}

func (b broken) TrimLog(ctx context.Context, key string, before int64) (int64, string, error) {
	if b.method != "Trim" {
		return b.logMaps.TrimLog(ctx, key, before)
	}
	return before, "", b.locked(key, func(*mapLog) error {
		delete(b.logs, key)
		return nil
	})
}

func (b broken) Drop(ctx context.Context, view string) error {
	if b.method != "Drop" {
		return b.logMaps.Drop(ctx, view)
	}
	return nil
}

func (b broken) LagOf(ctx context.Context, view string) (backends.Lag, error) {
	if b.method != "Lag" {
		return b.logMaps.LagOf(ctx, view)
	}
	return backends.Lag{}, nil
}

func (b broken) ListLogs(ctx context.Context, from string) ([]string, string, error) {
	if b.method != "Keys" {
		return b.logMaps.ListLogs(ctx, from)
	}
	return nil, "", nil
}

func (b broken) Register(ctx context.Context, view string) error {
	if b.method != "Register" {
		return b.logMaps.Register(ctx, view)
	}
	return b.locked("", func(*mapLog) error {
		b.views = append(b.views, view)
		return nil
	})
}

func (b broken) CommitLog(ctx context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry) (backends.Fence, []backends.Mark, error) {
	stored, marks, err := b.logMaps.CommitLog(ctx, key, fence, state, added)
	if b.method != "Commit" || !errors.Is(err, backends.ErrCommitted) {
		return stored, marks, err
	}
	added = slices.Clone(added)
	for i := range added {
		added[i].ID += " again"
	}
	return b.CommitLog(ctx, key, fence, state, added)
}

// The suites run in a child process, because they must fail.
func TestBrokenEnginesAreCaught(t *testing.T) {
	t.Parallel()
	const variable = "GOFERRY_BROKEN_METHOD"
	if method, child := os.LookupEnv(variable); child {
		open := func(string) broken { return broken{newLogMaps(), method} }
		t.Run("enginetest", func(t *testing.T) { enginetest.Logs(t, open, enginetest.Options{}) })
		t.Run("sim", sim.ForLogStore(func(*testing.T) *storetest.NameLogs { return storetest.OfNamesInLogs(open("")) }).Test)
		return
	}
	run := func(method, check string) (string, error) {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$/./^(log_contract|"+check+")$")
		cmd.Env = append(os.Environ(), variable+"="+method)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	var checks []string
	for method, check := range map[string]string{
		"Trim": "trimmed", "Drop": "dropped_views", "Lag": "late_views",
		"Keys": "listings", "Register": "registered_views", "Commit": "identities",
	} {
		checks = append(checks, check)
		out, err := run(method, check)
		for _, want := range []string{"--- FAIL: " + t.Name() + "/enginetest/" + check, method + " must "} {
			if err == nil || !strings.Contains(out, want) {
				t.Errorf("a broken %s: got %v, want a failure with %q:\n%s", method, err, want, out)
			}
		}
	}
	if out, err := run("none", strings.Join(checks, "|")); err != nil {
		t.Errorf("a correct engine: got %v:\n%s", err, out)
	}
}
