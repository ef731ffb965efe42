package s3

import (
	"context"
	"math"
	"slices"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/s3/internal/format"
	"github.com/goferry/goferry/internal/store/rowstore"
)

// Rows implements [durable.Engine].
func (e engine) Rows(ctx context.Context, key string) ([]durable.StoredRow, error) {
	_, rows, err := e.of(key).readPage(ctx, rowstore.Range{From: 1, To: math.MaxInt64})
	return storedRows(rows), err
}

// PageRows implements [rowstore.Pager].
func (e engine) PageRows(ctx context.Context, key string, r rowstore.Range) (page []rowstore.Row, err error) {
	_, rows, err := e.of(key).readPage(ctx, r)
	if err != nil {
		return nil, err
	}

	for _, found := range rows {
		row := rowstore.Row{Key: key, ID: found.ID, Seq: found.Seq}
		if !r.OmitBodies {
			row.Body = slices.Clone(found.Body) // It would keep its whole segment in memory.
		}
		page = append(page, row)
	}
	return page, nil
}

// CountRows implements [rowstore.Pager].
func (e engine) CountRows(ctx context.Context, key string) (int, error) {
	h, err := e.of(key).load(ctx)
	if err != nil {
		return 0, err
	}
	return int(h.Gone.Left(format.Span{1, h.Last})), nil
}

// RowsIndexed implements [rowstore.Pager].
func (engine) RowsIndexed(context.Context) (bool, error) { return true, nil }

// IndexRows implements [rowstore.Pager].
func (engine) IndexRows(context.Context) error { return nil }

// readPage returns the current head, and its rows that are in r.
func (o objects) readPage(ctx context.Context, r rowstore.Range) (*head, []format.Row, error) {
	wanted := format.Span{r.From, r.To}

	return reading(ctx, o, func(h *head) ([]format.Row, error) {
		segments, err := o.segmentsForPage(ctx, &h.Head, r)
		if err != nil {
			return nil, err
		}

		rows, err := o.rowsIn(ctx, &h.Head, segments, func(row format.Row) bool { return wanted.Has(row.Seq) })
		if r.NewestFirst {
			slices.Reverse(rows)
		}
		if r.Limit > 0 {
			rows = rows[:min(r.Limit, len(rows))]
		}
		return rows, err
	})
}

// segmentsForPage returns the segments that have the rows in r, the oldest first. The numbers in the head tell how many
// rows each part has, so all segments of a page can be read at once.
func (o objects) segmentsForPage(ctx context.Context, h *format.Head, r rowstore.Range) ([]format.Part, error) {
	wanted := format.Span{r.From, r.To}

	needed := int64(math.MaxInt64)
	if r.Limit > 0 {
		needed = int64(r.Limit)
	}
	if r.NewestFirst && len(h.Tail) > 0 {
		needed -= h.Gone.Left(wanted.Within(format.Span{h.Tail[0].Seq, h.Last}))
	}

	// enough returns those of parts that have the first rows of the page.
	enough := func(parts []format.Part) (chosen []format.Part) {
		inOrder := slices.All(parts)
		if r.NewestFirst {
			inOrder = slices.Backward(parts)
		}

		lacking := needed
		for _, p := range inOrder {
			rows := h.Gone.Left(p.Rows.Within(wanted))
			if rows > 0 && lacking > 0 {
				chosen = append(chosen, p)
				lacking -= rows
			}
		}

		if r.NewestFirst {
			slices.Reverse(chosen)
		}
		return chosen
	}

	leaves, err := o.leavesOf(ctx, h, enough(h.Parts))
	return enough(slices.DeleteFunc(leaves, isIndex)), err
}
