package memory_test

import (
	"iter"
	"maps"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/reused"
)

// name is a key or an ID whose type is not string itself.
type name string

func TestAStoreKeepsCopiesOfKeys(t *testing.T) {
	t.Parallel()
	store := memory.New[name](func(body int) int { return body })
	var request reused.Request

	next := backends.Record[int]{Body: 7, Behind: true}
	record := assert.Value(store.Commit(t.Context(), name(request.String("ann")), backends.Record[int]{}, next))
	request.End()

	assert.Must(t, store.Project(t.Context(), name(request.String("ann")), record))
	request.End()

	view, _, err := store.View(t.Context(), "ann")
	assert.Must(t, err)
	assert.Equal(t, view, 7)
	assert.Equal(t, assert.Value(store.Read(t.Context(), "ann")).Body, 7)
	assert.Equal(t, assert.Value(store.Lag(t.Context())).Pending, 0)
}

func TestARowStoreKeepsCopiesOfKeysAndIDs(t *testing.T) {
	t.Parallel()
	var request reused.Request
	store := memory.NewRows[name, int, name, int](
		func(int) iter.Seq2[name, int] { return maps.All(map[name]int{}) },
		func(int) name { return name(request.String("first")) })

	assert.Must(t, store.Put(t.Context(), name(request.String("ann")), []int{7})[0])
	request.End()

	assert.DeepEqual(t, assert.Value(store.Find(t.Context(), "ann", []name{"first"})), map[name]int{"first": 7})
}

func TestALogStoreKeepsCopiesOfKeysAndIDs(t *testing.T) {
	t.Parallel()
	store := memory.NewLog[name, int, name, int]()
	ids := []name{"first", "second"}

	for _, id := range ids {
		var request reused.Request
		read := assert.Value(store.Read(t.Context(), "ann"))
		next := read.Append(name(request.String(string(id))), 0, 0)
		assert.Value(store.Commit(t.Context(), name(request.String("ann")), read, next))
		request.End()
	}

	log := assert.Value(store.ReadFor(t.Context(), "ann", ids))
	for _, id := range ids {
		entry, _ := log.Find(id)
		assert.Equal(t, entry.ID, id)
	}
}
