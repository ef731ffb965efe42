package kit

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

// The sweepers beside the writers hang until they are cancelled, and the client then refuses reads for a second.
func TestIncrementsWaitForTheClientOfCancelledSweepers(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		store := newShelf(t)
		resume, read, readFor := store.Resume, store.Read, store.ReadFor

		var refusesUntil atomic.Int64
		refuses := func() bool { return time.Now().UnixNano() < refusesUntil.Load() }
		errRefused := errors.New("the pool refuses")

		store.Resume = func(do Do, retry schedule.Schedule, ctx context.Context, key any) (map[any]error, error) {
			if ctx == t.Context() {
				return resume(do, retry, ctx, key)
			}
			<-ctx.Done()
			refusesUntil.Store(time.Now().Add(time.Second).UnixNano())
			return nil, ctx.Err()
		}
		store.Read = func(ctx context.Context, key any) (any, error) {
			if refuses() {
				return nil, errRefused
			}
			return read(ctx, key)
		}
		store.ReadFor = func(ctx context.Context, key any, ns []int) (any, error) {
			if refuses() {
				return nil, errRefused
			}
			return readFor(ctx, key, ns)
		}

		write := store.Write
		store.Write = func(ctx context.Context, key, read, next any) (any, error) {
			time.Sleep(time.Millisecond) // The sweepers start meanwhile.
			return write(ctx, key, read, next)
		}

		v := crowd{ctx: t.Context(), store: store, key: store.NewKey()}.increments()
		assert.Equal(t, textOf(v), "")
		assert.Equal(t, refusesUntil.Load() > 0, true)
	})
}
