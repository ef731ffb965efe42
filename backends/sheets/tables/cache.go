package tables

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/schedule"
)

const (
	// everyRow in place of a key asks for the whole table. No row has a blank key.
	everyRow = ""
	// maxRowReads is how many reads by key follow one another before the whole table is read instead.
	// Otherwise a loop over many keys would exhaust the read quota.
	maxRowReads = 3
	// maxKeys is how many keys share a read. More scattered rows would not fit the URL of a request.
	maxKeys = 96
	// linger lets the callers that one write released join the same read.
	linger = 2 * time.Millisecond
)

// snapshot is a table, or some of its rows, as it was read. It is not changed once it is made, and no
// part of it is given to callers: they get objects that are decoded from it.
type snapshot struct {
	sheets.Snapshot
	keys  []string       // what it was read for
	byKey map[string]int // the index in Rows
	taken time.Time      // when the read began
}

// covers reports whether s has the row with the key, or proves that there is none.
func (s *snapshot) covers(key string) bool {
	return slices.Contains(s.keys, everyRow) || slices.Contains(s.keys, key)
}

// row returns the row with the key, nil if there is none.
func (s *snapshot) row(key string) sheets.Row {
	if i, ok := s.byKey[key]; ok {
		return s.Rows[i]
	}
	return nil
}

// version returns that of a row, 0 if there is none.
func (s *snapshot) version(key string) float64 {
	v, _ := ecma.Finite(s.row(key)[versionHeader])
	return v
}

// cache keeps the recent reads of one table, and merges concurrent reads into one request. A caller
// makes that request, not a ferry, because a DB has no Close that could stop a ferry's goroutines.
// At most one request runs at a time, and a read that began before the last forget is never kept.
type cache struct {
	fetch     func(ctx context.Context, keys []string) (sheets.Snapshot, error)
	keyHeader string
	ttl       time.Duration
	turn      chan struct{} // full while a caller reads

	mu      sync.Mutex
	recent  []*snapshot // guarded by mu: newest first
	writes  int         // guarded by mu: how often the table was forgotten
	waiting []*request  // guarded by mu
}

// request is a caller's read. Its result is set before done is closed.
type request struct {
	key  string
	done chan struct{}
	seen *snapshot
	err  error
}

func newCache(queue *sheets.Queue, s *schema, ttl time.Duration) *cache {
	fetch := func(ctx context.Context, keys []string) (sheets.Snapshot, error) {
		if slices.Contains(keys, everyRow) {
			return queue.ReadSnapshot(ctx, s.table)
		}
		rows, err := queue.ReadRows(ctx, sheets.Selection{Keys: map[string][]string{s.table: keys}})
		return rows[s.table], err
	}
	return &cache{fetch: fetch, keyHeader: s.keyHeader(), ttl: ttl, turn: make(chan struct{}, 1)}
}

// fresh returns the newest snapshot that covers key and has not expired, or nil.
func (c *cache) fresh(key string) *snapshot {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lookup(key)
}

// lookup is fresh with c.mu held.
func (c *cache) lookup(key string) *snapshot {
	for _, s := range c.recent {
		if time.Since(s.taken) < c.ttl && s.covers(key) {
			return s
		}
	}
	return nil
}

// forget makes the next read look at the spreadsheet. What a read that is under way returns is not
// kept, because it may be older than the reason to forget.
func (c *cache) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.recent = nil
	c.writes++
}

// read returns a snapshot that covers key. If the caller that reads for the others is cancelled, one
// of them takes over.
func (c *cache) read(ctx context.Context, key string) (*snapshot, error) {
	if s := c.fresh(key); s != nil {
		return s, nil
	}
	// The snapshot keeps the key, whose memory the caller's server may reuse.
	r := &request{key: strings.Clone(key), done: make(chan struct{})}
	defer c.join(r)()
	for ctx.Err() == nil {
		select {
		case <-r.done:
			return r.seen, r.err
		case c.turn <- struct{}{}:
			c.serve(ctx, r)
			<-c.turn
		case <-ctx.Done():
		}
	}
	return nil, ctx.Err()
}

// join adds r to the waiting requests, and returns the function that withdraws it.
func (c *cache) join(r *request) (withdraw func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waiting = append(c.waiting, r)
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.waiting = slices.DeleteFunc(c.waiting, func(other *request) bool { return other == r })
	}
}

// serve makes one read for the waiting requests, unless the caller's own has been answered.
func (c *cache) serve(ctx context.Context, own *request) {
	if own.seen != nil || own.err != nil || schedule.Sleep(ctx, linger) != nil {
		return
	}
	batch, keys, writes := c.next()
	s, err := c.load(ctx, keys)
	if err != nil && ctx.Err() != nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil && c.writes == writes {
		c.keep(s)
	}
	c.waiting = slices.DeleteFunc(c.waiting, func(r *request) bool {
		if slices.Contains(batch, r) {
			r.seen, r.err = s, err
		} else if r.seen = c.lookup(r.key); r.seen == nil {
			return false
		}
		close(r.done)
		return true
	})
}

// keep adds s to the recent snapshots. c.mu is held.
func (c *cache) keep(s *snapshot) {
	if s.covers(everyRow) {
		c.recent = nil
	}
	c.recent = slices.Insert(c.recent, 0, s)
}

// next returns the requests that the next read answers, and its keys. A table that is read often and
// not written is read whole, once for each lifetime of the cache.
func (c *cache) next() (batch []*request, keys []string, writes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.recent = slices.DeleteFunc(c.recent, func(s *snapshot) bool { return time.Since(s.taken)/2 >= c.ttl })
	if len(c.recent) >= maxRowReads || len(c.recent) > 0 && c.recent[0].covers(everyRow) {
		return slices.Clone(c.waiting), []string{everyRow}, c.writes
	}
	for _, r := range c.waiting {
		if !slices.Contains(keys, r.key) {
			if len(keys) == maxKeys {
				continue
			}
			keys = append(keys, r.key)
		}
		batch = append(batch, r)
	}
	return batch, keys, c.writes
}

func (c *cache) load(ctx context.Context, keys []string) (_ *snapshot, err error) {
	defer failure.Recover(&err) // A panic in the HTTP client must not leave the others waiting.
	s := &snapshot{keys: keys, byKey: map[string]int{}, taken: time.Now()}
	if s.Snapshot, err = c.fetch(ctx, keys); err != nil {
		return nil, err
	}
	for i, row := range s.Rows {
		key, _ := ecma.String(row[c.keyHeader])
		s.byKey[key] = i
	}
	return s, nil
}
