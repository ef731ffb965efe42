package mongodb_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/mongodb/mongotest"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/bundled"
	"github.com/goferry/goferry/internal/suites/servicetest"
)

// requests returns the number of commands that h has sent.
func (h *handle) requests() (all int) {
	h.mu.Lock()
	defer h.mu.Unlock()

	for _, n := range h.counts {
		all += n
	}
	return all
}

func (h *handle) expirer() durable.Expirer { return h.logs.(durable.Expirer) }

// Law BoundedCostOfRemoval.
func TestRemovalsShareRequests(t *testing.T) {
	servicetest.RemovalCost(t, 5, func(t *testing.T) (goferry.DB, func() int) {
		h := newDB(t, replicaSet)
		return h, h.requests
	})
}

// Law SharedCleanups.
func TestConcurrentCleanups(t *testing.T) {
	t.Parallel()
	concurrentCleanups(t, newDB(t, replicaSet))
}

// concurrentCleanups also checks that the deleted logs leave no document.
func concurrentCleanups(t *testing.T, h *handle) {
	remaining := storetest.ExpiresTogether(t, h.expirer())

	var partitions []string
	ofLogs := bson.M{"_id": bson.M{"$regex": "/log/"}}
	assert.Must(t, h.database.Collection("goferry").Distinct(t.Context(), "k", ofLogs).Decode(&partitions))
	assert.Equal(t, len(partitions), remaining)
}

// Law SharedCleanups: in one transaction, both deletions would see the log, and both would succeed.
func TestTwoDeletionsOfALogInOneBatch(t *testing.T) {
	t.Parallel()
	h := newDB(t, replicaSet)
	h.PairCleanups()
	fence := h.add(t, "k", 2).Fence

	ctx := within(t, time.Minute)
	var first, second error
	var both sync.WaitGroup
	both.Go(func() { first = h.logs.DeleteLog(ctx, "k", fence) })
	both.Go(func() { second = h.logs.DeleteLog(ctx, "k", fence) })
	both.Wait()

	if first != nil {
		first, second = second, first
	}
	assert.Must(t, first)
	assert.ErrorIs(t, second, backends.ErrConflict)
	assert.Equal(t, h.documents(t), 1)
}

func TestAShortLogIsDeletedInOneTransaction(t *testing.T) {
	t.Parallel()
	h := newDB(t, replicaSet)
	for length, want := range map[int64]int{bundled.ShortLog: 1, bundled.ShortLog + 1: 2} {
		fence := h.add(t, "k", length).Fence
		before := h.count("commitTransaction")

		assert.Must(t, h.logs.DeleteLog(t.Context(), "k", fence))
		assert.Equal(t, h.count("commitTransaction")-before, want)
		assert.Equal(t, h.documents(t), 1)
	}
}

// If each deletion purged the tombstones of all others, their transactions would abort each other.
func TestLongDeletionsShareTheirPurge(t *testing.T) {
	const keys = 20
	h := newDB(t, replicaSet)
	var fences []backends.Fence
	for key := range keys {
		fences = append(fences, h.add(t, fmt.Sprint(key), bundled.ShortLog+1).Fence)
	}

	before := h.requests()
	var all sync.WaitGroup
	for key, fence := range fences {
		all.Go(func() { assert.NoError(t, h.logs.DeleteLog(t.Context(), fmt.Sprint(key), fence)) })
	}
	all.Wait()

	if perKey := (h.requests() - before) / keys; perKey > 12 {
		t.Errorf("got %d requests per key, want at most 12", perKey)
	}
	assert.Equal(t, h.documents(t), 1)
}

// Their entries do not fit into one shared read or transaction.
func TestShortLogsWithLargeEntriesExpire(t *testing.T) {
	t.Parallel()
	h := newDB(t, replicaSet)
	e := h.expirer()

	sizes := map[string]int{"a": 2 << 20, "b": 2 << 20, "c": 5 << 20, "small": 1}
	for key, size := range sizes {
		added := entries(0, 2)
		for i := range added {
			added[i].Body = []byte(strings.Repeat("x", size))
		}
		_, _, err := e.CommitLog(t.Context(), key, 0, []byte("0"), added)
		assert.Must(t, err)
	}

	var all sync.WaitGroup
	for key := range sizes {
		all.Go(func() {
			lacking, expireErr := e.ExpireLog(t.Context(), key, []durable.StoredEntry{{ID: "e0", Body: []byte("stamp")}})
			page, err := e.Identities(t.Context(), key, 0, 2)
			assert.NoError(t, errors.Join(expireErr, err))
			assert.Equal(t, lacking+fmt.Sprint(page), "[{0 e0 [115 116 97 109 112] true} {1 e1 [] false}]")
		})
	}
	all.Wait()
}

// Law SafeTrimming: a view that has yet to get its checkpoint holds up a shared trim.
func TestASharedExpirySeesANewView(t *testing.T) {
	t.Parallel()
	h := newDB(t, replicaSet)
	h.add(t, "k", 3)
	assert.Must(t, h.logs.(durable.KeyRegistrar).RegisterKey(t.Context(), "other", "late"))

	lacking, err := h.expirer().ExpireLog(t.Context(), "k", []durable.StoredEntry{{ID: "e0"}})
	assert.Must(t, err)
	assert.Equal(t, lacking, "late")
	assert.Equal(t, h.read(t, "k").First, 0)
}

// A commit of another process comes between the read and the write of a shared deletion.
func TestCommitDuringAShortDeletion(t *testing.T) {
	t.Parallel()
	a, b := twoProcesses(t)
	log := a.add(t, "k", 2)
	a.before(1, "delete", func() { b.add(t, "k", 1) })

	assert.ErrorIs(t, a.logs.DeleteLog(t.Context(), "k", log.Fence), backends.ErrConflict)
	page, err := a.logs.Entries(t.Context(), "k", 0, 3)
	assert.Must(t, err)
	assert.Equal(t, len(page), 3)
}

// Law SharedCleanups.
func TestRemovalThroughAnOutage(t *testing.T) {
	t.Parallel()
	c := startCluster(t, mongotest.Config{})
	h := newDB(t, c)
	servicetest.RemovalThroughOutage(t, h, h.another(t, c), func() { assert.Must(t, c.Members(0)[0].Restart(t.Context())) })
}
