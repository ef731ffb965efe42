package storetest

import (
	"context"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
)

// readSpy is a [durable.Wrapper] that notes its reads.
type readSpy struct {
	durable.Engine
	calls []string
}

func (s *readSpy) Unwrap() any { return s.Engine }

func (s *readSpy) Read(ctx context.Context, key string) (durable.StoredRecord, error) {
	s.calls = append(s.calls, "Read")
	return s.Engine.Read(ctx, key)
}

func (s *readSpy) FindRows(ctx context.Context, key string, ids []string) ([]durable.StoredRow, error) {
	s.calls = append(s.calls, "FindRows")
	finder, _ := durable.As[durable.RowFinder](s.Engine)
	return finder.FindRows(ctx, key, ids)
}

// WrapperSeesReads checks that ReadFor calls the Read and then the FindRows of a wrapper around engine, even if engine
// could answer both in one request. engine must be a [durable.RowFinder].
func WrapperSeesReads(t *testing.T, engine durable.Engine) {
	spy := &readSpy{Engine: engine}

	_, _, err := durable.NewRows[string](spy, Of, Entry.Ident).ReadFor(t.Context(), "key", []string{"id"})
	assert.Must(t, err)
	assert.EqualSlices(t, spy.calls, []string{"Read", "FindRows"})
}
