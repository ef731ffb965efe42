package outbox

import (
	"context"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/pipeline/enginecall"
	"github.com/goferry/goferry/internal/stable/rowstore"
	"github.com/goferry/goferry/outbox/internal/expiry"
	"github.com/goferry/goferry/outbox/internal/paging"
)

// engineTable is the [writtenTable] of [OnEngine]. Keys and IDs are stored as they are.
type engineTable[Row any] struct {
	engine durable.Engine
	rows   codec.Codec[Row, []byte]
}

func (t *engineTable[Row]) page(ctx context.Context, query paging.Query) ([]Entry[Row], string, error) {
	page, next, err := paging.OfEngine(ctx, t.engine, query)
	if err != nil {
		return nil, "", err
	}

	entries := make([]Entry[Row], len(page))
	for i, stored := range page {
		row, err := t.rows.Decode(stored.Body)
		if err != nil {
			return nil, "", expiry.Undecodable("rows", query.Key, stored.ID, err)
		}
		entries[i] = Entry[Row]{ID: stored.ID, Row: row}
	}
	return entries, next, nil
}

func (t *engineTable[Row]) expire(ctx context.Context, old func(string, Entry[Row]) bool) (int, error) {
	return expiry.Run(ctx, t.engine, func(stored rowstore.Row) (bool, error) {
		row, err := t.rows.Decode(stored.Body)
		if err != nil {
			return false, err
		}
		return old(stored.Key, Entry[Row]{ID: stored.ID, Row: row}), nil
	})
}

func (t *engineTable[Row]) createIndex(ctx context.Context) error {
	pager, ok := durable.As[rowstore.Pager](t.engine)
	if !ok {
		return nil
	}
	return enginecall.Error(ctx, "create index", nil, pager.IndexRows(ctx))
}
