package postgres_test

import (
	"crypto/rand"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/suites/ordertest"
	"github.com/goferry/goferry/internal/suites/outboxtest"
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
