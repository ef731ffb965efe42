package mongodb_test

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/event"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/mongodb"
	"github.com/goferry/goferry/backends/mongodb/mongotest"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/rowstore"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

var (
	everyRow  = rowstore.Range{From: 1, To: math.MaxInt64}
	firstRows = rowstore.Range{From: 1, To: math.MaxInt64, Limit: 20}
)

func (h *handle) pager() rowstore.Pager { return h.Kind("test").(rowstore.Pager) }

// putRows gives n rows to a new key. Their IDs descend, and the last has an empty body, as the key's counter has.
func (h *handle) putRows(t *testing.T, key string, n int) (rows []rowstore.Row) {
	t.Helper()

	var stored []durable.StoredRow
	for i := range n {
		row := durable.StoredRow{ID: fmt.Sprintf("%06d", n-i), Body: []byte{}}
		if i < n-1 {
			row.Body = fmt.Append(nil, i)
		}
		stored = append(stored, row)
		rows = append(rows, rowstore.Row{Key: key, ID: row.ID, Body: row.Body, Seq: int64(i + 1)})
	}

	assert.Must(t, h.Kind("test").Put(t.Context(), key, stored))
	return rows
}

func (h *handle) wantPage(t *testing.T, key string, r rowstore.Range, want []rowstore.Row) {
	t.Helper()
	got, err := h.pager().PageRows(t.Context(), key, r)
	assert.NoError(t, err)
	assert.DeepEqual(t, got, want)
}

func (h *handle) wantRemoved(t *testing.T, rows []rowstore.Row, want int) {
	t.Helper()
	got, err := h.pager().RemoveUnchanged(t.Context(), rows)
	assert.NoError(t, err)
	assert.Equal(t, got, want)
}

func reversed(rows []rowstore.Row) []rowstore.Row {
	rows = slices.Clone(rows)
	slices.Reverse(rows)
	return rows
}

func TestRows(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("makes thousands of requests")
	}
	pagesAndExpiry(t, replicaSet)
}

func pagesAndExpiry(t *testing.T, c *mongotest.Cluster) {
	for _, indexed := range []bool{false, true} {
		t.Run(fmt.Sprint("indexed=", indexed), func(t *testing.T) {
			t.Parallel()
			h := newDB(t, c)
			if indexed {
				assert.Must(t, h.pager().IndexRows(t.Context()))
			}

			h.wantIndexed(t, indexed)
			outboxtest.RowsOnEngines(t, 2, h.Kind)
			outboxtest.Survey(t, h.Kind("survey"))
		})
	}
}

// useRows sends every request of pages and expiry, for clients with restrictions.
func useRows(t *testing.T, h *handle) {
	key := newName()
	rows := h.putRows(t, key, 3)
	h.wantPage(t, key, everyRow, rows)

	assert.Must(t, h.pager().IndexRows(t.Context()))
	h.wantPage(t, key, firstRows, rows)
	h.wantRemoved(t, rows[:1], 1)
	assert.Equal(t, assert.Value(h.pager().CountRows(t.Context(), key)), 2)
	outboxtest.Survey(t, h.Kind(newName()))

	command(t, h.database, dropIndex, "rows")
}

func TestRowsPlans(t *testing.T) {
	t.Parallel()
	plansOfRows(t, replicaSet, 1)
}

func plansOfRows(t *testing.T, c *mongotest.Cluster, shards int) {
	h := newDB(t, c)
	rows := h.putRows(t, "k", 600)
	h.putRows(t, "short", 1)
	h.putRows(t, "k2", 300)
	h.add(t, "k", 300)

	// Each document costs an index key too. The margin is for the counter, the ends of ranges and the lock of a removal.
	wantExamined := func(documents int, do func()) {
		t.Helper()
		examined := profile(t, h, c, shards, do)
		if len(examined) != 1 || examined[0]+examined[1] > 2*documents+6 {
			t.Errorf("examined %v index keys and documents by shard, want %d of each on one shard", examined, documents)
		}
	}

	pages := map[rowstore.Range][]rowstore.Row{
		firstRows: rows[:20],
		{From: 401, To: math.MaxInt64, Limit: 20}:                  rows[400:420],
		{From: 1, To: math.MaxInt64, Limit: 20, NewestFirst: true}: reversed(rows[580:]),
		{From: 1, To: 200, Limit: 20, NewestFirst: true}:           reversed(rows[180:200]),
	}
	wantPagesToExamine := func(documents int) {
		for r, want := range pages {
			// The server caches a plan that has won twice, and any plan is good for these keys.
			for _, key := range []string{"none", "none", "short", "short"} {
				assert.Value(h.pager().PageRows(t.Context(), key, r))
			}
			wantExamined(documents, func() { h.wantPage(t, "k", r, want) })
		}
	}

	wantPagesToExamine(len(rows))
	command(t, h.database, createIndex, "of a tool")
	wantPagesToExamine(20)

	surveyor := h.pager().(rowstore.Surveyor)
	for range 3 {
		assert.Value(surveyor.OldestRows(t.Context(), []string{"short"}, 100))
	}
	wantExamined(3, func() {
		assert.DeepEqual(t, assert.Value(surveyor.OldestRows(t.Context(), []string{"k"}, 100)), rows[:1])
	})
	wantExamined(1, func() { assert.Value(surveyor.RecordPrefixes(t.Context(), []string{"k"})) })
	wantExamined(1, func() { assert.Value(surveyor.KeysWithRow(t.Context(), map[string]string{"k": "000300"})) })

	wantExamined(len(rows), func() { assert.Equal(t, assert.Value(h.pager().CountRows(t.Context(), "k")), len(rows)) })
	wantExamined(2*20, func() { h.wantRemoved(t, rows[:20], 20) }) // It compares each row, and then removes it.
}

// It is not parallel, because it changes the server's parameters.
func TestRowsBeyondTheMemoryOfASort(t *testing.T) {
	h := newDB(t, replicaSet)
	rows := h.putRows(t, "k", 100)

	const limitSorts = `{"setParameter": 1, "internalQueryMaxBlockingSortMemoryUsageBytes": %d, "allowDiskUseByDefault": %t}`
	command(t, h.admin(), limitSorts, 1000, false)
	defer command(t, h.admin(), limitSorts, 100<<20, true)

	h.wantPage(t, "k", firstRows, rows[:20])

	for i := range rows {
		rows[i].Body = nil
	}
	h.wantPage(t, "k", rowstore.Range{From: 11, To: 100, NewestFirst: true, OmitBodies: true}, reversed(rows[10:]))
}

func TestRowsScansOutlastTheTimeout(t *testing.T) {
	t.Parallel()
	const timeout = 2 * time.Second

	h := newDB(t, replicaSet)
	rows := h.putRows(t, "k", 3)

	db := assert.Value(mongodb.Open(t.Context(), h.database, mongodb.Config{Timeout: timeout}))
	defer db.Close()

	for _, r := range []rowstore.Range{firstRows, everyRow} {
		h.before(2, "find", func() { time.Sleep(timeout) }) // The first is that of the barrier.
		(&handle{DB: db}).wantPage(t, "k", r, rows)
	}
}

func TestRowsAreReadAtAConfirmedTime(t *testing.T) {
	t.Parallel()
	h := newDB(t, replicaSet)

	snapshots := 0
	h.onCommand(func(e *event.CommandStartedEvent) {
		if !e.Command.Lookup("readConcern", "atClusterTime").IsZero() {
			snapshots++
		}
	})

	h.wantPage(t, "k", firstRows, nil)
	h.wantPage(t, "k", everyRow, nil)
	assert.Equal(t, assert.Value(h.pager().CountRows(t.Context(), "k")), 0)

	assert.Equal(t, snapshots, 3)
	assert.Equal(t, h.count("confirm"), 3)
}

func TestRowsChangeDuringTheirRemoval(t *testing.T) {
	t.Parallel()
	a, b := twoProcesses(t)
	rows := a.putRows(t, "k", 5)
	documents := a.documents(t)

	// After the comparison, two rows are removed, and one of them is written again.
	again := rows[0]
	again.Seq = 6
	a.before(1, "insert", func() {
		b.wantRemoved(t, rows[:2], 2)
		assert.Must(t, b.Kind("test").Put(t.Context(), "k", []durable.StoredRow{{ID: again.ID, Body: again.Body}}))
	})

	a.wantRemoved(t, rows, 3)
	a.wantPage(t, "k", everyRow, []rowstore.Row{again})
	assert.Equal(t, a.documents(t), documents-4)
}

// It is not parallel, because a server has one failCommand.
func TestRowsOfAnUnknownCommitAreNotCounted(t *testing.T) {
	h := newDB(t, replicaSet)
	rows := slices.Concat(h.putRows(t, "first", 2), h.putRows(t, "second", 3))

	command(t, h.admin(), `{"configureFailPoint": "failCommand", "mode": {"skip": 1},
		"data": {"appName": %q, "failCommands": ["commitTransaction"], "errorCode": 11601}}`, h.database.Name())
	defer command(t, h.admin(), `{"configureFailPoint": "failCommand", "mode": "off"}`)

	removed, err := h.pager().RemoveUnchanged(t.Context(), rows)
	assert.ErrorIs(t, err, backends.ErrUnknown)
	assert.Equal(t, removed, 2)
}

func TestRowsRemovalDoesNotConflictWithCommits(t *testing.T) {
	t.Parallel()
	a, b := twoProcesses(t)
	rows := a.putRows(t, "k", 3)

	store := outboxtest.RowsOn(b.Kind("test")).Store
	pay := func() {
		assert.NoError(t, assert.Err(outboxtest.Pay(t.Context(), store, outbox.Config{}, "k", newName())))
	}
	pay()

	a.onCommand(func(*event.CommandStartedEvent) { pay() })
	a.wantRemoved(t, rows, 3)
	a.onCommand(nil)

	assert.Equal(t, a.count("abortTransaction")+b.count("abortTransaction"), 0)
}

// An expiry tries to remove one more row during each attempt of a fenced removal.
func TestRowsExpiryYieldsToFencedRemovals(t *testing.T) {
	t.Parallel()
	a, b := twoProcesses(t)
	engine := a.Kind("test")

	removals := map[string]func(key string, fence backends.Fence) error{
		"Delete": func(key string, fence backends.Fence) error { return engine.Delete(t.Context(), key, fence) },
		"RemoveRows": func(key string, fence backends.Fence) error {
			return engine.RemoveRows(t.Context(), key, fence, []string{"000001", "000002", "000003", "000004"})
		},
	}
	for key, remove := range removals {
		record := assert.Value(engine.Commit(t.Context(), key, 0, durable.StoredRecord{Body: []byte("0")}))
		rows := a.putRows(t, key, 4)

		expired := 0
		a.onCommand(func(e *event.CommandStartedEvent) {
			if e.CommandName == "delete" && expired < len(rows) {
				untilConflict, cancel := context.WithCancel(t.Context())
				defer cancel()
				b.before(1, "abortTransaction", cancel)

				n, _ := b.pager().RemoveUnchanged(untilConflict, rows[expired:expired+1])
				expired += n
			}
		})

		aborts := a.count("abortTransaction")
		assert.Must(t, remove(key, record.Fence))
		assert.Equal(t, a.count("abortTransaction")-aborts, 1)
		a.wantPage(t, key, everyRow, nil)
	}
}

// removalOnShards removes the rows of many keys without a commit that spans shards.
func removalOnShards(t *testing.T, c *mongotest.Cluster) {
	h := newDB(t, c)

	var rows []rowstore.Row
	for key := range 10 {
		rows = append(rows, h.putRows(t, fmt.Sprint(key), 2)...)
	}

	twoPhase := func() int64 {
		return command(t, h.admin(), `{"serverStatus": 1}`).Lookup("transactions", "commitTypes", "twoPhaseCommit", "initiated").AsInt64()
	}
	before := twoPhase()
	h.wantRemoved(t, rows, len(rows))
	assert.Equal(t, twoPhase(), before)
}

func TestRowsRoundTripsOfAnIdleExpiry(t *testing.T) {
	t.Parallel()
	h := newDB(t, replicaSet)
	assert.Must(t, h.pager().IndexRows(t.Context()))

	var docs []bson.M
	for i := range outboxtest.IdleKeys {
		k := fmt.Sprint("test/", i)
		docs = append(docs,
			bson.M{"_id": k + "/record", "k": k, "tags": bson.A{"test/records"}, "fence": 1, "body": []byte(outboxtest.IdleRecord)},
			bson.M{"_id": k + "/record/rows", "k": k, "seq": 1},
			bson.M{"_id": k + "/record/rows/a", "k": k, "seq": 1, "body": []byte("0")})
	}
	assert.Value(h.database.Collection("goferry").InsertMany(t.Context(), docs))

	var trips atomic.Int64
	h.onCommand(func(*event.CommandStartedEvent) { trips.Add(1) })
	outboxtest.IdleExpiry(t, h.Kind("test"), trips.Load)
}
