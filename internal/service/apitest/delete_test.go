package apitest_test

import (
	"context"
	"iter"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/memengine"
)

// Law Deletion: a lost reply or a late write neither fails a deletion nor repeats it.
func TestDeleteWithFaults(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		often := faults.Rate{P: 0.3}
		f := faults.New(faults.Plan{Seed: 1, Commit: faults.Mix{Lost: often, Late: often}})
		s := open(t, goferry.WithFaults(db, f), bank())
		for i := range 20 {
			assert.DeepEqual(t, submit(t, s, "k", i, Deposit{limit}, nil).Offset, int64(2*i))
			settle(t, s)
			assert.NoError(t, s.Delete(t.Context(), "k"))
		}
	})
}

// Law Deletion: a follower sees the tombstone, and does not mistake the log after a purge for its own.
func TestFollowThroughADeletion(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		s := open(t, db, bank())
		first := submit(t, s, "k", 0, Deposit{1}, nil)
		next, stop := iter.Pull2(s.Follow(t.Context(), "k", 0))
		defer stop()
		next()
		assert.NoError(t, s.Delete(t.Context(), "k"))
		tombstone, _, _ := next()
		assert.DeepEqual(t, tombstone.Deleted, true)
		assert.NoError(t, purge(t.Context(), s, "k"))
		time.Sleep(time.Millisecond) // Virtual time would give both logs the same timestamps.
		for id := range 3 {
			assert.DeepEqual(t, submit(t, s, "k", id, Deposit{1}, nil).UID() == first.UID(), false)
		}
		_, err, _ := next()
		assert.ErrorIs(t, err, goferry.ErrTrimmed)
	})
}

// smallRows is a database that stores at most 1,000 bytes of state.
type smallRows struct{ durable.LogEngine }

func (d smallRows) Kind(string) durable.Kind { return durable.LogsOnly(d) }

func (d smallRows) CommitLog(ctx context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry) (backends.Fence, []backends.Mark, error) {
	if len(state) > 1000 {
		return 0, nil, &backends.Error{Class: backends.ErrRefused, Err: backends.ErrTooLarge}
	}
	return d.LogEngine.CommitLog(ctx, key, fence, state, added)
}

// Law NoHiddenState: the previous version's state neither keeps an overwritten value nor limits the new one.
func TestPreviousStateGivesWay(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, _ goferry.DB) {
		db, d := smallRows{memengine.New()}, goferry.Define("text", echo, func(_, text string) string { return text })
		older := open(t, db, d)
		d.Version++
		newer := open(t, db, d)
		for key, text := range map[string]string{"large": strings.Repeat("x", 900), "trimmed": "old"} {
			submit(t, older, key, 1, text, nil)
			submit(t, newer, key, 2, text+"2", nil)
			if key == "trimmed" {
				trim(t, newer, key, goferry.End)
			}
			log, err := logsOf(newer).Read(t.Context(), key)
			assert.NoError(t, err)
			assert.DeepEqual(t, log.State.Previous, envelope.Snapshot{})
			wantState(t, newer, key, text+"2")
		}
	})
}

// Consumers store UIDs, so no release may change them.
func TestUIDsAreStable(t *testing.T) {
	t.Parallel()
	assert.DeepEqual(t, Entry{Key: "k", ID: "id", Offset: 7, Time: time.UnixMicro(9)}.UID(), "eb77760316b7116c43792d1b98f66000")
}

// Law Deletion: when Delete returns, the awaited views have the tombstone.
func TestDeleteWaitsForAwaitedViews(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		var deleted atomic.Bool
		s := open(t, db, bank(goferry.AwaitedView("v", func(_ context.Context, entries []Entry) error {
			deleted.Store(entries[len(entries)-1].Deleted)
			return nil
		})))
		submit(t, s, "a", 1, Deposit{1}, nil)
		assert.NoError(t, s.Delete(t.Context(), "a"))
		assert.DeepEqual(t, deleted.Load(), true)
	})
}
