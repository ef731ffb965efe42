package mongodb_test

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/event"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/mongodb/mongotest"
	"github.com/goferry/goferry/internal/assert"
)

// It is not parallel: see failover_test.go.
func TestSharded(t *testing.T) {
	c := startCluster(t, mongotest.Config{Shards: 1})
	command(t, connect(t, c.URI(""), newName()).admin(), `{"balancerStop": 1}`) // Only the test moves ranges.
	withOne := requestsPerCall(t, c, 1)

	l := startLoad(t, c)
	assert.Must(t, c.AddShard(t.Context()))
	for _, shard := range []string{"shard1", "shard0", "shard1"} {
		l.moveRange(t, 0, math.MaxInt64, shard)
		l.awaitProgress(t)
	}
	l.verify(t)
	moved := command(t, c.Members(1)[0].Client().Database(l.database.Name()), `{"count": "goferry", "query": {"tags": "load/logs"}}`)
	if n := moved.Lookup("n").AsInt64(); n == 0 || n == loadKeys {
		t.Errorf("the new shard has %d of %d logs, want some", n, loadKeys)
	}

	if withTwo := requestsPerCall(t, c, 2); !slices.Equal(withOne, withTwo) {
		t.Errorf("got requests %v with one shard and %v with two", withOne, withTwo)
	}
	readsReplicate(t, c, 2)
	migrateOpenClose(t, c)
	t.Run("broken restore", func(t *testing.T) { brokenRestore(t, c) })
	t.Run("old transactions", func(t *testing.T) { oldTransactionsAreIgnored(t, c) })
	t.Run("sizes", func(t *testing.T) { storetest.VisitSizes(t, newDB(t, c).logs) })
	t.Run("dump", func(t *testing.T) { dumpShards(t, c) })
	t.Run("conformance", func(t *testing.T) { conformance(t, c) })
	t.Run("rows", func(t *testing.T) { pagesAndExpiry(t, c) })
	t.Run("plans of rows", func(t *testing.T) { plansOfRows(t, c, 2) })
	t.Run("index on one shard", func(t *testing.T) { indexOnOneShard(t, c) })
	t.Run("removal on shards", func(t *testing.T) { removalOnShards(t, c) })
	t.Run("retention", func(t *testing.T) { retentionWithAnyClient(t, c) })
	t.Run("retention with other server settings", func(t *testing.T) {
		for shard := range 2 {
			command(t, adminOf(c.Members(shard)[0]), `{"setParameter": 1, "transactionLifetimeLimitSeconds": 10}`)
		}
		useFeaturesOf7(t, c)
		retentionWithAnyClient(t, c)
	})
}

// requestsPerCall reads, commits to and projects existing keys. Each call must reach one shard,
// write only its key's documents, and send the same requests, which are returned.
func requestsPerCall(t *testing.T, c *mongotest.Cluster, shards int) (requests []string) {
	h, used := newDB(t, c), map[int]bool{}
	assert.Must(t, h.logs.Register(t.Context(), "v"))
	for n := range 10 {
		key := fmt.Sprint(n)
		log := h.add(t, key, 1)
		var sent []string
		h.onCommand(func(e *event.CommandStartedEvent) {
			if e.DatabaseName == "config" { // The placement.
				return
			}
			sent = append(sent, e.CommandName)
			if text := e.Command.String(); e.CommandName != "find" && strings.Count(text, `"_id": `) != strings.Count(text, `"_id": "test/`+key+`/`) {
				t.Errorf("key %s wrote another document: %s", key, text)
			}
		})
		reached := profile(t, h, c, shards, func() { h.call(t, key, log.Len, 3) })
		h.onCommand(nil)
		if len(reached) != 1 || n > 0 && !slices.Equal(sent, requests) {
			t.Errorf("key %s reached shards %v with %v, want one shard and %v", key, slices.Collect(maps.Keys(reached)), sent, requests)
		}
		for shard := range reached {
			used[shard] = true
		}
		requests = sent
	}
	if len(used) != shards {
		t.Errorf("the keys are on %d of %d shards", len(used), shards)
	}
	return requests
}

// call makes the requests of a pipeline that appends n entries to a log of this length.
func (h *handle) call(t testing.TB, key string, length, n int64) {
	t.Helper()
	var ids []string
	for _, entry := range entries(length, length+n) {
		ids = append(ids, entry.ID)
	}
	log, err := h.logs.ReadLog(t.Context(), key, ids)
	assert.Must(t, err)
	log, err = h.extend(t.Context(), key, log, n)
	assert.Must(t, err)
	_, err = h.logs.MoveMark(t.Context(), key, log.Marks[0], backends.Move{Shown: log.Len})
	assert.Must(t, err)
}

// profile returns, for each shard that do reaches, how many index keys and documents it examined.
func profile(t *testing.T, h *handle, c *mongotest.Cluster, shards int, do func()) map[int]int {
	t.Helper()
	for shard := range shards {
		command(t, c.Members(shard)[0].Client().Database(h.database.Name()), `{"profile": 2}`)
	}
	do()
	examined := map[int]int{}
	for shard := range shards {
		database := c.Members(shard)[0].Client().Database(h.database.Name())
		command(t, database, `{"profile": 0}`)
		cursor, err := database.Collection("system.profile").Find(t.Context(), bson.M{"ns": database.Name() + ".goferry", "appName": database.Name()})
		assert.Must(t, err)
		var operations []struct {
			Keys int `bson:"keysExamined"`
			Docs int `bson:"docsExamined"`
		}
		assert.Must(t, cursor.All(t.Context(), &operations))
		for _, op := range operations {
			examined[shard] += op.Keys + op.Docs
		}
		assert.Must(t, database.Collection("system.profile").Drop(t.Context()))
	}
	return examined
}

// readsReplicate checks the server behaviour that rules out a deposed primary: a scan adds a no-op to
// the oplog of every shard, and reads at that time or later.
func readsReplicate(t *testing.T, c *mongotest.Cluster, shards int) {
	h := newDB(t, c)
	var began, at bson.Timestamp
	began.T, began.I = command(t, h.admin(), `{"ping": 1}`).Lookup("$clusterTime", "clusterTime").Timestamp()
	h.onCommand(func(e *event.CommandStartedEvent) {
		at.T, at.I, _ = e.Command.Lookup("readConcern", "atClusterTime").TimestampOK()
	})
	_, _, err := h.logs.ListLogs(t.Context(), "")
	assert.Must(t, err)
	for shard := range shards {
		noop := bson.M{"ts": bson.M{"$gt": began, "$lte": at}, "o.msg": bson.M{"$regex": "^read-only transaction.*majority"}}
		if err := c.Members(shard)[0].Client().Database("local").Collection("oplog.rs").FindOne(t.Context(), noop).Err(); err != nil {
			t.Errorf("shard %d has no no-op between %v and %v: %v", shard, began, at, err)
		}
	}
}

// It is not parallel, so that no other test writes to the oplog.
func TestReadsReplicate(t *testing.T) { readsReplicate(t, replicaSet, 1) }

// Law BoundedWork: the server's work for a call does not depend on the length of the log.
func TestCallsCostTheirBatch(t *testing.T) {
	t.Parallel()
	h := newDB(t, replicaSet)
	assert.Must(t, h.logs.Register(t.Context(), "v"))
	h.add(t, "k", 5000)
	examined := profile(t, h, replicaSet, 1, func() {
		h.call(t, "k", 5000, 10)
		_, err := h.logs.Entries(t.Context(), "k", 2000, 2010)
		assert.Must(t, err)
		h.wantLag(t, "v", 0, 0)
	})
	if examined[0] == 0 || examined[0] > 80 {
		t.Errorf("examined %d index keys and documents for 10 of 5,000 entries, want at most 80", examined[0])
	}
	examined = profile(t, h, replicaSet, 1, func() {
		_, _, err := h.logs.(durable.SummaryLister).ListSummaries(t.Context(), "")
		assert.Must(t, err)
	})
	if examined[0] == 0 || examined[0] > 20 {
		t.Errorf("examined %d index keys and documents for a summary, want at most 20", examined[0])
	}
}
