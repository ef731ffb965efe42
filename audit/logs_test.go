package audit_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/audit"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// newLogs returns a store with a log of so many entries that statement shows.
func newLogs(t *testing.T, entries int) (logs, *memory.LogStore[string, int, string, entry]) {
	t.Helper()
	held := memory.NewLogOf[ledger]()
	store := logs{ledger: held, table: &table{rows: map[string]map[string]int{}, objects: map[string][2]int64{}}}
	assert.Must(t, statement.Register(store, t.Context()))
	all := make([]entry, entries)
	for i := range all {
		all[i] = newEntry(fmt.Sprint("e", i))
	}
	_, err := shownBy(statement).Provide(store).Call(t.Context(), "k", all)
	assert.Must(t, err)
	return store, held
}

func shownBy(view projected.LogView[logs, string, string, log]) projected.ProjectedWrite[logs, *backends.Error, string, entry, string, log, int] {
	return projected.OnLogs(entry.ident, book, func(at) int { return 0 }, schedule.Once(), view)
}

func one(t *testing.T, run func(context.Context, iter.Seq2[string, error]) (audit.Summary, error), want string) {
	t.Helper()
	if got, err := run(t.Context(), audit.Keys("k")); got.String() != want || err != nil {
		t.Errorf("got %v, %v, want %s", got, err, want)
	}
}

// A long log is compared and written page by page, and not faster than Rate allows.
func TestRebuildInPace(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store, _ := newLogs(t, 100_000)
		clear(store.rows["k"])
		largest := 0
		view := audit.Entries(store, statement, func(s logs, ctx context.Context, key string, entries []at) (map[string]bool, error) {
			largest = max(largest, len(entries))
			return s.find(ctx, key, entries)
		})
		view.Rate = 1000
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Second)
		defer cancel()
		sum, err := view.Rebuild(ctx, audit.Keys("k"))
		if !errors.Is(err, context.DeadlineExceeded) || sum.Mended < 45_000 || sum.Mended > 51_300 {
			t.Errorf("got %v, %v in 50 s, want about 50000 entries mended and the end of the time", sum, err)
		}
		one(t, view.Rebuild, fmt.Sprintf("1 keys with 100000 entries: 0 late, %d missing, 0 different, 0 orphaned, %[1]d repaired", 100_000-sum.Mended))
		if took := time.Since(began); took < 98*time.Second || took > 110*time.Second {
			t.Errorf("it took %v, want 100 s", took)
		}
		one(t, view.Verify, "1 keys with 100000 entries: 0 late, 0 missing, 0 different, 0 orphaned")
		if largest > 256 {
			t.Errorf("got %d entries at once, want a page", largest)
		}
	})
}

// What the view lacks is late if it is beyond its mark or left out, and what was trimmed is nobody's.
func TestLateIsNotWrong(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store, held := newLogs(t, 600)
		view := audit.Orphans(store, audit.Entries(store, statement, logs.find), logs.list, nil)
		refused := false
		picky := projected.Tail("statement", func(s logs, ctx context.Context, key string, entries []at) []error {
			errs := make([]error, len(entries))
			for i, e := range entries {
				if e.ID == "bad" && !refused {
					errs[i] = failure.New("too long")
				} else {
					s.put(ctx, key, entries[i:i+1])
				}
			}
			return errs
		})
		_, err := shownBy(picky).Provide(store).Call(t.Context(), "k", []entry{newEntry("good"), newEntry("bad"), newEntry("better")})
		assert.Must(t, err)
		one(t, view.Verify, "1 keys with 603 entries: 1 late, 0 missing, 0 different, 0 orphaned")
		down := projected.Tail("statement", func(_ logs, _ context.Context, _ string, entries []at) []error {
			return []error{errors.New("down"), errors.New("down")}
		})
		_, err = shownBy(down).Provide(store).Call(t.Context(), "k", []entry{newEntry("later"), newEntry("last")})
		assert.Must(t, err)
		one(t, view.Rebuild, "1 keys with 605 entries: 3 late, 0 missing, 0 different, 0 orphaned")

		// The log is trimmed after the first page of its entries was read.
		calls := 0
		trims := audit.Entries(store, statement, func(s logs, ctx context.Context, key string, entries []at) (map[string]bool, error) {
			if calls++; calls == 1 {
				_, err := held.Trim(ctx, key, 500)
				assert.PanicOn(err)
			}
			return s.find(ctx, key, entries)
		})
		one(t, trims.Verify, "1 keys with 361 entries: 3 late, 0 missing, 0 different, 0 orphaned; 244 trimmed entries not checked")
		one(t, view.Verify, "1 keys with 105 entries: 3 late, 0 missing, 0 different, 0 orphaned; 500 trimmed entries not checked")

		// The view is dropped with its rows while it is compared, and then the log is deleted.
		drops := audit.Entries(store, statement, func(s logs, ctx context.Context, key string, entries []at) (map[string]bool, error) {
			assert.PanicOn(held.Drop(ctx, "statement"))
			clear(store.rows["k"])
			return s.find(ctx, key, entries)
		})
		one(t, drops.Verify, "1 keys with 105 entries: 105 late, 0 missing, 0 different, 0 orphaned; 500 trimmed entries not checked")
		read, err := held.Read(t.Context(), "k")
		assert.Must(t, errors.Join(err, held.Delete(t.Context(), "k", read)))
		one(t, view.Verify, "1 keys with 0 entries: 0 late, 0 missing, 0 different, 0 orphaned")
	})
}

// Law SafeRebuilds: a view that Service has not made recognizes the log of a service by the checkpoint of
// its messages.
func TestTrimmedKeysOfAServiceHaveNoOrphans(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store, held := newLogs(t, 2)
		store.rows["k"]["forgotten"] = 1
		_, err := held.Trim(t.Context(), "k", 1)
		assert.Must(t, err)
		view := audit.Orphans(store, audit.Entries(store, statement, logs.find), logs.list, logs.remove)
		one(t, view.Verify, "1 keys with 1 entries: 0 late, 0 missing, 0 different, 1 orphaned; 1 trimmed entries not checked")
		assert.Must(t, held.Register(t.Context(), envelope.MessagesView))
		one(t, view.Verify, "1 keys with 1 entries: 0 late, 0 missing, 0 different, 0 orphaned; 1 trimmed entries not checked")
	})
}

// A row that is refused fails alone, and the findings say why.
func TestRefusedRows(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store, _ := newLogs(t, 5)
		picky := statement
		picky.Restore = func(s logs, ctx context.Context, key string, log log, ids []string) (projected.Projection[string], error) {
			if strings.Contains(strings.Join(ids, " "), "e3") {
				return nil, failure.New("it is full")
			}
			return statement.Restore(s, ctx, key, log, ids)
		}
		delete(store.rows["k"], "e1")
		delete(store.rows["k"], "e3")
		view := audit.Entries(store, picky, logs.find)
		var told []string
		view.OnFinding = func(f audit.Finding[string, string]) { told = append(told, f.String()) }
		sum, err := view.Rebuild(t.Context(), audit.Keys("k"))
		if sum.Mended != 1 || sum.Wrong() != 1 || err == nil || !strings.Contains(err.Error(), "it is full") {
			t.Errorf("got %v, %v, want one of two mended, and why", sum, err)
		}
		if got, want := strings.Join(told, "\n"), "missing: entry \"e1\" of key \"k\", repaired\nmissing: entry \"e3\" of key \"k\", not repaired: it is full"; got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	})
}

// An entry is committed while its old row is removed: its projection has found the row, and does not
// write it.
func TestOrphansThatComeBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store, _ := newLogs(t, 5)
		store.rows["k"]["back"], store.rows["k"]["orphan"] = 4, 6
		fails := true
		view := audit.Orphans(store, audit.Entries(store, statement, logs.find), logs.list, func(s logs, ctx context.Context, key string, ids []string) error {
			_, err := shownBy(statement).Provide(store).Call(ctx, key, []entry{newEntry("back")})
			assert.PanicOn(errors.Join(err, s.remove(ctx, key, ids)))
			if fails {
				fails = false
				return errors.New("the reply was lost")
			}
			return nil
		})
		one(t, view.Rebuild, "1 keys with 5 entries: 0 late, 0 missing, 0 different, 2 orphaned")
		view.RemoveOrphans = true
		one(t, view.Rebuild, "1 keys with 5 entries: 0 late, 0 missing, 0 different, 2 orphaned, 2 repaired")
		one(t, view.Verify, "1 keys with 6 entries: 0 late, 0 missing, 0 different, 0 orphaned")
		if _, there := store.rows["k"]["orphan"]; there {
			t.Error("the orphan is still there")
		}
	})
}

// Keys that fail are counted, and others are compared.
func TestFailures(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store, _ := newLogs(t, 5)
		down := errors.New("the store is down")
		var tries atomic.Int64
		view := audit.Entries(store, statement, func(s logs, ctx context.Context, key string, entries []at) (map[string]bool, error) {
			if tries.Add(1) < 5 {
				return nil, down
			}
			return s.find(ctx, key, entries)
		})
		keys := func(yield func(string, error) bool) { _ = yield("", down) && yield("k", nil) && yield("none", nil) }
		sum, err := view.Verify(t.Context(), keys)
		if got, want := sum.String(), "2 keys with 5 entries: 0 late, 0 missing, 0 different, 0 orphaned; 1 keys failed"; got != want || !errors.Is(err, down) {
			t.Errorf("got %s, %v, want %s", got, err, want)
		}
		broken := audit.Entries(store, statement, func(logs, context.Context, string, []at) (map[string]bool, error) { panic("a mistake") })
		if sum, err := broken.Verify(t.Context(), audit.Keys("k")); sum.Failed != 1 || !strings.Contains(fmt.Sprint(err), "a mistake") {
			t.Errorf("got %v, %v, want the panic", sum, err)
		}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := view.Verify(ended, audit.Keys("k")); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want the end of the context", err)
		}
	})
}

func TestMistakes(t *testing.T) {
	t.Parallel()
	store := logs{}
	for want, call := range map[string]func(){
		"audit: View.Compare is nil":     func() { _, _ = audit.View[string, string]{}.Verify(t.Context(), nil) },
		"audit: Entries: find is nil":    func() { audit.Entries(store, statement, nil) },
		"audit: State: find is nil":      func() { audit.State(store, balance, nil) },
		"audit: Orphans: rows is nil":    func() { audit.Orphans(store, audit.View[string, string]{}, nil, nil) },
		`"statement, balance" cannot`:    func() { audit.Entries(store, projected.Views(statement, balance), logs.find) },
		`"balance, statement" cannot re`: func() { audit.State(store, projected.Views(balance, statement), logs.findObject) },
	} {
		func() {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
					t.Errorf("got panic %q, want %q", got, want)
				}
			}()
			call()
		}()
	}
}
