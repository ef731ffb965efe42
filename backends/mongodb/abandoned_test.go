package mongodb_test

import (
	"context"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/event"

	"github.com/goferry/goferry/backends/mongodb/mongotest"
	"github.com/goferry/goferry/internal/assert"
)

// Law AbandonedTransactions: with a long transactionLifetimeLimitSeconds, a transaction of any age can hold its key.
func TestOldTransactionsAreFound(t *testing.T) {
	t.Parallel()
	search := watchSearch(t, replicaSet)

	assert.Equal(t, search.finds(t, time.Second), false)
	assert.Equal(t, search.finds(t, time.Minute), true)
	assert.Equal(t, search.finds(t, time.Hour), true)
}

// A mongos keeps listing the transactions that the shards have ended.
func oldTransactionsAreIgnored(t *testing.T, c *mongotest.Cluster) {
	search := watchSearch(t, c)

	assert.Equal(t, search.finds(t, time.Minute), true)
	assert.Equal(t, search.finds(t, time.Hour), false)
}

// watchedSearch is a search for abandoned transactions that a DB has sent. A server's clock cannot be advanced, so the
// search is repeated on a report about a real transaction, in which only the idle time is changed.
type watchedSearch struct {
	*handle
	stages []bson.Raw // Those after $currentOp.
	report bson.Raw   // What $currentOp has said about the transaction.
}

// watchSearch stops one process just before its commit, until a second has met its lock and begun to search.
func watchSearch(t *testing.T, c *mongotest.Cluster) watchedSearch {
	frozen := newDB(t, c)
	other := frozen.another(t, c)
	log := frozen.add(t, "k", 1)

	pipelines := make(chan []bson.Raw, 1)
	other.onCommand(func(e *event.CommandStartedEvent) {
		if e.CommandName != "aggregate" || e.DatabaseName != "admin" {
			return
		}
		var stages []bson.Raw
		assert.NoError(t, e.Command.Lookup("pipeline").Unmarshal(&stages))
		select {
		case pipelines <- stages:
		default:
		}
	})

	search := watchedSearch{handle: frozen}
	frozen.before(1, "commitTransaction", func() {
		search.report = idleTransactionOf(t, frozen)

		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			other.extend(ctx, "k", log, 1)
		}()

		select {
		case stages := <-pipelines:
			search.stages = stages[1:]
		case <-ended:
		}
		cancel()
		<-ended
	})
	frozen.extend(t.Context(), "k", log, 1)

	if search.report == nil || search.stages == nil {
		t.Fatalf("got the report %v and the search %v, want both", search.report, search.stages)
	}
	return search
}

// idleTransactionOf returns what $currentOp reports about the open transaction of h, or nil.
func idleTransactionOf(t *testing.T, h *handle) bson.Raw {
	cursor, err := h.admin().Aggregate(t.Context(), []bson.M{
		{"$currentOp": bson.M{"localOps": true}},
		{"$match": bson.M{"type": "idleSession", "appName": h.database.Name(), "transaction.commitStartWallClockTime": nil}},
	})

	var reports []bson.Raw
	if err == nil {
		err = cursor.All(t.Context(), &reports)
	}
	if err != nil || len(reports) != 1 {
		t.Errorf("got %v, %v, want one idle transaction", reports, err)
		return nil
	}
	return reports[0]
}

// finds reports whether the search would find the transaction after it has been idle for so long.
func (s watchedSearch) finds(t *testing.T, idle time.Duration) bool {
	t.Helper()
	pipeline := bson.A{
		bson.M{"$documents": bson.M{"$literal": bson.A{s.report}}},
		bson.M{"$set": bson.M{"transaction.timeInactiveMicros": idle.Microseconds()}},
	}
	for _, stage := range s.stages {
		pipeline = append(pipeline, stage)
	}

	cursor, err := s.database.Aggregate(t.Context(), pipeline)
	assert.Must(t, err)

	var sessions []bson.Raw
	assert.Must(t, cursor.All(t.Context(), &sessions))
	return len(sessions) > 0
}
