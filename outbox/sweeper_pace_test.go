package outbox_test

import (
	"context"
	"iter"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/bundled"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
)

// rationedEngine has no keys, and asks for a pause between two listings.
type rationedEngine struct {
	durable.Engine
	pause time.Duration
}

func (e rationedEngine) Traits() bundled.Traits { return bundled.Traits{SweepPause: e.pause} }

func (rationedEngine) List(context.Context, durable.Listing, string) ([]string, string, error) {
	return nil, "", nil
}

func TestOnlyARationedEngineSlowsTheSweeper(t *testing.T) {
	t.Parallel()
	type table = outbox.Table[int]
	type embedding struct{ *outbox.Store[int] }
	type forwarding struct{ table }

	rationed := outbox.OnEngine[int](rationedEngine{pause: time.Minute})
	commit := func(context.Context, string, string, []byte, []outbox.Entry[int]) (string, error) { return "", errDown }

	tests := map[string]struct {
		table       table
		least, most int
	}{
		"rationed":         {rationed, 9, 11},
		"embedded":         {embedding{rationed}, 9, 11},
		"forwarded":        {forwarding{rationed}, 9, 11},
		"atomic":           {outbox.Atomic(rationed, commit), 9, 11},
		"another engine":   {outbox.OnEngine[int](rationedEngine{}), 500, 750},
		"in memory":        {outbox.InMemory[int](), 500, 750},
		"atomic in memory": {outbox.Atomic(outbox.InMemory[int](), commit), 500, 750},
	}

	for name, test := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			listings := 0
			sweeper := outbox.NewSweeper(counter(outbox.Config{}), test.table)
			sweeper.OnRound = func(round projected.Round, err error) {
				assert.NoError(t, err)
				if !round.Meanwhile {
					listings++
				}
			}

			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
			defer cancel()
			_ = sweeper.Run(ctx)

			if listings < test.least || listings > test.most {
				t.Errorf("got %d listings in ten minutes, want %d to %d", listings, test.least, test.most)
			}
		})
	}
}

// ownListing embeds a Store that is not set, as a table may that replaces its methods.
type ownListing struct{ *outbox.Store[int] }

func (ownListing) PendingKeys(context.Context) iter.Seq2[string, error] {
	return func(func(string, error) bool) {}
}

func TestAnOutboxSweepsATableWhoseEmbeddedStoreIsNil(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		key := func(string) string { return "k" }
		opened := assert.Value(outbox.Open(counter(outbox.Config{}), outbox.Table[int](ownListing{}), key, outbox.Options{}))
		time.Sleep(time.Second)

		assert.NoError(t, opened.Live())
		assert.NoError(t, opened.Close(t.Context()))
	})
}
