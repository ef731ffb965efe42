package expiry

import (
	"context"
	"math"
	"slices"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/pipeline/enginecall"
	"github.com/goferry/goferry/internal/stable/rowstore"
)

const (
	// firstPage is small, because most keys have few old rows, or none.
	firstPage = 50
	laterPage = rowstore.MaxRemovedRows
)

// pagedRun is a run on a database that sorts rows.
type pagedRun struct {
	*run

	pager   rowstore.Pager
	indexed bool
}

func (r *run) byPages(ctx context.Context, pager rowstore.Pager) error {
	indexed, err := pager.RowsIndexed(ctx)
	if err != nil {
		return enginecall.Error(ctx, op, nil, err)
	}

	r.remover = pager
	return r.eachKey(ctx, pagedRun{r, pager, indexed}.expire)
}

func (r pagedRun) expire(ctx context.Context, key string) error {
	rows, err := r.read(ctx, key, rowstore.Range{From: 1, To: math.MaxInt64, Limit: firstPage})
	if err != nil {
		return err
	}
	if allOld, err := r.take(ctx, rows...); !allOld || len(rows) < firstPage {
		return err
	}

	from := rows[firstPage-1].Seq + 1
	if r.indexed {
		return r.followIndex(ctx, key, from)
	}
	return r.followList(ctx, key, from)
}

// followIndex reads page after page. It ends at the row that is now the newest, so that it cannot chase the writers for ever.
func (r pagedRun) followIndex(ctx context.Context, key string, from int64) error {
	newest, err := r.read(ctx, key, rowstore.Range{From: from, To: math.MaxInt64, NewestFirst: true, Limit: 1, OmitBodies: true})
	if err != nil || len(newest) == 0 {
		return err
	}

	for {
		rows, err := r.read(ctx, key, rowstore.Range{From: from, To: newest[0].Seq, Limit: laterPage})
		if err != nil {
			return err
		}
		if allOld, err := r.take(ctx, rows...); !allOld || len(rows) < laterPage {
			return err
		}
		from = rows[laterPage-1].Seq + 1
	}
}

// followList lists the IDs once, and then looks up their bodies. Without an index, each page would read all rows of the key.
func (r pagedRun) followList(ctx context.Context, key string, from int64) error {
	listed, err := r.read(ctx, key, rowstore.Range{From: from, To: math.MaxInt64, OmitBodies: true})
	if err != nil {
		return err
	}

	for part := range slices.Chunk(listed, laterPage) {
		bodies, err := r.currentBodies(ctx, key, part)
		if err != nil {
			return err
		}

		for _, row := range part {
			var exists bool
			if row.Body, exists = bodies[row.ID]; !exists {
				continue
			}
			if old, err := r.take(ctx, row); !old {
				return err
			}
		}
	}
	return nil
}

func (r pagedRun) read(ctx context.Context, key string, wanted rowstore.Range) ([]rowstore.Row, error) {
	rows, err := r.pager.PageRows(ctx, key, wanted)
	return rows, enginecall.Error(ctx, op, key, err)
}

// currentBodies returns what is now stored under the IDs of rows, and perhaps under others, by ID.
func (r *run) currentBodies(ctx context.Context, key string, rows []rowstore.Row) (map[string][]byte, error) {
	var stored []durable.StoredRow
	var err error
	if finder, ok := durable.As[durable.RowFinder](r.engine); ok {
		stored, err = finder.FindRows(ctx, key, idsOf(rows))
	} else {
		stored, err = r.engine.Rows(ctx, key)
	}

	bodies := make(map[string][]byte, len(stored))
	for _, row := range stored {
		bodies[row.ID] = row.Body
	}
	return bodies, enginecall.Error(ctx, op, key, err)
}

func idsOf(rows []rowstore.Row) []string {
	ids := make([]string, len(rows))
	for i, row := range rows {
		ids[i] = row.ID
	}
	return ids
}
