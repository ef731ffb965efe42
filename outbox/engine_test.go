package outbox_test

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/suites/outboxtest"
)

// storingEngine keeps records and rows in memory, as bytes. It has only the methods that the tests of a Store need.
type storingEngine struct {
	durable.Engine
	outboxtest.NoRounds

	mu      sync.Mutex
	records map[string]durable.StoredRecord // guarded by mu
	rows    map[string][]durable.StoredRow  // guarded by mu
	writes  []string                        // guarded by mu
}

func newStoringEngine() *storingEngine {
	return &storingEngine{records: map[string]durable.StoredRecord{}, rows: map[string][]durable.StoredRow{}}
}

// takeWrites returns the writes of records since the last takeWrites.
func (e *storingEngine) takeWrites() string {
	e.mu.Lock()
	defer e.mu.Unlock()

	writes := strings.Join(e.writes, " ")
	e.writes = nil
	return writes
}

func (e *storingEngine) Read(_ context.Context, key string) (durable.StoredRecord, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.records[key], nil
}

// List returns the pending keys, which is the only listing that a Store asks for.
func (e *storingEngine) List(context.Context, durable.Listing, string) (keys []string, next string, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()

	for key, record := range e.records {
		if record.Behind {
			keys = append(keys, key)
		}
	}
	return keys, "", nil
}

func (e *storingEngine) Rows(_ context.Context, key string) ([]durable.StoredRow, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.rows[key]), nil
}

func (e *storingEngine) FindRows(ctx context.Context, key string, ids []string) ([]durable.StoredRow, error) {
	rows, err := e.Rows(ctx, key)
	return slices.DeleteFunc(rows, func(row durable.StoredRow) bool { return !slices.Contains(ids, row.ID) }), err
}

func (e *storingEngine) Put(_ context.Context, key string, rows []durable.StoredRow) error {
	e.mu.Lock()
	defer e.mu.Unlock()

	e.insertLocked(key, rows)
	return nil
}

func (e *storingEngine) Commit(_ context.Context, key string, fence backends.Fence, next durable.StoredRecord) (durable.StoredRecord, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.replaceLocked("commit", key, fence, next, nil)
}

func (e *storingEngine) Settle(_ context.Context, key string, fence backends.Fence, _ []byte, rows []durable.StoredRow) error {
	e.mu.Lock()
	defer e.mu.Unlock()

	_, err := e.replaceLocked("settle", key, fence, durable.StoredRecord{Body: e.records[key].Body}, rows)
	return err
}

func (e *storingEngine) CommitWithRows(
	_ context.Context, key string, fence backends.Fence, body []byte, rows []durable.StoredRow,
) (backends.Fence, error) {
	e.mu.Lock()
	defer e.mu.Unlock()

	stored, err := e.replaceLocked("through", key, fence, durable.StoredRecord{Body: body}, rows)
	return stored.Fence, err
}

func (e *storingEngine) CommitUnread(
	_ context.Context, key string, fence backends.Fence, body []byte, rows []durable.StoredRow,
) (backends.Fence, error) {
	e.mu.Lock()
	defer e.mu.Unlock()

	for _, row := range rows {
		if e.hasRowLocked(key, row.ID) {
			return 0, &backends.Error{Class: backends.ErrConflict}
		}
	}

	stored, err := e.replaceLocked("unread", key, fence, durable.StoredRecord{Body: body}, rows)
	return stored.Fence, err
}

// replaceLocked stores next and rows if the record of key has this fence.
func (e *storingEngine) replaceLocked(
	request, key string, fence backends.Fence, next durable.StoredRecord, rows []durable.StoredRow,
) (durable.StoredRecord, error) {
	e.writes = append(e.writes, request)
	if e.records[key].Fence != fence {
		return durable.StoredRecord{}, &backends.Error{Class: backends.ErrConflict}
	}

	next.Fence = fence + 1
	e.records[key] = next
	e.insertLocked(key, rows)
	return next, nil
}

func (e *storingEngine) insertLocked(key string, rows []durable.StoredRow) {
	for _, row := range rows {
		if !e.hasRowLocked(key, row.ID) {
			e.rows[key] = append(e.rows[key], row)
		}
	}
}

func (e *storingEngine) hasRowLocked(key, id string) bool {
	return slices.ContainsFunc(e.rows[key], func(row durable.StoredRow) bool { return row.ID == id })
}
