package audit_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/goferry/goferry/audit"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

func TestRepairsAreConfirmed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store, _ := newLogs(t, 5)
		store.objects["k"] = [2]int64{-1, 99}
		delete(store.rows["k"], "e1")
		ignoring := projected.Tail("statement", func(_ logs, _ context.Context, _ string, rows []at) []error { return make([]error, len(rows)) })
		for name, view := range map[string]audit.View[string, string]{
			"object": audit.State(store, balance, logs.findObject),
			"row":    audit.Entries(store, ignoring, logs.find),
		} {
			sum, err := view.Rebuild(t.Context(), audit.Keys("k"))
			if sum.Mended != 0 || sum.Wrong() != 1 || !strings.Contains(fmt.Sprint(err), "still wrong") {
				t.Errorf("%s: got %v, %v, want it reported as still wrong", name, sum, err)
			}
		}
	})
}

func TestStateWithAContinuousWriter(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, store := onLogs(balance)
		assert.Must(t, w.submit(t.Context(), "k", "first"))
		view := audit.State(store, balance, func(s logs, ctx context.Context, key string, state int) (int64, bool, error) {
			assert.PanicOn(w.submit(ctx, key, rand.Text()))
			return s.findObject(ctx, key, state)
		})
		one(t, view.Rebuild, "1 keys with 1 entries: 1 late, 0 missing, 0 different, 0 orphaned")
		store.objects["k"] = [2]int64{-1, 9999}
		one(t, view.Verify, "1 keys with 1 entries: 0 late, 0 missing, 1 different, 0 orphaned")
	})
}

func TestCallbacksMayModifyTheirArguments(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store, _ := newLogs(t, 5)
		delete(store.rows["k"], "e1")
		view := audit.Entries(store, statement, func(s logs, ctx context.Context, key string, entries []at) (map[string]bool, error) {
			defer clear(entries)
			return s.find(ctx, key, entries)
		})
		write := view.Write
		view.Write = func(ctx context.Context, key string, ids []string) (map[string]error, error) {
			defer clear(ids)
			return write(ctx, key, ids)
		}
		view.OnFinding = func(f audit.Finding[string, string]) {
			if f.ID != "e1" {
				t.Errorf("got %v, want e1", f)
			}
		}
		one(t, view.Rebuild, "1 keys with 5 entries: 0 late, 1 missing, 0 different, 0 orphaned, 1 repaired")
		one(t, view.Verify, "1 keys with 5 entries: 0 late, 0 missing, 0 different, 0 orphaned")
	})
}
