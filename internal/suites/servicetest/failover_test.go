package servicetest

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/base/hint"
	"github.com/goferry/goferry/internal/service/memengine"
	"github.com/goferry/goferry/internal/store/bundled"
)

// Law NoDeliveryOutlivesItsSender.
func TestNoDeliveryOutlivesItsSender(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		db := &replicated{kinds: map[string]durable.Kind{}}
		Failover(t, Cluster{DB: db, Detach: func() { db.set(&db.detached) }, Promote: func() { db.set(&db.promoted) }})
	})
}

// promotedSalt is in the fences of the standby, and in none of the primary.
const promotedSalt backends.Fence = 1 << 40

// replicated is a database in memory whose fences name their history, as those of PostgreSQL do.
type replicated struct {
	mu                 sync.Mutex
	kinds              map[string]durable.Kind // guarded by mu
	detached, promoted bool                    // guarded by mu
}

func (r *replicated) set(flag *bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	*flag = true
}

func (r *replicated) Kind(name string) durable.Kind {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.kinds[name] == nil {
		r.kinds[name] = durable.LogsOnly(replica{memengine.New(), memengine.New(), r})
	}
	return r.kinds[name]
}

// replica is one namespace. The methods that no case needs before the promotion are those of the standby.
type replica struct {
	durable.LogEngine
	primary durable.LogEngine
	db      *replicated
}

func (replica) Traits() bundled.Traits { return bundled.Traits{ChecksUnread: true} }

// do runs call on the current server. While the standby follows, it repeats every call, and so has the same fences.
func (r replica) do(ctx context.Context, call func(ctx context.Context, server durable.LogEngine, salt backends.Fence)) {
	r.db.mu.Lock()
	defer r.db.mu.Unlock()
	ctx = context.WithoutCancel(ctx)
	if r.db.promoted {
		call(ctx, r.LogEngine, promotedSalt)
		return
	}
	if !r.db.detached {
		call(ctx, r.LogEngine, 0)
	}
	call(ctx, r.primary, 0)
}

// salted converts a fence in either direction.
func salted(fence, salt backends.Fence) backends.Fence {
	if fence == 0 {
		return 0
	}
	return fence ^ salt
}

func saltedMarks(marks []backends.Mark, salt backends.Fence) []backends.Mark {
	marks = slices.Clone(marks)
	for i := range marks {
		marks[i].Fence = salted(marks[i].Fence, salt)
	}
	return marks
}

func (r replica) ReadLog(ctx context.Context, key string, ids []string) (log durable.StoredLog, err error) {
	r.do(ctx, func(ctx context.Context, server durable.LogEngine, salt backends.Fence) {
		log, err = server.ReadLog(ctx, key, ids)
		log.Fence, log.Marks = salted(log.Fence, salt), saltedMarks(log.Marks, salt)
	})
	return log, err
}

func (r replica) CommitLog(ctx context.Context, key string, read backends.Fence, state []byte, added []durable.StoredEntry) (fence backends.Fence, marks []backends.Mark, err error) {
	r.do(ctx, func(ctx context.Context, server durable.LogEngine, salt backends.Fence) {
		for _, w := range hint.Of(ctx).Witnesses {
			if backends.Fence(w.Fence())&promotedSalt != salt {
				w.Refute()
				err = &backends.Error{Class: backends.ErrConflict}
				return
			}
		}
		fence, marks, err = server.CommitLog(ctx, key, salted(read, salt), state, added)
		fence, marks = salted(fence, salt), saltedMarks(marks, salt)
	})
	return fence, marks, err
}

func (r replica) MoveMark(ctx context.Context, key string, read backends.Mark, move backends.Move) (moved backends.Mark, err error) {
	r.do(ctx, func(ctx context.Context, server durable.LogEngine, salt backends.Fence) {
		stored := read
		stored.Fence = salted(read.Fence, salt)
		moved, err = server.MoveMark(ctx, key, stored, move)
		moved.Fence = salted(moved.Fence, salt)
	})
	return moved, err
}

func (r replica) DeleteLog(ctx context.Context, key string, fence backends.Fence) (err error) {
	r.do(ctx, func(ctx context.Context, server durable.LogEngine, salt backends.Fence) {
		err = server.DeleteLog(ctx, key, salted(fence, salt))
	})
	return err
}

func (r replica) Register(ctx context.Context, view string) (err error) {
	r.do(ctx, func(ctx context.Context, server durable.LogEngine, _ backends.Fence) {
		err = server.Register(ctx, view)
	})
	return err
}

func (r replica) Entries(ctx context.Context, key string, from, to int64) (page []durable.StoredEntry, err error) {
	r.do(ctx, func(ctx context.Context, server durable.LogEngine, _ backends.Fence) {
		page, err = server.Entries(ctx, key, from, to)
	})
	return page, err
}

func (r replica) ListBehind(ctx context.Context, view string, parked bool, from string) (keys []string, next string, err error) {
	r.do(ctx, func(ctx context.Context, server durable.LogEngine, _ backends.Fence) {
		keys, next, err = server.ListBehind(ctx, view, parked, from)
	})
	return keys, next, err
}
