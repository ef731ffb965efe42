package paging

import (
	"context"
	"math"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/pipeline/enginecall"
	"github.com/goferry/goferry/internal/stable/rowstore"
)

// OfEngine returns a page of the rows of engine, and the cursor of the next page, or "" if there is none.
func OfEngine(ctx context.Context, engine durable.Engine, q Query) (page []durable.StoredRow, next string, err error) {
	if err := backends.Ended(ctx, "rows", q.Key); err != nil {
		return nil, "", err
	}
	if pager, ok := durable.As[rowstore.Pager](engine); ok {
		return bySeq(ctx, pager, q)
	}

	readAll := func() ([]durable.StoredRow, error) {
		rows, err := engine.Rows(ctx, q.Key)
		return rows, enginecall.Error(ctx, "rows", q.Key, err)
	}
	return OfAll(q, readAll, func(row durable.StoredRow) string { return row.ID })
}

// bySeq lets the database select the page. Its cursor has the first Seq that the next page may have.
func bySeq(ctx context.Context, pager rowstore.Pager, q Query) (page []durable.StoredRow, next string, err error) {
	start, err := q.parse(formSeq, 1)
	if err != nil {
		return nil, "", err
	}

	// One more row tells whether there is another page.
	wanted := rowstore.Range{From: 1, To: math.MaxInt64, NewestFirst: q.NewestFirst, Limit: q.Size + 1}
	switch {
	case start == nil:
	case int64(start[0]) < 1:
		return nil, "", q.malformed()
	case q.NewestFirst:
		wanted.To = int64(start[0])
	default:
		wanted.From = int64(start[0])
	}

	rows, err := pager.PageRows(ctx, q.Key, wanted)
	if err != nil {
		return nil, "", enginecall.Error(ctx, "rows", q.Key, err)
	}
	if len(rows) > q.Size {
		next = q.cursor(formSeq, uint64(rows[q.Size].Seq))
		rows = rows[:q.Size]
	}

	for _, row := range rows {
		page = append(page, durable.StoredRow{ID: row.ID, Body: row.Body})
	}
	return page, next, nil
}
