package outbox

import (
	"context"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/store/enginecall"
	"github.com/goferry/goferry/internal/store/rowstore"
	"github.com/goferry/goferry/outbox/internal/expiry"
	"github.com/goferry/goferry/outbox/internal/paging"
)

// engineTable is the [writtenTable] of [OnEngine]. Keys and IDs are stored as they are.
type engineTable struct {
	engine durable.Engine
	rows   codec.Codec[boxedEntry, []byte]
}

// newEngineRows returns the parts of [OnEngine]. Inlined, it would instantiate the store in the user's package.
//
//go:noinline
func newEngineRows(engine durable.Engine, rows codec.Codec[boxedEntry, []byte]) (rowStore, writtenTable) {
	codecs := durable.RowCodecs[string, storedBody, string, boxedEntry]{
		Bodies: codec.Codec[storedBody, []byte]{
			Encode: func(body storedBody) ([]byte, error) { return body.encoded, nil },
			Decode: func(encoded []byte) (storedBody, error) { return storedBody{encoded: encoded}, nil },
		},
		Rows: rows,
	}
	return durable.NewRowsWith(engine, storedBody.rows, boxedEntry.id, codecs), &engineTable{engine, rows}
}

func (t *engineTable) page(ctx context.Context, query paging.Query) ([]boxedEntry, string, error) {
	page, next, err := paging.OfEngine(ctx, t.engine, query)
	if err != nil {
		return nil, "", err
	}

	entries := make([]boxedEntry, len(page))
	for i, stored := range page {
		decoded, err := t.rows.Decode(stored.Body)
		if err != nil {
			return nil, "", expiry.Undecodable("rows", query.Key, stored.ID, err)
		}
		entries[i] = boxedEntry{ID: stored.ID, Row: decoded.Row}
	}
	return entries, next, nil
}

func (t *engineTable) expire(ctx context.Context, old func(string, boxedEntry) bool) (int, error) {
	return expiry.Run(ctx, t.engine, func(stored rowstore.Row) (bool, error) {
		decoded, err := t.rows.Decode(stored.Body)
		if err != nil {
			return false, err
		}
		return old(stored.Key, boxedEntry{ID: stored.ID, Row: decoded.Row}), nil
	})
}

func (t *engineTable) createIndex(ctx context.Context) error {
	pager, ok := durable.As[rowstore.Pager](t.engine)
	if !ok {
		return nil
	}
	return enginecall.Error(ctx, "create index", nil, pager.IndexRows(ctx))
}
