package postings

import (
	"context"
	"fmt"
	"hash/maphash"
	"sync"
	"time"

	"github.com/goferry/goferry/schedule"
)

// effects matches the side effects of one process with its acknowledged postings. Either may come first.
// It keeps only hashes, so that it gives the garbage collector no work.
type effects struct {
	mu           sync.Mutex
	acknowledged map[uint64]bool // guarded by mu
	delivered    map[uint64]bool // guarded by mu
	unmatched    int             // guarded by mu; postings that are in only one of the sets
	deliveries   int             // guarded by mu; including repeated ones
}

func newEffects() *effects {
	return &effects{acknowledged: map[uint64]bool{}, delivered: map[uint64]bool{}}
}

func (e *effects) acknowledge(p posting) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.addLocked(p, e.acknowledged, e.delivered)
}

func (e *effects) deliver(p posting) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.deliveries++
	e.addLocked(p, e.delivered, e.acknowledged)
}

func (e *effects) addLocked(p posting, set, other map[uint64]bool) {
	hash := maphash.Comparable(hashSeed, p)
	if set[hash] {
		return
	}

	set[hash] = true
	if other[hash] {
		e.unmatched--
	} else {
		e.unmatched++
	}
}

// repeated counts the deliveries after the first of each posting. All contenders are allowed to make them.
func (e *effects) repeated() int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.deliveries - len(e.delivered)
}

// wait returns when exactly the acknowledged postings have been delivered.
func (e *effects) wait(ctx context.Context) error {
	return waitWhile(ctx, "the side effects differ from the acknowledged postings", func() (bool, error) {
		e.mu.Lock()
		defer e.mu.Unlock()
		return e.unmatched > 0, nil
	})
}

// watch returns a process that expects a side effect for each posting that inner accepts, and settles when it has them.
func (e *effects) watch(inner process) process {
	return process{
		post: func(ctx context.Context, p posting) (result, error) {
			r, err := inner.post(ctx, p)
			if err == nil && r != (result{}) {
				e.acknowledge(p)
			}
			return r, err
		},
		settle: func(ctx context.Context) error { return inner.after(ctx, e.wait(ctx)) },
	}
}

// waitWhile polls until a problem is gone, for at most two minutes.
func waitWhile(ctx context.Context, problem string, persists func() (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()

	for {
		if still, err := persists(); err != nil || !still {
			return err
		}
		if err := schedule.Sleep(ctx, 5*time.Millisecond); err != nil {
			return fmt.Errorf("%s: %w", problem, err)
		}
	}
}
