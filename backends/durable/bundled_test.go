package durable_test

import (
	"context"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/bundled"
)

// The engines are compiled against package bundled, and the stores have copies of two of its interfaces. If a copy differed,
// they would miss a method in silence, and the tests that use these engines would fail.
//
// Comparing the copies directly needs an internal test, for which Go compiles all shared suites again.
var (
	_ bundled.RowReader = (*combinedReads)(nil)
	_ bundled.IDChecker = fullLogs{}
)

// combinedReads counts the reads of a record with its rows, and finds nothing.
type combinedReads struct {
	durable.Engine
	count int
}

func (e *combinedReads) ReadWithRows(context.Context, string, []string) (durable.StoredRecord, []durable.StoredRow, error) {
	e.count++
	return durable.StoredRecord{}, nil, nil
}

func TestReadForUsesTheCombinedReadOfAnEngine(t *testing.T) {
	t.Parallel()
	engine := &combinedReads{Engine: newMaps()}
	store := newRows(engine)

	_, _, err := store.ReadFor(t.Context(), "k", []string{"a"})

	assert.NoError(t, err)
	assert.Equal(t, engine.count, 1)
}
