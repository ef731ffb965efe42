package recipes

import (
	"database/sql"
	"errors"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
)

const errNoAmount = goferry.Rejection("a payment needs an amount")

func defineOrders(views ...goferry.View[Paid]) goferry.Definition[order, Paid, Paid] {
	decide := func(_ order, paid Paid) ([]Paid, error) {
		if paid.Cents == 0 {
			return nil, errNoAmount
		}

		return []Paid{paid}, nil
	}

	orders := goferry.Define("orders", decide, func(o order, paid Paid) order { return order{o.Cents + paid.Cents} })
	orders.Views = views
	orders.Retention = goferry.Retention{Entries: time.Minute, IDs: 2 * time.Minute}
	orders.Finished = func(o order) bool { return o.Cents > 0 }

	return orders
}

// revenueRows returns the amounts in the table, in ascending order.
func revenueRows(t *testing.T, tables *sql.DB) string {
	t.Helper()
	return query(t, tables, "SELECT string_agg(CAST(cents AS text), ' ' ORDER BY cents) FROM revenue")
}

// Law AViewOutlastsItsKeys.
func TestRevenueOutlastsItsOrders(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
		ctx := t.Context()
		tables := openTables(t, tempFile(t), appliedTable, lifeTable, revenueTable)
		orders := open(t, db, defineOrders(revenueView(tables, "revenue")))

		wantAfterRemoval := func(rows string) {
			t.Helper()
			time.Sleep(10 * time.Minute)

			_, next, err := orders.State(ctx, "a")
			assert.Must(t, err)
			assert.Equal(t, next, 0)
			assert.Equal(t, revenueRows(t, tables), rows)
		}

		first, err := orders.Submit(ctx, "a", "1", Paid{1000})
		assert.Must(t, err)
		assert.Must(t, assert.Err(orders.Submit(ctx, "b", "1", Paid{7})))
		wantAfterRemoval("7 1000")

		assert.ErrorIs(t, assert.Err(orders.Submit(ctx, "a", "late", Paid{})), errNoAmount)
		wantAfterRemoval("7 1000")

		// The key is used again, and a slow process repeats an entry of its first life in between.
		assert.Must(t, errors.Join(assert.Err(orders.Submit(ctx, "a", "1", Paid{200})), settle(t, orders)))
		assert.Must(t, saveOrderOnce(ctx, tables, "revenue", first.Entry, order{1000}))
		assert.Must(t, assert.Err(orders.Submit(ctx, "a", "2", Paid{300})))
		wantAfterRemoval("7 500 1000")

		assert.Must(t, orders.Delete(ctx, "a"))
		wantAfterRemoval("7")
	})
}

func TestRevenueAfterATrim(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) { testRevenueAfterATrim(t, db, openTables(t, tempFile(t))) })
}

// This runs every statement of the view.
func testRevenueAfterATrim(t *testing.T, db goferry.DB, tables *sql.DB) {
	ctx := t.Context()
	exec(t, tables, "DROP TABLE IF EXISTS applied", appliedTable, lifeTable, revenueTable)

	orders := open(t, db, defineOrders())
	assert.Must(t, assert.Err(orders.Submit(ctx, "a", "1", Paid{1})))
	assert.Must(t, assert.Err(orders.Submit(ctx, "a", "2", Paid{2})))
	assert.Must(t, errors.Join(assert.Err(orders.Trim(ctx, "a", goferry.End)), orders.Close(ctx)))

	orders = open(t, db, defineOrders(revenueView(tables, "revenue")))
	assert.Must(t, errors.Join(assert.Err(orders.Submit(ctx, "b", "1", Paid{5})), settle(t, orders)))
	assert.Equal(t, revenueRows(t, tables), "3 5")

	assert.Must(t, errors.Join(assert.Err(orders.Submit(ctx, "b", "refund", Paid{-5})), settle(t, orders)))
	assert.Equal(t, revenueRows(t, tables), "3")

	assert.Must(t, errors.Join(orders.Delete(ctx, "a"), settle(t, orders)))
	assert.Equal(t, revenueRows(t, tables), "")
}
