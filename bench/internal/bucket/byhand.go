package bucket

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// groupCommit commits the waiting inputs of a key together. Each batch is a new object with the key's next number, so
// creating that object is the commit. A failed batch takes in the inputs that have arrived since.
type groupCommit struct {
	objects Objects

	// readsFirst makes each batch look for those of other processes. Without that, the last writer of a key starves them.
	readsFirst bool

	running sync.WaitGroup

	mu    sync.Mutex
	lanes map[string]*lane
}

// lane is a key in a [groupCommit].
type lane struct {
	key string

	// Guarded by the mu of the groupCommit.
	waiting []call
	active  bool

	// Only the lane's goroutine uses these.
	account account
	lines   map[string]line // Every row of the key, by ID.
	batches int
	current bool // The last write has succeeded.
}

type call struct {
	ctx     context.Context
	deposit deposit
	answer  chan line
}

// batch is an object.
type batch struct {
	Account account
	Lines   map[string]line
}

func batchName(key string, number int) string { return fmt.Sprintf("batches/%s/%012d", key, number) }

func startGroupCommit(o Objects, sharesKeys bool) process {
	g := &groupCommit{objects: o, readsFirst: sharesKeys, lanes: map[string]*lane{}}
	return process{g.submit, g.close}
}

func (g *groupCommit) close() error {
	g.running.Wait()
	return nil
}

func (g *groupCommit) submit(ctx context.Context, d deposit) (line, error) {
	c := call{ctx, d, make(chan line, 1)}
	g.enqueue(c)

	select {
	case answer := <-c.answer:
		return answer, nil
	case <-ctx.Done():
		return line{}, ctx.Err()
	}
}

func (g *groupCommit) enqueue(c call) {
	g.mu.Lock()
	defer g.mu.Unlock()

	l := g.lanes[c.deposit.Key]
	if l == nil {
		l = &lane{key: c.deposit.Key, lines: map[string]line{}}
		g.lanes[l.key] = l
	}

	l.waiting = append(l.waiting, c)
	if !l.active {
		l.active = true
		g.running.Go(func() { g.serve(l) })
	}
}

// serve commits batches until no caller of l waits.
func (g *groupCommit) serve(l *lane) {
	var calls []call
	failures := 0

	for {
		calls = g.take(l, calls)
		if len(calls) == 0 {
			return
		}

		if err := g.commit(l, calls); err != nil {
			failures++
			time.Sleep(rand.N(25 * time.Millisecond << min(failures, 4)))
			continue
		}

		for _, c := range calls {
			c.answer <- l.lines[c.deposit.ID]
		}
		calls, failures = nil, 0
	}
}

// take returns the failed and the waiting calls whose callers have not given up. If there are none, l becomes inactive.
func (g *groupCommit) take(l *lane, failed []call) []call {
	g.mu.Lock()
	defer g.mu.Unlock()

	calls := slices.DeleteFunc(append(failed, l.waiting...), func(c call) bool { return c.ctx.Err() != nil })
	l.waiting = nil
	l.active = len(calls) > 0
	return calls
}

func (g *groupCommit) commit(l *lane, calls []call) error {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()

	if g.readsFirst || !l.current {
		if err := g.catchUp(ctx, l); err != nil {
			return err
		}
	}

	next := batch{l.account, map[string]line{}}
	for _, c := range calls {
		_, stored := l.lines[c.deposit.ID]
		_, inBatch := next.Lines[c.deposit.ID]
		if !stored && !inBatch {
			next.Account, next.Lines[c.deposit.ID] = book(next.Account, c.deposit)
		}
	}

	_, err := g.objects.Put(ctx, batchName(l.key, l.batches), "", next)
	l.current = err == nil
	if err != nil {
		return err
	}

	l.add(next)
	return nil
}

// catchUp reads the batches that l lacks, one after the other.
func (g *groupCommit) catchUp(ctx context.Context, l *lane) error {
	for {
		var next batch
		etag, err := g.objects.Get(ctx, batchName(l.key, l.batches), &next)
		if err != nil || etag == "" {
			return err
		}
		l.add(next)
	}
}

func (l *lane) add(b batch) {
	maps.Copy(l.lines, b.Lines)
	l.account = b.Account
	l.batches++
}
