package quota

import (
	"context"
	"errors"
	"iter"
	"maps"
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
	latency     time.Duration // The mean of a round trip.
	allowance   *rate.Limiter // The store refuses the requests beyond it.
	bulkInserts bool          // An Insert takes one request, and not one for each row.

	// mu guards all fields below.
	mu       sync.Mutex
	random   *rand.Rand
	records  map[string]storedRecord
	rows     map[input]row
	writes   int            // It makes the tokens.
	requests map[string]int // Those that were served, by their kind.
	refused  int
}

func newStore(latency time.Duration, seed uint64) *store {
	return &store{
		latency:   latency,
		allowance: unlimited(),
		random:    rand.New(rand.NewPCG(seed, 0)),
		records:   map[string]storedRecord{},
		rows:      map[input]row{},
		requests:  map[string]int{},
	}
}

func unlimited() *rate.Limiter { return rate.NewLimiter(rate.Inf, 0) }

// oneWay returns how long a request or its reply travels: half of the latency, give or take a fifth.
func (s *store) oneWay() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()

	share := 0.4 + 0.2*s.random.Float64()
	return time.Duration(share * float64(s.latency))
}

// client is the store as one process sees it, behind a rate limiter. It is an [outbox.Table].
type client struct {
	store   *store
	limiter *rate.Limiter
	resend  resender
}

func (s *store) connect(requestsPerSecond float64) *client {
	return &client{s, rate.NewLimiter(rate.Limit(requestsPerSecond), burst), neverResend}
}

// errThrottled is the status 429, without a Retry-After.
var errThrottled = errors.New("too many requests")

// send makes a request. If the store serves it, apply runs under the store's lock.
func (c *client) send(ctx context.Context, kind string, apply func(s *store)) error {
	_, err := c.resend(ctx, func(ctx context.Context) (struct{}, error) { return struct{}{}, c.sendOnce(ctx, kind, apply) })
	return err
}

// sendOnce waits for the limiter, and makes one attempt.
func (c *client) sendOnce(ctx context.Context, kind string, apply func(s *store)) error {
	if err := c.limiter.Wait(ctx); err != nil {
		return &backends.Error{Op: kind, Class: backends.ErrRefused, Err: err}
	}
	time.Sleep(c.store.oneWay())
	err := c.store.serve(kind, apply)
	time.Sleep(c.store.oneWay())
	return err
}

func (s *store) serve(kind string, apply func(s *store)) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if !s.allowance.Allow() {
		s.refused++
		return &backends.Error{Op: kind, Class: backends.ErrRefused, Err: errThrottled}
	}
	s.requests[kind]++
	apply(s)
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
	err = c.send(ctx, "get", func(s *store) { found = s.records[key] })
	return found.body, found.token, err
}

func (c *client) Swap(ctx context.Context, key, token string, body []byte, pending bool) (next string, err error) {
	err = c.send(ctx, "swap", func(s *store) { next = s.swapLocked(key, token, body, pending) })
	if err == nil && next == "" {
		return "", &backends.Error{Op: "swap", Class: backends.ErrConflict}
	}
	return next, err
}

// swapWithRows is the request of [outbox.Atomic].
func (c *client) swapWithRows(ctx context.Context, key, token string, body []byte, entries []entry) (next string, err error) {
	err = c.send(ctx, "transaction", func(s *store) {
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
	if c.store.bulkInserts {
		err := c.send(ctx, "insert", func(s *store) { s.insertLocked(key, entries...) })
		return slices.Repeat([]error{err}, len(entries))
	}

	errs := make([]error, len(entries))

	var requests errgroup.Group
	requests.SetLimit(insertsAtOnce)
	for i, e := range entries {
		requests.Go(func() error {
			errs[i] = c.send(ctx, "insert", func(s *store) { s.insertLocked(key, e) })
			return nil
		})
	}
	_ = requests.Wait() // The errors are in errs.
	return errs
}

func (c *client) Find(ctx context.Context, key string, ids []string) (map[string]row, error) {
	found := map[string]row{}
	err := c.send(ctx, "find", func(s *store) {
		for _, id := range ids {
			if r, exists := s.rows[input{key, id}]; exists {
				found[id] = r
			}
		}
	})
	return found, err
}

func (c *client) PendingKeys(ctx context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		var records map[string]storedRecord
		err := c.send(ctx, "list", func(s *store) { records = maps.Clone(s.records) })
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
