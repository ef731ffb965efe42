package copying_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

// limited rejects writes of more than four entries or rows, which have 1 MiB each in this test.
type limited struct{ kind }

func (l limited) RestoreLog(ctx context.Context, key string, fence backends.Fence, log durable.StoredLog) (backends.Fence, error) {
	if len(log.Found) > 4 {
		return 0, backends.ErrTooLarge
	}
	return l.kind.RestoreLog(ctx, key, fence, log)
}

func (l limited) Put(ctx context.Context, key string, rows []durable.StoredRow) error {
	if len(rows) > 4 {
		return backends.ErrTooLarge
	}
	return l.kind.Put(ctx, key, rows)
}

func TestPagesAreBoundedByBytes(t *testing.T) {
	t.Parallel()
	source, to := newKind(t), newKind(t)
	var entries []durable.StoredEntry
	var rows []durable.StoredRow
	for pos := range int64(5) {
		entries = append(entries, durable.StoredEntry{Pos: pos, ID: fmt.Sprint(pos), Body: make([]byte, 1<<20)})
		rows = append(rows, durable.StoredRow{ID: fmt.Sprint(pos), Body: make([]byte, 1<<20)})
	}
	write(t, source, "record", 1, 0)
	_, _, err := source.CommitLog(t.Context(), "log", 0, []byte{}, entries)
	if err := errors.Join(err, source.Put(t.Context(), "record", rows)); err != nil {
		t.Fatal(err)
	}
	if differs, err := run(t, source, limited{to}, 1000); err != nil || len(differs) > 0 {
		t.Errorf("got %v, %v, want a complete copy", differs, err)
	}
}
