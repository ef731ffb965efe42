package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/sim"
)

const cartTables = `
	CREATE UNLOGGED TABLE carts (key text PRIMARY KEY, version int NOT NULL, dirty bool NOT NULL, body jsonb NOT NULL, shown text[]);
	CREATE UNLOGGED TABLE cart_lines (key text, item text, quantity int NOT NULL CHECK (quantity > 0), PRIMARY KEY (key, item))`

// cartEdit sets the quantity of an item. 0 removes the item.
type cartEdit struct {
	ID, Item string
	Quantity int
}

// cart is a record in plain SQL. Its view has one line per item, so a projection also replaces and deletes.
type cart struct {
	Version    int  `json:"-"`
	Dirty      bool `json:"-"`
	IDs        []string
	Quantities map[string]int
}

func editCart(c cart, edit cartEdit) (next cart, accepted, changed bool) {
	if slices.Contains(c.IDs, edit.ID) {
		return c, true, false
	}
	if edit.Quantity == 0 && c.Quantities[edit.Item] == 0 {
		return c, false, false
	}

	quantities := map[string]int{}
	maps.Copy(quantities, c.Quantities)
	quantities[edit.Item] = edit.Quantity
	if edit.Quantity == 0 {
		delete(quantities, edit.Item)
	}
	return cart{Version: c.Version, Dirty: true, IDs: append(slices.Clip(c.IDs), edit.ID), Quantities: quantities}, true, true
}

func readCart(pool *pgxpool.Pool, ctx context.Context, key string) (cart, error) {
	var c cart
	err := pool.QueryRow(ctx, "SELECT body, version, dirty FROM carts WHERE key = $1", key).Scan(&c, &c.Version, &c.Dirty)
	if errors.Is(err, pgx.ErrNoRows) {
		return cart{}, nil
	}
	return c, err
}

func writeCart(pool *pgxpool.Pool, ctx context.Context, key string, read, next cart) (cart, error) {
	next.Version = read.Version + 1
	tag, err := pool.Exec(ctx, `INSERT INTO carts VALUES ($1, $2, $3, $4)
		ON CONFLICT (key) DO UPDATE SET version = $2, dirty = $3, body = $4 WHERE carts.version = $2 - 1`, key, next.Version, next.Dirty, next)
	if err == nil && tag.RowsAffected() == 0 {
		err = &backends.Error{Op: "commit", Class: backends.ErrConflict}
	}
	return next, err
}

func projectCart(pool *pgxpool.Pool, ctx context.Context, key string, c cart) error {
	return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		tag, err := tx.Exec(ctx, "UPDATE carts SET version = $2 + 1, dirty = false, shown = $3 WHERE key = $1 AND version = $2", key, c.Version, c.IDs)
		if err != nil {
			return err
		}
		if tag.RowsAffected() == 0 {
			return &backends.Error{Op: "project", Class: backends.ErrConflict}
		}

		if _, err := tx.Exec(ctx, "DELETE FROM cart_lines WHERE key = $1", key); err != nil {
			return err
		}
		_, err = tx.Exec(ctx, "INSERT INTO cart_lines SELECT $1, key, value::int FROM jsonb_each_text($2)", key, c.Quantities)
		return err
	})
}

func pendingCarts(pool *pgxpool.Pool, ctx context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		var keys []string
		if err := pool.QueryRow(ctx, "SELECT array_agg(key) FROM carts WHERE dirty").Scan(&keys); err != nil {
			yield("", err)
			return
		}
		for _, key := range keys {
			if !yield(key, nil) {
				return
			}
		}
	}
}

// The kit checks the contents of a view in real time, on one store for all histories.
func TestKitChecksContentsInSQL(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the whole kit")
	}

	schema := pgx.Identifier{newSchema(t).Schema}.Sanitize()
	pool := newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) { c.ConnConfig.RuntimeParams["search_path"] = schema })
	assert.Must(t, assert.Err(pool.Exec(t.Context(), cartTables)))

	commit := fold.New[*backends.Error](func(edit cartEdit) string { return edit.ID }, readCart, editCart, writeCart, schedule.Recurs(20))
	kit := sim.ForProjected(projected.WholeRecord(commit, func(c cart) bool { return c.Dirty }, projectCart))
	kit.Open = func(*testing.T) *pgxpool.Pool { return pool }
	kit.Failure = func() *backends.Error { return &backends.Error{Op: "test", Class: backends.ErrRefused} }
	kit.Key = func(n int) string { return fmt.Sprint("cart", n) }
	kit.Input = func(_ string, n int) cartEdit { return cartEdit{ID: fmt.Sprint(n), Item: "tea", Quantity: n + 1} }
	kit.Log = func(c cart) []string { return c.IDs }
	kit.View = func(pool *pgxpool.Pool, ctx context.Context, key string) (ids []string, err error) {
		err = pool.QueryRow(ctx, "SELECT (SELECT shown FROM carts WHERE key = $1)", key).Scan(&ids)
		return ids, err
	}
	kit.PendingKeys = pendingCarts

	kit.InputFor = func(string, cart) *rapid.Generator[cartEdit] {
		return rapid.Custom(func(t *rapid.T) cartEdit {
			return cartEdit{
				ID:       rapid.StringMatching("[a-z]{1,4}").Draw(t, "id"),
				Item:     rapid.SampledFrom([]string{"tea", "jam"}).Draw(t, "item"),
				Quantity: rapid.IntRange(0, 3).Draw(t, "quantity"),
			}
		})
	}
	kit.Invariant = func(pool *pgxpool.Pool, ctx context.Context, key string, c cart) error {
		var lines map[string]int
		err := pool.QueryRow(ctx, "SELECT jsonb_object_agg(item, quantity) FROM cart_lines WHERE key = $1", key).Scan(&lines)
		if err == nil && !maps.Equal(lines, c.Quantities) {
			return fmt.Errorf("the lines are %v, want %v", lines, c.Quantities)
		}
		return err
	}

	kit.Histories = 20
	kit.Test(t)
}
