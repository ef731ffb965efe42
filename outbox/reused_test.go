package outbox_test

import (
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/reused"
	"github.com/goferry/goferry/outbox"
)

func TestAnInsertedRowKeepsACopyOfItsID(t *testing.T) {
	t.Parallel()
	store := outbox.InMemory[int]()

	var request reused.Request
	assert.Must(t, store.Insert(t.Context(), "ann", []outbox.Entry[int]{{ID: request.String("first"), Row: 7}})[0])
	request.End()

	entries, _, err := store.Page(t.Context(), "ann", outbox.PageQuery{Size: 10})
	assert.Must(t, err)
	assert.EqualSlices(t, entries, []outbox.Entry[int]{{ID: "first", Row: 7}})
}
