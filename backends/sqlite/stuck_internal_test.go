package sqlite

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/schedule"
)

// commitWith makes the commit of a new key, or one that was rejected before, with a view.
func commitWith(ctx context.Context, db *DB, key string, view viewFunc) error {
	_, _, err := engine{db, "test"}.CommitLogWith(ctx, key, 0, []byte("0"), []durable.StoredEntry{{ID: "1", Body: []byte("0")}}, "v", view)
	return err
}

// L84: the views of ten keys hang from the same moment, and are retried all the time. The other views
// take some virtual time each.
func TestL84HangingViews(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		db, err := Open(t.Context(), filepath.Join(t.TempDir(), "store.db"), Config{Durability: Relaxed})
		if err = errors.Join(err, engine{db, "test"}.Register(t.Context(), "v")); err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		defer time.Sleep(time.Second) // For the timers of views.
		const healthy, work, total = 4, 20 * time.Millisecond, 30 * time.Second
		ctx, cancel := context.WithTimeout(t.Context(), total)
		defer cancel()
		var all sync.WaitGroup
		for key := range 10 {
			all.Go(func() {
				for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
					err := commitWith(ctx, db, fmt.Sprint("stuck", key), func(ctx context.Context, _ any) error { <-ctx.Done(); return ctx.Err() })
					if !errors.Is(err, backends.ErrRefused) && ctx.Err() == nil {
						t.Errorf("a hanging view: got %v, want a rejection", err)
					}
				}
			})
		}
		for caller := range healthy {
			all.Go(func() {
				n := 0
				for ; ; n++ {
					began, runs := time.Now(), 0
					err := commitWith(ctx, db, fmt.Sprint(caller, "/", n), func(context.Context, any) error { runs++; time.Sleep(work); return nil })
					if ctx.Err() != nil {
						break
					}
					if took := time.Since(began); err != nil || runs > 2 || took > 3*maxHold/2 {
						t.Errorf("a healthy key: got %v after %v and %d runs of its view", err, took, runs)
					}
				}
				if usual := int(total / work / healthy); n < usual*7/10 {
					t.Errorf("got %d commits, want 0.7 of %d", n, usual)
				}
			})
		}
		all.Wait()
	})
}

func TestASlowViewSucceedsOnABusyFile(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		db, err := Open(t.Context(), filepath.Join(t.TempDir(), "store.db"), Config{Durability: Relaxed})
		if err = errors.Join(err, engine{db, "test"}.Register(t.Context(), "v")); err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		defer time.Sleep(time.Second) // For the timers of views.
		db.stuck.pending.Add(1)       // Another write always waits.
		slow := func(ctx context.Context, _ any) error { return schedule.Sleep(ctx, 2*time.Second) }
		for attempt := 1; commitWith(t.Context(), db, "first", slow) != nil; attempt++ {
			if time.Sleep(10 * time.Second); attempt == 10 {
				t.Fatal("the view was cancelled ten times")
			}
		}
		if err := commitWith(t.Context(), db, "second", slow); err != nil {
			t.Errorf("after the view has succeeded once: %v", err)
		}
	})
}

// Every second write of a transaction fails.
func TestFailingViewsDoNotRepeatOthers(t *testing.T) {
	t.Parallel()
	db, _ := openFile(t)
	var group []write
	runs := make([]int, 16)
	for i := range runs {
		group = append(group, func(*tx) error { runs[i]++; return []error{nil, backends.ErrInvalid}[i%2] })
	}
	for i, err := range db.commit(t.Context(), group) {
		if (err != nil) != (i%2 == 1) || runs[i] != 2-i%2 {
			t.Errorf("write %d: got %v after %d runs", i, err, runs[i])
		}
	}
}
