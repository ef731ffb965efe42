package mongodb

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
)

// arbiter keeps the transactions of one process from aborting each other again and again. MongoDB does not queue
// transactions for a lock, but aborts the one that comes second. So a transaction that has lost a conflict queues here,
// and runs exclusively.
//
// An arbiter works like a read-write lock, but is only an optimization: no transaction holds it for more than a second.
type arbiter struct {
	running  *semaphore.Weighted       // An ordinary transaction takes 1, and an exclusive one takes exclusiveWeight.
	lastLoss atomic.Pointer[time.Time] // When an exclusive transaction last lost a conflict.
}

// exclusiveWeight is the whole capacity of arbiter.running.
const exclusiveWeight = 1 << 20

func newArbiter() *arbiter { return &arbiter{running: semaphore.NewWeighted(exclusiveWeight)} }

// run calls transaction once no exclusive transaction is running. If exclusive is set, it waits until none is running
// at all. If ctx ends during the wait, it still calls transaction, which then reports the error.
func (a *arbiter) run(ctx context.Context, exclusive bool, transaction func() error) error {
	weight := int64(1)
	if exclusive {
		weight = exclusiveWeight
	}

	acquireErr := a.running.Acquire(ctx, weight)
	if acquireErr == nil {
		release := sync.OnceFunc(func() { a.running.Release(weight) })
		defer release()

		expiry := time.AfterFunc(time.Second, release)
		defer expiry.Stop()
	}

	err := transaction()
	if exclusive && hasCode(err, codeWriteConflict) {
		a.lastLoss.Store(new(time.Now()))
	}
	return err
}

// lostRecently reports whether an exclusive transaction has lost a conflict in the last second. The lock then probably
// belongs to another process. Running exclusively would not help, and would only make the other keys wait.
func (a *arbiter) lostRecently() bool {
	lost := a.lastLoss.Load()
	return lost != nil && time.Since(*lost) < time.Second
}

// keyArbiters has an arbiter for each key that is being written. A trim is exclusive in it: otherwise
// it would abort the transactions that the key shares with others, or be aborted by them.
type keyArbiters struct {
	mu    sync.Mutex
	inUse map[partition]*usedArbiter // guarded by mu
}

// usedArbiter is an arbiter with a reference count.
type usedArbiter struct {
	*arbiter
	users int // guarded by keyArbiters.mu
}

// run calls [arbiter.run] on the arbiter of p, which exists only while it has users.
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

		a.users--
		if a.users == 0 {
			delete(k.inUse, p)
		}
	}()

	return a.run(ctx, exclusive, transaction)
}
