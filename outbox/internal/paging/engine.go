package paging

import (
	"context"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/store/enginecall"
	"github.com/goferry/goferry/internal/store/rowstore"
)

// OfEngine returns a page of the rows of engine, and the cursor of the next page, or "" if there is none.
func OfEngine(ctx context.Context, engine durable.Engine, q Query) (page []durable.StoredRow, next string, err error) {
	if err := backends.Ended(ctx, "rows", q.Key); err != nil {
		return nil, "", err
	}
	if pager, ok := durable.As[rowstore.Pager](engine); ok {
		return numbered{q, pager}.page(ctx)
	}

	readAll := func() ([]durable.StoredRow, error) {
		rows, err := engine.Rows(ctx, q.Key)
		return rows, enginecall.Error(ctx, "rows", q.Key, err)
	}
	return OfAll(q, readAll, func(row durable.StoredRow) string { return row.ID })
}
