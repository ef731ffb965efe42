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

// Law DeliveryWithoutARead: the reply to a commit is late. Meanwhile another process has delivered its
// entry, and added one.
func TestOldHandedEntriesNeedTheirCheckpoint(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"subscription", envelope.MessagesView} {
		synctest.Test(t, func(t *testing.T) {
			store, delivered := durable.NewLogWith(memengine.New(), envelope.Codecs()), ""
			assert.Must(t, store.Register(t.Context(), name))
			commit := func(log envelope.Log, id string) envelope.Log {
				entry := &envelope.Entry{Time: time.Now().UnixMicro()}
				stored, err := store.Commit(t.Context(), "k", log, log.Append(id, entry, envelope.Head{State: "0"}))
				assert.Must(t, err)
				return stored
			}
			late := commit(envelope.Log{}, "first")
			time.Sleep(5 * time.Second)
			_, err := store.Move(t.Context(), "k", late.Marks[0], backends.Move{Shown: 1})
			assert.Must(t, err)
			log, err := store.ReadFor(t.Context(), "k", []string{"second"})
			assert.Must(t, err)
			commit(log, "second")

			r := relay.New(store, projected.Tail(name, func(_ envelope.Store, _ context.Context, _ string, rows []envelope.Row) []error {
				delivered += rows[0].ID + " "
				return make([]error, len(rows))
			}))
			r.Committed("k", 0, late)
			ctx, stop := context.WithTimeout(t.Context(), time.Minute)
			defer stop()
			_ = r.Sweeper.Run(ctx) // It ends only with its context.
			assert.Equal(t, delivered, "second ")
		})
	}
}
