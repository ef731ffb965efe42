package outbox

import (
	"context"
	"reflect"
	"slices"
	"sync"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/outbox/internal/expiry"
	"github.com/goferry/goferry/outbox/internal/paging"
)

// memoryTable is the [writtenTable] of [InMemory].
type memoryTable struct {
	rows *memory.RowStore[string, storedBody, string, boxedEntry]

	// removing is held from the comparison of rows until their removal. Nothing else can remove or replace them.
	removing sync.Mutex
}

// newMemoryRows returns the parts of [InMemory]. Inlined, it would instantiate the store in the user's package.
//
//go:noinline
func newMemoryRows() (rowStore, writtenTable) {
	rows := memory.NewRows[string](storedBody.rows, boxedEntry.id)
	return rows, &memoryTable{rows: rows}
}

func (t *memoryTable) page(ctx context.Context, query paging.Query) ([]boxedEntry, string, error) {
	readAll := func() ([]boxedEntry, error) { return t.rows.Rows(ctx, query.Key) }
	return paging.OfAll(query, readAll, boxedEntry.id)
}

func (t *memoryTable) expire(ctx context.Context, old func(string, boxedEntry) bool) (removed int, err error) {
	for key, err := range t.rows.Keys(ctx) {
		if err != nil {
			return removed, err
		}
		entries, err := t.rows.Rows(ctx, key)
		if err != nil {
			return removed, err
		}

		if young := slices.IndexFunc(entries, func(entry boxedEntry) bool { return !old(key, entry) }); young >= 0 {
			entries = entries[:young]
		}

		n, err := t.removeUnchanged(ctx, key, entries)
		if err != nil {
			return removed, err
		}
		removed += n

		if err := t.dropCopy(ctx, key); err != nil {
			return removed, err
		}
	}
	return removed, nil
}

// dropCopy rewrites the record of key if it is settled, and still has a copy of a removed row.
func (t *memoryTable) dropCopy(ctx context.Context, key string) error {
	record, err := t.rows.Read(ctx, key)
	if err != nil || record.Behind {
		return err
	}

	id, copied := expiry.FirstCopied(record.Body.encoded)
	if !copied {
		return nil
	}
	found, err := t.rows.Find(ctx, key, []string{id})
	if err != nil || len(found) > 0 {
		return err
	}

	body, ok := expiry.WithoutCopy(record.Body.encoded)
	if !ok {
		return nil
	}

	_, err = t.rows.Commit(ctx, key, record, backends.Record[storedBody]{Body: storedBody{encoded: body}})
	if failure.IsConflict(err) { // Another write has replaced the copy.
		return nil
	}
	return err
}

func (t *memoryTable) removeUnchanged(ctx context.Context, key string, entries []boxedEntry) (int, error) {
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

func (*memoryTable) createIndex(context.Context) error { return nil }
