package mongodb_test

import (
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

// writesThrough is a part of the conformance tests. It includes law AllOrNothing.
func writesThrough(t *testing.T, h *handle) {
	engine := h.Kind("test")
	commits := func() int {
		h.mu.Lock()
		defer h.mu.Unlock()
		return h.counts["commitTransaction"]
	}

	for _, id := range []string{"a", "b"} {
		before := commits()
		_, err := outboxtest.Pay(t.Context(), outbox.OnEngine[outboxtest.Receipt](engine), outbox.Config{}, "k", id)
		assert.Must(t, err)
		assert.Equal(t, commits()-before, 1)
	}

	validate := func(validator bson.M) {
		command := bson.D{{Key: "collMod", Value: "goferry"}, {Key: "validator", Value: validator}}
		assert.Must(t, h.database.RunCommand(t.Context(), command).Err())
	}
	outboxtest.FallsBack(t, engine, "bad", func() (repair func()) {
		validate(bson.M{"seq": bson.M{"$exists": false}})
		return func() { validate(bson.M{}) }
	})
	outboxtest.AllOrNothing(t, engine, durable.StoredRow{ID: "large", Body: make([]byte, 15<<20)})
}

func TestOneWriteKit(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("makes thousands of requests")
	}
	engine := newDB(t, replicaSet).Kind("test")
	outboxtest.SimulateMixed(t, 3, engine)

	kit := outboxtest.ThroughKit(func(*testing.T) *outbox.Store[outboxtest.Receipt] { return outbox.OnEngine[outboxtest.Receipt](engine) })
	kit.Histories = 5
	kit.Test(t)
}
