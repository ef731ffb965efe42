package mongodb_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/event"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/mongodb"
	"github.com/goferry/goferry/backends/mongodb/mongotest"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

const (
	// createIndex is the command of the documented statement, with the numbers that a JavaScript tool may send.
	createIndex = `{"createIndexes": "goferry", "indexes": [
		{"key": {"k": 1.0, "seq": 1.0}, "name": %q, "partialFilterExpression": {"seq": {"$gt": 0.0}}}]}`
	dropIndex = `{"dropIndexes": "goferry", "index": %q}`
)

func (h *handle) wantIndexed(t *testing.T, want bool) {
	t.Helper()
	got, err := h.pager().RowsIndexed(t.Context())
	assert.NoError(t, err)
	assert.Equal(t, got, want)
}

// hangAt makes the server wait at a failpoint until resume is called. A test that uses it must not be parallel.
func (h *handle) hangAt(t *testing.T, failpoint string) (await, resume func()) {
	entered := command(t, h.admin(), `{"configureFailPoint": %q, "mode": "alwaysOn"}`, failpoint).Lookup("count").AsInt64()

	await = func() {
		command(t, h.admin(), `{"waitForFailPoint": %q, "timesEntered": %d, "maxTimeMS": %d}`, failpoint, entered+1, patience.Milliseconds())
	}
	resume = func() { command(t, h.admin(), `{"configureFailPoint": %q, "mode": "off"}`, failpoint) }
	return await, resume
}

func TestRowsIndexOfATool(t *testing.T) {
	t.Parallel()
	h, tool := twoProcesses(t)

	// The tool builds its index just after IndexRows has found none.
	h.before(1, "createIndexes", func() { command(t, tool.database, createIndex, "theirs") })
	assert.Must(t, h.pager().IndexRows(t.Context()))
	h.wantIndexed(t, true)

	builds := h.count("createIndexes")
	assert.Must(t, h.pager().IndexRows(t.Context()))
	assert.Equal(t, h.count("createIndexes"), builds)
	assert.Must(t, mongodb.Migrate(t.Context(), h.database, mongodb.Config{}))

	command(t, tool.database, `{"collMod": "goferry", "index": {"name": "theirs", "hidden": true}}`)
	h.wantIndexed(t, false)
	assert.ErrorContains(t, h.pager().IndexRows(t.Context()), "unhide")

	assert.Must(t, h.Close())
	assert.ErrorIs(t, h.pager().IndexRows(t.Context()), mongodb.ErrClosed)
}

func TestRowsIndexOfSeveralProcesses(t *testing.T) {
	t.Parallel()
	h := newDB(t, replicaSet)

	for range 5 {
		var calls sync.WaitGroup
		for range 3 {
			calls.Go(func() { assert.NoError(t, h.pager().IndexRows(t.Context())) })
		}
		calls.Wait()

		command(t, h.database, dropIndex, "rows")
	}
}

func TestRowsIndexWithAnotherDefinition(t *testing.T) {
	t.Parallel()
	h := newDB(t, replicaSet)
	rows := h.putRows(t, "k", 5)

	for _, definition := range []string{
		`"partialFilterExpression": {"seq": {"$gt": 3}}`,
		`"partialFilterExpression": {"seq": {"$gt": 0}, "k": "test/other"}`,
		`"partialFilterExpression": {"seq": {"$gt": 0}}, "collation": {"locale": "en"}`,
	} {
		command(t, h.database, `{"createIndexes": "goferry", "indexes": [{"key": {"k": 1, "seq": 1}, "name": "rows", %s}]}`, definition)

		h.wantIndexed(t, false)
		h.wantPage(t, "k", firstRows, rows)
		assert.ErrorContains(t, h.pager().IndexRows(t.Context()), "another definition")

		command(t, h.database, dropIndex, "rows")
	}
}

func TestRowsIndexServesOnlyPages(t *testing.T) {
	t.Parallel()
	h := newDB(t, replicaSet)
	assert.Must(t, h.logs.Register(t.Context(), "v"))
	command(t, h.database, createIndex, "rows")

	h.call(t, "k", 0, 10)
	_, _, err := h.logs.(durable.SummaryLister).ListSummaries(t.Context(), "")
	assert.Must(t, err)

	store := outbox.OnEngine[outboxtest.Receipt](h.Kind("test"))
	inTwoWrites := outbox.OnEngine[outboxtest.Receipt](outboxtest.InTwoWrites(h.Kind("test")))
	assert.Value(outboxtest.Pay(t.Context(), inTwoWrites, outbox.Config{}, "k", "a"))
	assert.Value(outboxtest.Pay(t.Context(), store, outbox.Config{}, "k", "b"))
	assert.Value(store.Rows(t.Context(), "k"))

	stats := command(t, h.database, `{"aggregate": "goferry", "cursor": {}, "pipeline": [{"$indexStats": {}}, {"$match": {"name": "rows"}}]}`)
	assert.Equal(t, stats.Lookup("cursor", "firstBatch", "0", "accesses", "ops").AsInt64(), 0)

	indexed := assert.Value(h.database.Collection("goferry").CountDocuments(t.Context(), bson.M{}, options.Count().SetHint("rows")))
	assert.Equal(t, indexed, 3) // Two rows and their counter.
}

// It is not parallel: see hangAt.
func TestRowsIndexAfterAnInterruption(t *testing.T) {
	h := newDB(t, replicaSet, options.Client().SetTimeout(time.Minute))
	h.putRows(t, "before", 3)

	h.onCommand(func(e *event.CommandStartedEvent) {
		if e.CommandName == "createIndexes" && !e.Command.Lookup("maxTimeMS").IsZero() {
			t.Error("the build has a time limit")
		}
	})
	await, resume := h.another(t, replicaSet).hangAt(t, "hangAfterStartingIndexBuild")
	defer resume()

	ctx, interrupt := context.WithTimeout(t.Context(), patience)
	defer interrupt()

	var calls sync.WaitGroup
	calls.Go(func() { assert.ErrorIs(t, h.pager().IndexRows(ctx), context.Canceled) })
	await()
	interrupt()
	calls.Wait()

	h.wantIndexed(t, false)
	rows := h.putRows(t, "during", 3)
	h.wantRemoved(t, rows[:1], 1)
	h.wantPage(t, "during", firstRows, rows[1:])

	h.before(2, "createIndexes", resume)
	for range 2 {
		calls.Go(func() { assert.NoError(t, h.pager().IndexRows(t.Context())) })
	}
	calls.Wait()

	h.wantIndexed(t, true)
	h.wantPage(t, "during", firstRows, rows[1:])
}

// It is not parallel: see hangAt.
func TestRowsIndexThatAToolIsBuilding(t *testing.T) {
	h, tool := twoProcesses(t)
	await, resume := h.hangAt(t, "hangAfterStartingIndexBuild")

	var build sync.WaitGroup
	defer build.Wait()
	defer resume()

	build.Go(func() { command(t, tool.database, createIndex, "theirs") })
	await()
	h.wantIndexed(t, false)
	assert.ErrorIs(t, h.pager().IndexRows(within(t, 200*time.Millisecond)), context.DeadlineExceeded)

	h.before(1, "createIndexes", resume)
	assert.Must(t, h.pager().IndexRows(t.Context()))
	h.wantIndexed(t, true)
}

func TestRowsIndexChangesDuringAPage(t *testing.T) {
	t.Parallel()
	h, tool := twoProcesses(t)
	rows := h.putRows(t, "k", 1100)

	create := func() { command(t, tool.database, createIndex, "rows") }
	drop := func() { command(t, tool.database, dropIndex, "rows") }

	// The index changes after the barrier has chosen the time of the snapshot.
	for _, change := range []func(){create, drop, create} {
		h.before(2, "find", change)
		h.wantPage(t, "k", firstRows, rows[:20])
	}

	twoBatches := everyRow
	twoBatches.Limit = len(rows)
	h.before(1, "getMore", drop)
	h.wantPage(t, "k", twoBatches, rows)
	h.wantIndexed(t, false)
}

// A build waits for all open transactions, and new ones wait for the build.
func TestRowsIndexBehindAFrozenProcess(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("waits until a transaction counts as abandoned")
	}
	frozen, h := twoProcesses(t)

	var build sync.WaitGroup
	frozen.before(1, "commitTransaction", func() {
		build.Go(func() { assert.NoError(t, h.pager().IndexRows(t.Context())) })

		for h.count("abortTransaction") == 0 && !t.Failed() {
			assert.NoError(t, h.Kind("test").Put(t.Context(), "other", []durable.StoredRow{{ID: newName()}}))
		}
	})

	frozen.putRows(t, "k", 1)
	build.Wait()
}

// indexOnOneShard starts from what a build leaves that has failed on the other shard.
func indexOnOneShard(t *testing.T, c *mongotest.Cluster) {
	h := newDB(t, c)
	assert.Must(t, h.pager().IndexRows(t.Context()))

	for shard := range 2 {
		command(t, c.Members(shard)[0].Client().Database(h.database.Name()), dropIndex, "rows")
		h.wantIndexed(t, false)

		assert.Must(t, h.pager().IndexRows(t.Context()))
		h.wantIndexed(t, true)
	}
}
