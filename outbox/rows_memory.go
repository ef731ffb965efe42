package outbox

import (
	"context"
	"reflect"
	"slices"
	"sync"

	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/outbox/internal/paging"
)

// memoryTable is the [writtenTable] of [InMemory].
type memoryTable[Row any] struct {
	rows *memory.RowStore[string, storedBody[Row], string, Entry[Row]]

	// removing is held from the comparison of rows until their removal. Nothing else can remove or replace them.
	removing sync.Mutex
}

func (t *memoryTable[Row]) page(ctx context.Context, query paging.Query) ([]Entry[Row], string, error) {
	readAll := func() ([]Entry[Row], error) { return t.rows.Rows(ctx, query.Key) }
	return paging.OfAll(query, readAll, Entry[Row].id)
}

func (t *memoryTable[Row]) expire(ctx context.Context, old func(string, Entry[Row]) bool) (removed int, err error) {
	for key, err := range t.rows.Keys(ctx) {
		if err != nil {
			return removed, err
		}
		entries, err := t.rows.Rows(ctx, key)
		if err != nil {
			return removed, err
		}

		if young := slices.IndexFunc(entries, func(entry Entry[Row]) bool { return !old(key, entry) }); young >= 0 {
			entries = entries[:young]
		}

		n, err := t.removeUnchanged(ctx, key, entries)
		if err != nil {
			return removed, err
		}
		removed += n
	}
	return removed, nil
}

func (t *memoryTable[Row]) removeUnchanged(ctx context.Context, key string, entries []Entry[Row]) (int, error) {
	t.removing.Lock()
	defer t.removing.Unlock()

	var ids []string
	for _, entry := range entries {
		found, err := t.rows.Find(ctx, key, []string{entry.ID})
		if err != nil {
			return 0, err
		}
		if current, exists := found[entry.ID]; exists && reflect.DeepEqual(current, entry) {
			ids = append(ids, entry.ID)
		}
	}
	if len(ids) == 0 {
		return 0, nil
	}

	for {
		record, err := t.rows.Read(ctx, key)
		if err != nil {
			return 0, err
		}
		if err := t.rows.RemoveRows(ctx, key, record, ids); !failure.IsConflict(err) {
			return len(ids), err
		}
	}
}

func (*memoryTable[Row]) createIndex(context.Context) error { return nil }
