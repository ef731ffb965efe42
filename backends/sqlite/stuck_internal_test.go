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
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

// commitWith makes the commit of a new key, or one that was rejected before, with a view.
func commitWith(ctx context.Context, db *DB, key string, view viewFunc) error {
	_, _, err := engine{db, "test"}.CommitLogWith(ctx, key, 0, []byte("0"), []durable.StoredEntry{{ID: "1", Body: []byte("0")}}, "v", view)
	return err
}

// onBusyFile runs test in virtual time, on a file with the view "v".
func onBusyFile(t *testing.T, config Config, test func(t *testing.T, db *DB)) {
	synctest.Test(t, func(t *testing.T) {
		config.Durability = Relaxed
		db, err := Open(t.Context(), filepath.Join(t.TempDir(), "store.db"), config)
		if err = errors.Join(err, engine{db, "test"}.Register(t.Context(), "v")); err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		db.stuck.pending.Add(1) // Another write always waits.
		test(t, db)
	})
}

func taking(d time.Duration) viewFunc {
	return func(ctx context.Context, _ any) error {
		if deadline, ok := ctx.Deadline(); ok && time.Until(deadline)/2 < d && d < time.Minute {
			return context.DeadlineExceeded // As projected.InTx would.
		}
		return schedule.Sleep(ctx, d)
	}
}

// L84: views hang from the same moment, and are retried all the time. Writes whose views work take some
// virtual time each.
func TestL84HangingViews(t *testing.T) {
	t.Parallel()
	for _, stuck := range []int{1, 10, 1000} {
		onBusyFile(t, Config{}, func(t *testing.T, db *DB) {
			const work, total = 100 * time.Millisecond, 2 * time.Minute
			ctx, cancel := context.WithTimeout(t.Context(), total)
			defer cancel()
			var all sync.WaitGroup
			for key := range stuck {
				all.Go(func() {
					for ; ctx.Err() == nil; time.Sleep(time.Second + time.Duration(key)*time.Millisecond) {
						if err := commitWith(ctx, db, fmt.Sprint("stuck", key), taking(time.Hour)); !errors.Is(err, backends.ErrRefused) && ctx.Err() == nil {
							t.Errorf("a hanging view: got %v, want a rejection", err)
						}
					}
				})
			}
			writes, longest := 0, time.Duration(0)
			for began := time.Now(); (engine{db, "test"}).do(ctx, "", 0, func(*tx) error { time.Sleep(work); return nil }) == nil; began = time.Now() {
				writes, longest = writes+1, max(longest, time.Since(began)-work)
			}
			all.Wait()
			t.Logf("%d hanging keys: %d of %d writes, longest wait %v", stuck, writes, total/work, longest)
			if writes < int(total/work)/2 || longest > 13*time.Second {
				t.Errorf("got %d writes and a wait of %v, want half of %d and at most 13 s", writes, longest, total/work)
			}
		})
	}
}

// L122: a view of 1.5 s succeeds at its second attempt, or at once if ViewTimeout allows it. Its timeout
// does not shorten the time of other keys.
func TestASlowViewSucceedsOnABusyFile(t *testing.T) {
	t.Parallel()
	for timeout, first := range map[time.Duration]error{0: context.DeadlineExceeded, 2 * time.Second: nil} {
		onBusyFile(t, Config{ViewTimeout: timeout}, func(t *testing.T, db *DB) {
			err := commitWith(t.Context(), db, "k", taking(1500*time.Millisecond))
			if assert.ErrorIs(t, err, first); err != nil {
				assert.Equal(t, engine{db, "test"}.Sharing().KeysApart, 1)
				assert.NoError(t, commitWith(t.Context(), db, "other", taking(900*time.Millisecond)))
				assert.NoError(t, commitWith(t.Context(), db, "k", taking(1500*time.Millisecond)))
			}
			assert.Equal(t, engine{db, "test"}.Sharing().KeysApart, 0)
		})
	}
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
