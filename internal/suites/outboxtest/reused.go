package outboxtest

import (
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/reused"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
)

// ReusedStrings checks that store keeps no key or ID whose memory is overwritten once its call has returned. It uses no
// ferry, whose copy of the key would hide a fault.
func ReusedStrings(t *testing.T, store *outbox.Store[Receipt]) {
	t.Helper()
	configs := map[string]outbox.Config{
		"default": {},
		"window":  {Window: 5},
		"cached":  Cached,
	}

	for key, config := range configs {
		payAndOverwrite(t, store, config, key)
		wantIDs(t, store, key, "first", "second")
	}

	var request reused.Request
	errs := store.Insert(t.Context(), request.String("inserted"), []outbox.Entry[Receipt]{{ID: request.String("first")}})
	assert.Must(t, errs[0])
	request.End()
	wantIDs(t, store, "inserted", "first")

	for key, err := range store.PendingKeys(t.Context()) {
		t.Errorf("got the pending key %q and the error %v, want none", key, err)
	}
}

// payAndOverwrite submits two IDs, and then the first again.
func payAndOverwrite(t *testing.T, store *outbox.Store[Receipt], config outbox.Config, key string) {
	t.Helper()
	pipeline := countEntries(config).Provide(store) // The row must not have the ID.

	for i, id := range []string{"first", "second", "first"} {
		var request reused.Request
		outcomes, err := pipeline.Call(t.Context(), request.String(key), []Payment{{ID: request.String(id)}})
		assert.Must(t, err)
		request.End()

		assert.Equal(t, outcomes[0].Status, projected.Projected)
		assert.Equal(t, outcomes[0].Result.Duplicate, i == 2)
		assert.Equal(t, outcomes[0].Result.Row.After.Entries, i%2+1)
	}
}

// wantIDs checks that key has rows with these IDs.
func wantIDs(t *testing.T, store *outbox.Store[Receipt], key string, ids ...string) {
	t.Helper()
	found, err := store.Find(t.Context(), key, ids)
	assert.Must(t, err)
	assert.Equal(t, len(found), len(ids))
}
