package apitest_test

import (
	"context"
	"encoding/json"
	"sync/atomic"
	"testing"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
)

// beforeRead returns db, and a function that schedules do to run before the nth read of "k" from then.
func beforeRead(db goferry.DB) (_ goferry.DB, schedule func(n int64, do func())) {
	var left atomic.Int64
	var next func()
	hooked := faults.New(faults.Plan{Hook: func(e faults.Event) {
		if e.Op == faults.Read && e.Key == "k" && left.Add(-1) == 0 {
			next()
		}
	}})
	return goferry.WithFaults(db, hooked), func(n int64, do func()) { next = do; left.Store(n) }
}

// Law TrimsKeepStates: each build can still use a key that the other wrote and it trimmed, and so can the other.
func TestTrimStoresTheRebuiltState(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		older, newer := open(t, db, version0(nothing)), open(t, db, version1(nothing))
		fill(t, logsOf(older), 5, 1)
		for range 3 {
			trim(t, newer, "k", goferry.End)
			wantState(t, open(t, db, version1(nothing)), "k", Total{5})
			wantState(t, older, "k", 5)
		}
		entries, err := older.History(t.Context(), "k", 0, 10)
		assert.NoError(t, err)
		assert.DeepEqual(t, entries, []goferry.Entry[int]{{Key: "k", ID: "goferry:state:1:5", Offset: 5, Time: entries[0].Time, Events: []int{}}})

		submit(t, newer, "k", 1, 1, nil)
		trim(t, older, "k", goferry.End) // After a rollback.
		wantState(t, older, "k", 6)
		wantState(t, newer, "k", Total{6})
	})
}

// Law TrimsKeepStates: Migrate may know less than the events do.
func TestTrimPrefersARebuildToMigrate(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		d := version1(nothing)
		d.Migrate = func(int, []byte) (Total, error) { return Total{}, nil }
		s := open(t, db, d)
		fill(t, logsOf(s), 5, 1)
		trim(t, s, "k", 2)
		wantState(t, s, "k", Total{5})
	})
}

// Law TrimsKeepStates.
func TestTrimKeepsTheEntriesOfAnUnreadableState(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		older, forgetful := open(t, db, version0(nothing)), version1(nothing)
		forgetful.Version = 0
		fill(t, logsOf(older), 5, 1)
		first, err := open(t, db, forgetful).Trim(t.Context(), "k", goferry.End)
		assert.ErrorIs(t, err, backends.ErrUndecodable)
		assert.DeepEqual(t, first, 0)

		trim(t, older, "k", 1)
		first, err = open(t, db, version1(nothing)).Trim(t.Context(), "k", goferry.End)
		assert.ErrorIs(t, err, goferry.ErrVersion)
		assert.DeepEqual(t, first, 1)
	})
}

// Law TrimsKeepStates: the old build writes after the new one has stored its state, and before it
// deletes entries.
func TestTrimBesideAnOlderBuild(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		older, d := open(t, db, version0(nothing)), version1(nothing)
		d.Lanes.Observer.BatchEnded = func(context.Context, ferry.Batch, error) {
			for id := range 3 {
				submit(t, older, "k", id, 1, nil)
			}
		}
		newer := open(t, db, d)
		fill(t, logsOf(older), 2, 1)
		trim(t, newer, "k", goferry.End)
		wantState(t, newer, "k", Total{5})
	})
}

// Law TrimsKeepStates: a build trims a deleted key without storing a state, and another build then uses
// the key again.
func TestTrimOfADeletedKey(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		d := bank()
		d.Version = 1
		older, newer := open(t, db, bank()), open(t, db, d)
		submit(t, older, "k", 0, Deposit{1}, nil)
		settle(t, older)
		assert.NoError(t, older.Delete(t.Context(), "k"))
		submit(t, older, "k", 1, Withdraw{1}, ErrFunds)
		submit(t, older, "k", 2, Withdraw{1}, ErrFunds)
		trim(t, newer, "k", goferry.End)
		submit(t, older, "k", 3, Deposit{5}, nil)
		wantState(t, newer, "k", 5)
	})
}

// Law TrimsKeepStates: a rebuild must not return the state of only those entries that it found.
func TestRebuildDuringATrim(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		d := version1(nothing)
		d.Migrate = func(_ int, state []byte) (total Total, err error) {
			err = json.Unmarshal(state, &total.Sum)
			return total, err
		}
		hooked, schedule := beforeRead(db)
		older, newer := open(t, db, version0(nothing)), open(t, hooked, d)
		fill(t, logsOf(older), 5, 1)
		schedule(2, func() { trim(t, older, "k", 3) }) // The first read is of the state, the second of the entries.
		wantState(t, newer, "k", Total{5})
	})
}

// Law TrimsKeepStates: a short page would tell the caller that it has reached the end.
func TestHistoryDuringATrim(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		hooked, schedule := beforeRead(db)
		trimmer, reader := open(t, db, version0(nothing)), open(t, hooked, version0(nothing))
		fill(t, logsOf(trimmer), 10, 1)
		schedule(2, func() { trim(t, trimmer, "k", 3) })
		page, err := reader.History(t.Context(), "k", 0, 4)
		assert.NoError(t, err)
		if len(page) != 4 || page[0].Offset != 3 {
			t.Errorf("got %v, want the entries 3 to 6", page)
		}
	})
}
