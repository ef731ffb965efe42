package postgres_test

import (
	"testing"

	"github.com/goferry/goferry/backends/internal/storetest"
)

// Writes that share a statement do the same as writes that come one by one (law Isolation).
func TestBatches(t *testing.T) {
	t.Parallel()
	together := newDB(t, nil)
	storetest.Batches(t, newDB(t, nil).Engine("test"), together.Engine("test"), together.Gather)
}

func TestPages(t *testing.T) {
	t.Parallel()
	db := newDB(t, nil)
	storetest.Pages(t, db.Engine("test"), func() (rows int) {
		err := db.Pool().QueryRow(t.Context(), db.In(`SELECT (SELECT count(*) FROM SCHEMA.log) + (SELECT count(*) FROM SCHEMA.entry) +
			(SELECT count(*) FROM SCHEMA.mark) + (SELECT count(*) FROM SCHEMA.left_out) + (SELECT count(*) FROM SCHEMA.log_view)`)).Scan(&rows)
		if err != nil {
			t.Fatal(err)
		}
		return rows
	})
}

func TestCosts(t *testing.T) {
	t.Parallel()
	db := newDB(t, nil)
	storetest.Costs(t, db.Engine("test"), func() storetest.Cost { return storetest.Cost(db.Stats()) }, map[string]storetest.Cost{
		"delete":              {Transactions: 1},
		"register a new view": {Transactions: 3}, "register it again": {Transactions: 1},
		"trim": {Transactions: 1}, "delete a log": {Transactions: 1},
	})
}
