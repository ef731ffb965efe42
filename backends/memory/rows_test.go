package memory_test

import (
	"errors"
	"maps"
	"strconv"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/internal/assert"
)

func TestRowsAreFoundAfterOthersAreRemoved(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	store := memory.NewRows[string](maps.All[map[string]int], strconv.Itoa)
	var none backends.Record[map[string]int]
	record := assert.Value(store.Commit(ctx, "k", none, none))
	assert.Must(t, errors.Join(store.Put(ctx, "k", []int{1, 2, 3, 4, 5})...))

	assert.Must(t, store.RemoveRows(ctx, "k", record, []string{"4", "1", "4", "absent"}))
	assert.Must(t, errors.Join(store.Put(ctx, "k", []int{1})...))

	assert.EqualSlices(t, assert.Value(store.Rows(ctx, "k")), []int{2, 3, 5, 1})
	found := assert.Value(store.Find(ctx, "k", []string{"1", "2", "4", "5"}))
	assert.DeepEqual(t, found, map[string]int{"1": 1, "2": 2, "5": 5})
}
