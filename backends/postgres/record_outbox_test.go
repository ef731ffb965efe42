package postgres_test

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/ordertest"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

func TestRowsAreTheIndex_Outbox(t *testing.T) {
	t.Parallel()
	outboxtest.OnEngines(t, 20, newDB(t, nil).Kind)
}

func TestRefsGiveTheAnswersOfASerialExecution(t *testing.T) {
	t.Parallel()
	db := newDB(t, nil)

	for name, suite := range map[string]outboxtest.Refs{
		"kind":  {Table: newReceipts(db), HasCache: true},
		"table": {Table: receiptsInTable(db, "receipts"), HasCache: true, NeverWaits: true},
	} {
		suite.Rounds, suite.BadID = 5, "a\x00b"
		t.Run(name, suite.Test)
	}
}

func TestOrderAfterALostReply_WithinABatch(t *testing.T) {
	t.Parallel()
	db := newDB(t, nil)

	ordertest.Outboxes(t, db.Kind("outbox"))
	ordertest.Outboxes(t, ensureTable[ordertest.Line](db, "lines", "(key text, id text, text text, at timestamptz, PRIMARY KEY (key, id))"))
	ordertest.Logs(t, db.Kind("log"))
}

// The record and the rows are read together, so a batch takes one read, one commit and one projection.
func TestRoundTripsOfAnOutbox(t *testing.T) {
	t.Parallel()
	config := newSchema(t)
	config.LockTimeout = storetest.Patience

	synctest.Test(t, func(t *testing.T) {
		var sent statements
		pool := newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) { c.ConnConfig.Tracer = &sent })
		store := outbox.OnEngine[outboxtest.Receipt](open(t, pool, config).Kind("test"))
		write := outbox.New(outboxtest.Payment.Ident, outboxtest.Book, outbox.Config{}).Provide(store)
		synctest.Wait()

		var trips []int64
		for _, id := range []string{"a", "b", "a"} {
			sent.trips.Store(0)
			assert.Value(write.Call(t.Context(), "k", []outboxtest.Payment{{ID: id}}))
			trips = append(trips, sent.trips.Load())
		}
		assert.Equal(t, fmt.Sprint(trips), "[3 3 1]")
	})
}

func TestOutboxRejectsIDsThatNoRowCanHave(t *testing.T) {
	t.Parallel()
	db := newDB(t, nil)
	outboxtest.RejectsID(t, db.Kind("nul"), "a\x00b")
	outboxtest.RejectsID(t, db.Kind("long"), strings.Repeat("x", 3000))
	outboxtest.LimitsIDs(t, db.Kind("text"), "a\x01b", "a\x00b")

	// The server could not compress this ID into its index.
	var id string
	for len(id) < 2600 {
		id += rand.Text()
	}
	outboxtest.LimitsIDs(t, db.Kind(strings.Repeat("k", 64)), id[:2599], id[:2600])
}
