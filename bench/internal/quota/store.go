package quota

import (
	"context"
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
	latency time.Duration // The mean of a round trip.

	// mu guards all fields below.
	mu       sync.Mutex
	random   *rand.Rand
	records  map[string]storedRecord
	rows     map[input]row
	writes   int            // It makes the tokens.
	requests map[string]int // By their kind.
}

func newStore(latency time.Duration, seed uint64) *store {
	return &store{
		latency:  latency,
		random:   rand.New(rand.NewPCG(seed, 0)),
		records:  map[string]storedRecord{},
		rows:     map[input]row{},
		requests: map[string]int{},
	}
}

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
}

func (s *store) connect(requestsPerSecond float64) *client {
	return &client{s, rate.NewLimiter(rate.Limit(requestsPerSecond), burst)}
}

// send waits for the limiter, and makes one request. apply runs under the store's lock.
func (c *client) send(ctx context.Context, kind string, apply func(s *store)) error {
	if err := c.limiter.Wait(ctx); err != nil {
		return &backends.Error{Op: kind, Class: backends.ErrRefused, Err: err}
	}
	time.Sleep(c.store.oneWay())

	c.store.mu.Lock()
	c.store.requests[kind]++
	apply(c.store)
	c.store.mu.Unlock()

	time.Sleep(c.store.oneWay())
	return nil
}

func (c *client) Get(ctx context.Context, key string) (body []byte, token string, err error) {
	var found storedRecord
	err = c.send(ctx, "get", func(s *store) { found = s.records[key] })
	return found.body, found.token, err
}

func (c *client) Swap(ctx context.Context, key, token string, body []byte, pending bool) (next string, err error) {
	err = c.send(ctx, "swap", func(s *store) {
		if s.records[key].token == token {
			s.writes++
			next = strconv.Itoa(s.writes)
			s.records[key] = storedRecord{body, next, pending}
		}
	})
	if err == nil && next == "" {
		return "", &backends.Error{Op: "swap", Class: backends.ErrConflict}
	}
	return next, err
}

// Insert takes one request for each row.
func (c *client) Insert(ctx context.Context, key string, entries []entry) []error {
	errs := make([]error, len(entries))

	var requests errgroup.Group
	requests.SetLimit(insertsAtOnce)
	for i, e := range entries {
		requests.Go(func() error {
			errs[i] = c.send(ctx, "insert", func(s *store) {
				if _, exists := s.rows[input{key, e.ID}]; !exists {
					s.rows[input{key, e.ID}] = e.Row
				}
			})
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
