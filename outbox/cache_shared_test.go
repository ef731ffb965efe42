package outbox_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/bundled"
	"github.com/goferry/goferry/outbox"
)

var cachedAndShared = outbox.Config{SharedKeys: true, CacheBytes: 1 << 20}

// guessCountingEngine counts the commits of cached records. It claims to have rounds, but gives no place in one.
type guessCountingEngine struct {
	*storingEngine
	right, wrong int
}

func (*guessCountingEngine) Traits() bundled.Traits { return bundled.Traits{HasRounds: true} }

func (e *guessCountingEngine) CommitUnread(
	ctx context.Context, key string, fence backends.Fence, body []byte, rows []durable.StoredRow,
) (backends.Fence, error) {
	next, err := e.storingEngine.CommitUnread(ctx, key, fence, body, rows)
	if err == nil {
		e.right++
	} else {
		e.wrong++
	}
	return next, err
}

// cacheRivals are two processes on one store. Only ours has a cache, which starts with all keys.
type cacheRivals struct {
	guesses *guessCountingEngine

	// Each makes so many writes, to one key after another.
	ours, theirs func(writes int)
}

const rivalKeys = 20

func newCacheRivals(t *testing.T, config outbox.Config) cacheRivals {
	engine := &guessCountingEngine{storingEngine: newStoringEngine()}
	process := func(name string, config outbox.Config) func(int) {
		call := counter(config).Provide(outbox.OnEngine[int](engine)).Call
		n := 0
		return func(writes int) {
			for range writes {
				assert.Value(call(t.Context(), fmt.Sprint(n%rivalKeys), []string{fmt.Sprint(name, n)}))
				n++
			}
		}
	}

	r := cacheRivals{engine, process("ours", config), process("theirs", outbox.Config{WriteThrough: true})}
	r.ours(rivalKeys)
	return r
}

// contend imitates rounds, in which a process often gets the same keys several times before its rival does.
func (r cacheRivals) contend() {
	for range 10 {
		r.ours(3 * rivalKeys)
		r.theirs(rivalKeys)
	}
	r.ours(rivalKeys)
}

func TestTheCacheStandsAsideUntilItsRivalHasGone(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		config                outbox.Config
		wrong, readsAfterward int
	}{
		"with SharedKeys": {cachedAndShared, 1, 256},
		"without":         {cached, 10, rivalKeys},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			r := newCacheRivals(t, test.config)
			r.contend()
			assert.Equal(t, r.guesses.wrong, test.wrong)

			r.guesses.right = 0
			r.ours(test.readsAfterward)
			assert.Equal(t, r.guesses.right, 0)

			r.ours(100)
			assert.Equal(t, r.guesses.right, 100)
		})
	}
}

func TestARareForeignWriteCostsRoutedKeysTenReads(t *testing.T) {
	t.Parallel()
	for _, config := range []outbox.Config{cachedAndShared, cached} {
		r := newCacheRivals(t, config)
		for range 5 {
			r.theirs(1)
			r.ours(100)
		}

		// One read follows the wrong guess, eight are of other keys, and one is of that key's next batch.
		assert.Equal(t, r.guesses.wrong, 5)
		assert.Equal(t, r.guesses.right, 5*90)
	}
}
