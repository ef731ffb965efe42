package outbox_test

import (
	"context"
	"fmt"
	"strconv"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// cacheRivals are two processes on one engine. Only ours has a cache, which starts with all keys.
type cacheRivals struct {
	// Each makes so many writes, to one key after another.
	ours, theirs func(writes int)

	right, wrong int // The commits of cached records that have succeeded, and those that have failed.
}

const rivalKeys = 20

// withRounds returns a table that claims to have rounds, but gives no place in one.
func withRounds(engine *storingEngine) outbox.Table[int] { return outbox.OnEngine[int](engine) }

// withAtomic returns a table on which processes cannot queue.
func withAtomic(engine *storingEngine) outbox.Table[int] {
	commit := func(ctx context.Context, key, token string, body []byte, entries []outbox.Entry[int]) (string, error) {
		var rows []durable.StoredRow
		for _, entry := range entries {
			rows = append(rows, durable.StoredRow{ID: entry.ID, Body: fmt.Append(nil, entry.Row)})
		}

		fence, _ := strconv.Atoi(token) // The empty token is 0.
		next, err := engine.CommitUnread(ctx, key, backends.Fence(fence), body, rows)
		return strconv.Itoa(int(next)), err
	}
	return outbox.Atomic(outbox.OnEngine[int](engine), commit)
}

func newCacheRivals(t *testing.T, tableOn func(*storingEngine) outbox.Table[int]) *cacheRivals {
	engine := newStoringEngine()
	process := func(name string, write outbox.Pipeline[int, string, int]) func(int) {
		call := write.Provide(tableOn(engine)).Call
		n := 0
		return func(writes int) {
			for range writes {
				assert.Value(call(t.Context(), fmt.Sprint(n%rivalKeys), []string{fmt.Sprint(name, n)}))
				n++
			}
		}
	}

	r := new(cacheRivals)
	r.ours = process("ours", r.countingGuesses(counter(cached)))
	r.theirs = process("theirs", counter(outbox.Config{}))
	r.ours(rivalKeys)
	return r
}

func (r *cacheRivals) countingGuesses(write outbox.Pipeline[int, string, int]) outbox.Pipeline[int, string, int] {
	type record = outbox.Record[int, int]
	fold, guessed := write.Fold, false

	write.Fold.Guess = func(table outbox.Table[int], key string, ids []string) (guess record, ok bool) {
		guess, guessed = fold.Guess(table, key, ids)
		return guess, guessed
	}
	write.Fold.Write = func(table outbox.Table[int], ctx context.Context, key string, read, next record) (record, error) {
		stored, err := fold.Write(table, ctx, key, read, next)
		switch {
		case guessed && err == nil:
			r.right++
		case guessed:
			r.wrong++
		}
		guessed = false
		return stored, err
	}
	return write
}

// contend imitates rounds, in which a process often gets the same keys several times before its rival does.
func (r *cacheRivals) contend() {
	for range 10 {
		r.ours(3 * rivalKeys)
		r.theirs(rivalKeys)
	}
	r.ours(rivalKeys)
}

func TestTheCacheStandsAsideUntilItsRivalHasGone(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		tableOn               func(*storingEngine) outbox.Table[int]
		wrong, readsAfterward int
	}{
		"rounds": {withRounds, 1, 256},
		"Atomic": {withAtomic, 10, rivalKeys},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			r := newCacheRivals(t, test.tableOn)
			r.contend()
			assert.Equal(t, r.wrong, test.wrong)

			r.right = 0
			r.ours(test.readsAfterward)
			assert.Equal(t, r.right, 0)

			r.ours(100)
			assert.Equal(t, r.right, 100)
		})
	}
}

func TestARareForeignWriteCostsRoutedKeysTenReads(t *testing.T) {
	t.Parallel()
	for _, tableOn := range []func(*storingEngine) outbox.Table[int]{withRounds, withAtomic} {
		r := newCacheRivals(t, tableOn)
		for range 5 {
			r.theirs(1)
			r.ours(100)
		}

		// One read follows the wrong guess, eight are of other keys, and one is of that key's next batch.
		assert.Equal(t, r.wrong, 5)
		assert.Equal(t, r.right, 5*90)
	}
}
