package quota

import (
	"context"
	"iter"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/outbox"
)

const (
	// burst is how many requests a process may send at once after a pause.
	burst = 5
	// insertsAtOnce bounds the concurrent requests of one Insert.
	insertsAtOnce = 8
)

// row is what an input leaves in the table: its position among the inputs of its key.
type row struct{ N int }

type entry = outbox.Entry[row]

type storedRecord struct {
	body    []byte
	token   string
	pending bool
}

// store is a remote store in memory, which counts its requests.
type store struct {
	latency time.Duration // The mean of a round trip.
	work    time.Duration // The mean time that a served request takes besides.
	started time.Time

	// mu guards all fields below.
	mu       sync.Mutex
	gate     gate
	serving  int // The requests on which it is working.
	random   *rand.Rand
	records  map[string]storedRecord
	rows     map[input]row
	writes   int            // It makes the tokens.
	requests map[string]int // Those that were served, by their kind.
	refused  int
}

func newStore(latency time.Duration, seed uint64) *store {
	return &store{
		latency:  latency,
		started:  time.Now(),
		gate:     admitAll,
		random:   rand.New(rand.NewPCG(seed, 0)),
		records:  map[string]storedRecord{},
		rows:     map[input]row{},
		requests: map[string]int{},
	}
}

func (s *store) setGate(g gate) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.gate = g
}

// oneWay returns how long a request or its reply travels: half of the latency, give or take a fifth.
func (s *store) oneWay() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()

	share := 0.4 + 0.2*s.random.Float64()
	return time.Duration(share * float64(s.latency))
}

// workTime returns how long the store works on a request: its mean, give or take a quarter.
func (s *store) workTime() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.work == 0 {
		return 0
	}
	return s.work*3/4 + time.Duration(s.random.Int64N(int64(s.work/2)))
}

// rowRequests says how many requests Find and Insert take.
type rowRequests int

const (
	perBatch       rowRequests = iota // Each takes one.
	perInsertedRow                    // Find takes one. Insert takes one for each row, and makes several at once.
	perRow                            // Both take one for each row, make them in turn, and stop at the first error.
)

// client is the store as one process sees it, behind a rate limiter. It is an [outbox.Table].
type client struct {
	store       *store
	limiter     *rate.Limiter
	resend      resender
	rowRequests rowRequests
}

func (s *store) connect(requestsPerSecond float64) *client {
	return &client{store: s, limiter: rate.NewLimiter(rate.Limit(requestsPerSecond), burst), resend: neverResend, rowRequests: perInsertedRow}
}

func (s *store) connectUnlimited() *client {
	return &client{store: s, limiter: rate.NewLimiter(rate.Inf, 0), resend: neverResend}
}

// send makes a request. If the store serves it, apply runs under the store's lock.
func (c *client) send(ctx context.Context, kind, key string, apply func(s *store)) error {
	_, err := c.resend(ctx, func(ctx context.Context) (struct{}, error) { return struct{}{}, c.sendOnce(ctx, kind, key, apply) })
	return err
}

// sendOnce waits for the limiter, and makes one attempt.
func (c *client) sendOnce(ctx context.Context, kind, key string, apply func(s *store)) error {
	if err := c.limiter.Wait(ctx); err != nil {
		return &backends.Error{Op: kind, Class: backends.ErrRefused, Err: err}
	}
	time.Sleep(c.store.oneWay())
	err := c.store.serve(kind, key, apply)
	time.Sleep(c.store.oneWay())
	return err
}

func (s *store) serve(kind, key string, apply func(s *store)) error {
	if err := s.admit(kind, key); err != nil {
		return &backends.Error{Op: kind, Class: backends.ErrRefused, Err: err}
	}
	time.Sleep(s.workTime())

	s.mu.Lock()
	defer s.mu.Unlock()

	s.serving--
	apply(s)
	return nil
}

// admit asks the gate about a request, and counts it.
func (s *store) admit(kind, key string) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if err := s.gate(request{kind, key, time.Since(s.started), s.serving}); err != nil {
		s.refused++
		return err
	}

	s.requests[kind]++
	s.serving++
	return nil
}

// swapLocked returns the next token, or "" after a conflict.
func (s *store) swapLocked(key, token string, body []byte, pending bool) string {
	if s.records[key].token != token {
		return ""
	}

	s.writes++
	next := strconv.Itoa(s.writes)
	s.records[key] = storedRecord{body, next, pending}
	return next
}

func (s *store) hasRow(in input) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.hasRowLocked(in.key, in.id)
}

func (s *store) hasRowLocked(key, id string) bool {
	_, exists := s.rows[input{key, id}]
	return exists
}

func (s *store) insertLocked(key string, entries ...entry) {
	for _, e := range entries {
		if !s.hasRowLocked(key, e.ID) {
			s.rows[input{key, e.ID}] = e.Row
		}
	}
}

func (c *client) Get(ctx context.Context, key string) (body []byte, token string, err error) {
	var found storedRecord
	err = c.send(ctx, "get", key, func(s *store) { found = s.records[key] })
	return found.body, found.token, err
}

func (c *client) Swap(ctx context.Context, key, token string, body []byte, pending bool) (next string, err error) {
	err = c.send(ctx, "swap", key, func(s *store) { next = s.swapLocked(key, token, body, pending) })
	if err == nil && next == "" {
		return "", &backends.Error{Op: "swap", Class: backends.ErrConflict}
	}
	return next, err
}

// swapWithRows is the request of [outbox.Atomic].
func (c *client) swapWithRows(ctx context.Context, key, token string, body []byte, entries []entry) (next string, err error) {
	err = c.send(ctx, "transaction", key, func(s *store) {
		if slices.ContainsFunc(entries, func(e entry) bool { return s.hasRowLocked(key, e.ID) }) {
			return
		}

		next = s.swapLocked(key, token, body, false)
		if next != "" {
			s.insertLocked(key, entries...)
		}
	})
	if err == nil && next == "" {
		return "", &backends.Error{Op: "transaction", Class: backends.ErrConflict}
	}
	return next, err
}

func (c *client) Insert(ctx context.Context, key string, entries []entry) []error {
	if c.rowRequests == perInsertedRow {
		return c.insertConcurrently(ctx, key, entries)
	}

	var errs []error
	var err error
	for part := range slices.Chunk(entries, c.rowsPerRequest()) {
		if err == nil {
			err = c.send(ctx, "insert", key, func(s *store) { s.insertLocked(key, part...) })
		}
		errs = append(errs, slices.Repeat([]error{err}, len(part))...)
	}
	return errs
}

func (c *client) rowsPerRequest() int {
	if c.rowRequests == perRow {
		return 1
	}
	return math.MaxInt
}

func (c *client) insertConcurrently(ctx context.Context, key string, entries []entry) []error {
	errs := make([]error, len(entries))

	var requests errgroup.Group
	requests.SetLimit(insertsAtOnce)
	for i, e := range entries {
		requests.Go(func() error {
			errs[i] = c.send(ctx, "insert", key, func(s *store) { s.insertLocked(key, e) })
			return nil
		})
	}
	_ = requests.Wait() // The errors are in errs.
	return errs
}

func (c *client) Find(ctx context.Context, key string, ids []string) (map[string]row, error) {
	found := map[string]row{}
	for part := range slices.Chunk(ids, c.rowsPerRequest()) {
		err := c.send(ctx, "find", key, func(s *store) {
			for _, id := range part {
				if r, exists := s.rows[input{key, id}]; exists {
					found[id] = r
				}
			}
		})
		if err != nil {
			return nil, err
		}
	}
	return found, nil
}

func (c *client) PendingKeys(ctx context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		var records map[string]storedRecord
		err := c.send(ctx, "list", "", func(s *store) { records = maps.Clone(s.records) })
		if err != nil {
			yield("", err)
			return
		}

		for _, key := range slices.Sorted(maps.Keys(records)) {
			if records[key].pending && !yield(key, nil) {
				return
			}
		}
	}
}
