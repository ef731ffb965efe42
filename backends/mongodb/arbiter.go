package mongodb

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
)

// arbiter keeps the transactions of one process from aborting each other again and again. MongoDB
// does not queue for a lock, so a transaction that has lost a conflict queues here. It is only an
// optimization: no transaction holds up the others for more than a second.
type arbiter struct {
	running *semaphore.Weighted
	lost    atomic.Pointer[time.Time] // When an exclusive transaction last lost a conflict.
}

const everyone = 1 << 20

func newArbiter() *arbiter { return &arbiter{running: semaphore.NewWeighted(everyone)} }

// run calls transaction once no exclusive one runs or, if it is exclusive, once none runs at all.
func (a *arbiter) run(ctx context.Context, exclusive bool, transaction func() error) error {
	weight := int64(1)
	if exclusive {
		weight = everyone
	}
	if a.running.Acquire(ctx, weight) == nil {
		release := sync.OnceFunc(func() { a.running.Release(weight) })
		defer release()
		defer time.AfterFunc(time.Second, release).Stop()
	}
	err := transaction()
	if exclusive && hasCode(err, codeWriteConflict) {
		a.lost.Store(new(time.Now()))
	}
	return err
}

// futile reports whether recent conflicts were with another process. Keys that it has locked must not
// make the others wait.
func (a *arbiter) futile() bool {
	lost := a.lost.Load()
	return lost != nil && time.Since(*lost) < time.Second
}

// keyArbiters has an arbiter for each key that is being written. A trim is exclusive in it: otherwise
// it would abort the transactions that the key shares with others, or be aborted by them.
type keyArbiters struct {
	mu    sync.Mutex
	inUse map[partition]*usedArbiter // guarded by mu
}

type usedArbiter struct {
	*arbiter
	users int // guarded by keyArbiters.mu
}

func (k *keyArbiters) run(ctx context.Context, p partition, exclusive bool, transaction func() error) error {
	k.mu.Lock()
	a := k.inUse[p]
	if a == nil {
		a = &usedArbiter{arbiter: newArbiter()}
		k.inUse[p] = a
	}
	a.users++
	k.mu.Unlock()
	defer func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		if a.users--; a.users == 0 {
			delete(k.inUse, p)
		}
	}()
	return a.run(ctx, exclusive, transaction)
}
