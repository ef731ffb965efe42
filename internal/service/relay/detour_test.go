package relay_test

import (
	"context"
	"errors"
	"iter"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/memengine"
	"github.com/goferry/goferry/internal/service/relay"
)

var errBroken = errors.New("broken")

// pagesOnly fails every read of a single entry.
type pagesOnly struct{ envelope.Store }

func (s pagesOnly) Entries(ctx context.Context, key string, from, to int64) iter.Seq2[envelope.Row, error] {
	if to-from > 1 {
		return s.Store.Entries(ctx, key, from, to)
	}
	return func(yield func(envelope.Row, error) bool) { yield(envelope.Row{}, errBroken) }
}

func TestADetourKeepsItsBackoffAfterAFailedRead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store := pagesOnly{durable.NewLogWith(memengine.New(), envelope.Codecs())}
		assert.Must(t, store.Register(t.Context(), envelope.MessagesView))
		var attempts atomic.Int64
		c := relay.NewCourier(store, relay.Messages(func(_ context.Context, letters []relay.Letter) (int, error) {
			if attempts.Add(1) > 100 { // A loop without pauses would stop the virtual clock.
				return len(letters), nil
			}
			return 0, errBroken
		}))
		ctx, stop := context.WithCancel(t.Context())
		defer c.Start(ctx)()
		defer stop()

		entry, head := &envelope.Entry{Messages: []envelope.Message{{To: "b"}}}, envelope.Head{State: "0"}
		stored, err := store.Commit(ctx, "a", envelope.Log{}, envelope.Log{}.Append("1", entry, head).Append("2", entry, head))
		assert.Must(t, err)
		c.Committed("a", stored)
		time.Sleep(5 * time.Second)
		if n := attempts.Load(); n == 0 || n > 5 {
			t.Errorf("got %d attempts, want 1 to 5", n)
		}
	})
}
