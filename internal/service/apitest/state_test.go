package apitest_test

import (
	"context"
	"encoding/json"
	"flag"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/schedule"
)

var rebuildEntries = flag.Int("rebuild.entries", 10_000, "length of the logs in the tests of long rebuilds")

type Total struct{ Sum int }

// version0 and version1 are two builds of one service. evolved is called for each event.
func version0(evolved func()) goferry.Definition[int, int, int] {
	return goferry.Define("sum", echo, func(sum, n int) int { evolved(); return sum + n })
}

func version1(evolved func()) goferry.Definition[Total, int, int] {
	d := goferry.Define("sum", echo, func(t Total, n int) Total { evolved(); return Total{t.Sum + n} })
	d.Version = 1
	return d
}

func nothing() {}

// fill writes a version 0 log of n equal events to the key "k", faster than Submit would.
func fill(t *testing.T, store envelope.Store, n, event int) {
	entry := &envelope.Entry{Time: time.Now().UnixMicro(), Events: []envelope.Value{{Data: envelope.JSON(strconv.Itoa(event))}}}
	head := envelope.Head{State: envelope.JSON(strconv.Itoa(n * event))}
	var log envelope.Log
	for i := range n {
		log = log.Append("old-"+strconv.Itoa(i), entry, head)
	}
	_, err := store.Commit(t.Context(), "k", envelope.Log{}, log)
	assert.NoError(t, err)
}

// Law SafeVersions.
func TestTwoBuildsEvolveEachEventOnce(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		var evolved atomic.Int64
		count := func() { evolved.Add(1) }
		older, newer := open(t, db, version0(count)), open(t, db, version1(count))
		for id := range 21 {
			if id%4 < 2 {
				submit(t, older, "k", id, 1, nil)
			} else {
				submit(t, newer, "k", id, 1, nil)
			}
		}
		wantState(t, older, "k", 21)
		wantState(t, newer, "k", Total{21})
		assert.DeepEqual(t, evolved.Load(), 2*21+1) // The older build has tried one command on a cached head, before it knew of the other.
	})
}

// The rebuild takes several batch timeouts, while the old build writes and readers wait.
func TestLongRebuild(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		n := *rebuildEntries
		var evolved atomic.Int64
		d := version1(func() {
			if int(evolved.Add(1))%(n/200) == 0 {
				time.Sleep(time.Second / 2)
			}
		})
		older, newer := open(t, db, version0(nothing)), open(t, db, d)
		fill(t, logsOf(older), n, 1)
		var callers sync.WaitGroup
		for id := range 10 {
			callers.Go(func() {
				time.Sleep(time.Duration(id) * 10 * time.Second)
				submit(t, older, "k", id, 0, nil)
				if id > 7 {
					wantState(t, newer, "k", Total{n})
				}
			})
		}
		_, err := schedule.Retry(t.Context(), schedule.Recurs(8), func(ctx context.Context) (goferry.Result[int], error) {
			return newer.Submit(ctx, "k", "new", 0)
		})
		assert.NoError(t, err)
		callers.Wait()
		wantState(t, open(t, db, d), "k", Total{n})
		if got := int(evolved.Load()); got > n+20 {
			t.Errorf("got %d calls of evolve, want about %d", got, n)
		}
	})
}

func TestReadsDoNotRepeatARebuild(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		n, evolved := *rebuildEntries, 0
		older, newer := open(t, db, version0(nothing)), open(t, db, version1(func() { evolved++ }))
		fill(t, logsOf(older), n, 1)
		for id := range 3 {
			submit(t, older, "k", id, 0, nil)
			wantState(t, newer, "k", Total{n})
			wantState(t, newer, "k", Total{n})
		}
		assert.DeepEqual(t, evolved, n+3)
	})
}

// Law SafeVersions.
func TestRebuildOfARecreatedKey(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		s := open(t, db, version1(nothing))
		for event := range 2 {
			fill(t, logsOf(s), 300, event)
			wantState(t, s, "k", Total{300 * event})
			assert.NoError(t, purge(t.Context(), s, "k"))
			time.Sleep(time.Millisecond)
		}
	})
}

// Law SafeVersions.
func TestTrimmedLogsNeedMigrate(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		older, d := open(t, db, version0(nothing)), version1(nothing)
		fill(t, logsOf(older), 5, 1)
		trim(t, older, "k", 2)
		submit(t, open(t, db, d), "k", 1, 1, goferry.ErrVersion)

		d.Migrate = func(_ int, state []byte) (total Total, err error) {
			err = json.Unmarshal(state, &total.Sum)
			return total, err
		}
		newer := open(t, db, d)
		submit(t, newer, "k", 1, 1, nil)
		submit(t, newer, "k", 2, 1, nil)
		wantState(t, newer, "k", Total{7})
		wantState(t, older, "k", 7)
		trim(t, newer, "k", goferry.End)
		submit(t, older, "k", 3, 1, goferry.ErrVersion)
	})
}

// Law SafeVersions.
func TestUnreadableDataIsNeverAWrongState(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		forgetful := version1(nothing)
		forgetful.Version = 0
		s := open(t, db, forgetful)
		fill(t, logsOf(s), 1, 1)
		_, _, err := s.State(t.Context(), "k")
		assert.ErrorContains(t, err, "raise Definition.Version")

		older := open(t, db, bank())
		submit(t, older, "a", 1, Transfer{"b", 0}, nil)
		submit(t, older, "a", "readable", Deposit{1}, nil)
		d := bank()
		d.Version = 1
		delete(d.Events, "sent")
		submit(t, open(t, db, d), "a", 2, Deposit{1}, backends.ErrUndecodable)
	})
}

// Law SafeVersions: the previous state serves only the version that wrote it, and a failing Migrate
// gives no state.
func TestAThirdVersion(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		submit(t, open(t, db, version0(nothing)), "k", 1, 1, nil)
		second := open(t, db, version1(nothing))
		submit(t, second, "k", 2, 1, nil)
		d := goferry.Define("sum", echo, func(sum, n int) int { return sum + 10*n })
		d.Version = 2
		wantState(t, open(t, db, d), "k", 20)

		trim(t, second, "k", goferry.End)
		for _, d.Migrate = range []func(int, []byte) (int, error){
			func(int, []byte) (int, error) { return 0, errBroken },
			func(int, []byte) (int, error) { panic(errBroken) },
		} {
			_, _, err := open(t, db, d).State(t.Context(), "k")
			assert.ErrorContains(t, err, "broken")
		}
	})
}

func TestForeignLogsAreNotServices(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, _ goferry.DB) {
		db := newKinds()
		_, _, err := db["bank"].CommitLog(t.Context(), "k", 0, []byte("{}"), []durable.StoredEntry{{ID: "1", Body: []byte("{}")}})
		assert.NoError(t, err)
		s := open(t, db, bank())
		submit(t, s, "k", 2, Deposit{1}, envelope.ErrForeign)
		_, _, err = db["bank"].CommitLog(t.Context(), "junk", 0, []byte("junk"), []durable.StoredEntry{{ID: "1", Body: []byte("{}")}})
		assert.NoError(t, err)
		for _, err := range s.Keys(t.Context()) { // They exist, although they cannot be read.
			assert.NoError(t, err)
		}
	})
}
