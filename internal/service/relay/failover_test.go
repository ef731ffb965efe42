package relay_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/memengine"
	"github.com/goferry/goferry/internal/service/relay"
	"github.com/goferry/goferry/projected"
)

// Law NoDeliveryOutlivesItsSender: the old primary's reply to a commit arrives during a delivery from the
// new one. The checkpoint that this delivery writes must not be paired with the lost entries.
func TestLostEntriesAreNotHandedOver(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store, head := durable.NewLogWith(memengine.New(), envelope.Codecs()), envelope.Head{State: "0"}
		assert.Must(t, store.Register(t.Context(), "v"))
		first := envelope.Log{}.Append("first", &envelope.Entry{}, head)
		stored, err := store.Commit(t.Context(), "k", envelope.Log{}, first)
		assert.Must(t, err)
		lost := first.Append("lost", &envelope.Entry{}, head).Stored(998, []backends.Mark{{View: "v", Behind: true, Fence: 999}})

		delivered, resume := make(chan string, 10), make(chan struct{})
		r := relay.New(store, projected.Tail("v", func(_ envelope.Store, _ context.Context, _ string, rows []envelope.Row) []error {
			delivered <- rows[0].ID
			<-resume
			return make([]error, len(rows))
		}))
		r.Committed("k", 0, stored)
		go r.Sweeper.Run(t.Context())
		assert.Equal(t, <-delivered, "first")

		_, err = store.Commit(t.Context(), "k", stored, stored.Append("kept", &envelope.Entry{Time: time.Now().UnixMicro()}, head))
		assert.Must(t, err)
		r.Committed("k", 0, lost)
		close(resume)
		assert.Equal(t, <-delivered, "kept")
	})
}
