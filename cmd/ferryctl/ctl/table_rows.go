package ctl

import (
	"context"
	"math"
	"slices"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/store/rowstore"
)

// readLatestRows returns the last limit rows of key, or all if limit is 0. It fetches no others if the store has pages.
func readLatestRows(ctx context.Context, engine durable.Engine, key string, limit int) (rowsJSON, error) {
	pager, ok := durable.As[rowstore.Pager](engine)
	if !ok {
		rows, err := engine.Rows(ctx, key)
		return latestRows(rows, limit), err
	}

	page, err := pager.PageRows(ctx, key, rowstore.Range{From: 1, To: math.MaxInt64, NewestFirst: true, Limit: limit})
	if err != nil {
		return rowsJSON{}, err
	}

	var rows []durable.StoredRow
	for _, row := range slices.Backward(page) {
		rows = append(rows, durable.StoredRow{ID: row.ID, Body: row.Body})
	}
	if limit == 0 || len(rows) < limit {
		return rowsOf(rows, 0), nil
	}

	count, err := pager.CountRows(ctx, key)
	return rowsOf(rows, beyondLimit(count, limit)), err
}

// countRows returns the number of rows of key. It fetches none if the store has pages.
func countRows(ctx context.Context, engine durable.Engine, key string) (int, error) {
	if pager, ok := durable.As[rowstore.Pager](engine); ok {
		return pager.CountRows(ctx, key)
	}

	rows, err := engine.Rows(ctx, key)
	return len(rows), err
}
