package sharedkey

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/schedule"
)

// key is the only key of the store.
const key = "busy"

// entry has the ID of an input, and as its row the number of inputs that were applied before it.
type entry = outbox.Entry[int]

var (
	errConflict  = &backends.Error{Op: "write", Class: backends.ErrConflict}
	errLostReply = &backends.Error{Op: "write", Class: backends.ErrUnknown, Err: errors.New("the reply is lost")}
)

// store is a remote store in memory, with one record and a row for each input.
type store struct {
	lostReplies float64 // The share of the record's successful writes whose reply is lost.
	outage      outage  // Of the view.

	requests atomic.Int64 // All that were sent, whatever their replies.

	// mu guards all fields below.
	mu      sync.Mutex
	random  *rand.Rand
	body    []byte
	token   string
	pending bool
	writes  int // It makes the tokens.
	rows    map[string]int
	view    view
}

func newStore(seed uint64, lostReplies float64) *store {
	return &store{lostReplies: lostReplies, random: rand.New(rand.NewPCG(seed, 0)), rows: map[string]int{}}
}

// vary returns a random duration with this mean, from a log-normal distribution. One in a hundred is over 2.8 times the mean.
func (s *store) vary(mean time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()

	const sigma = 0.5
	return time.Duration(float64(mean) * math.Exp(sigma*s.random.NormFloat64()-sigma*sigma/2))
}

// swapLocked replaces the record if it still has this token and none of the entries has a row, and then inserts those.
func (s *store) swapLocked(token string, body []byte, pending bool, entries []entry) (next string, err error) {
	if token != s.token || slices.ContainsFunc(entries, s.hasRowLocked) {
		return "", errConflict
	}

	s.writes++
	s.token = strconv.Itoa(s.writes)
	s.body = body
	s.pending = pending
	s.insertLocked(entries)
	s.view.noteCommit(len(entries))

	if s.random.Float64() < s.lostReplies {
		return "", errLostReply
	}
	return s.token, nil
}

func (s *store) insertLocked(entries []entry) {
	for _, e := range entries {
		if !s.hasRowLocked(e) {
			s.rows[e.ID] = e.Row
		}
	}
}

func (s *store) findLocked(ids []string) map[string]int {
	found := map[string]int{}
	for _, id := range ids {
		if row, exists := s.rows[id]; exists {
			found[id] = row
		}
	}
	return found
}

func (s *store) hasRowLocked(e entry) bool {
	_, exists := s.rows[e.ID]
	return exists
}

func (s *store) isPending() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.pending
}

// check fails unless the state counts each row once, the rows have all numbers below it, and each answer is its input's row.
func (s *store) check(answers map[string]int) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	count, err := decodeCount(s.body)
	if err != nil {
		return err
	}
	if count != len(s.rows) {
		return fmt.Errorf("the state counts %d inputs, but there are %d rows", count, len(s.rows))
	}

	taken := make([]bool, count)
	for id, row := range s.rows {
		if row >= count || taken[row] {
			return fmt.Errorf("input %s has the row %d, which is taken or beyond the state", id, row)
		}
		taken[row] = true
	}

	for id, answer := range answers {
		if row, exists := s.rows[id]; !exists || row != answer {
			return fmt.Errorf("input %s has got the answer %d, which is not its row", id, answer)
		}
	}
	return nil
}

// encodeCount returns a record in the form that an outbox has too.
func encodeCount(count int) []byte { return fmt.Appendf(nil, `{"state":%d}`, count) }

func decodeCount(body []byte) (int, error) {
	if body == nil {
		return 0, nil
	}

	var record struct{ State int }
	err := json.Unmarshal(body, &record)
	return record.State, err
}

// client is the store as one process sees it. It is an [outbox.Table].
type client struct {
	store     *store
	roundTrip time.Duration // The mean.
	viewTime  time.Duration // The mean time of a projection that meets no other writer.

	// lastWritten is the guess of a fold. A process runs one batch at a time, so it needs no lock.
	lastWritten record
}

// send makes a request of the usual duration.
func (c *client) send(ctx context.Context, apply func(*store) error) error {
	return c.sendTaking(ctx, c.roundTrip, apply)
}

// sendTaking makes a request, and runs apply under the store's lock when half of its time has passed.
func (c *client) sendTaking(ctx context.Context, mean time.Duration, apply func(*store) error) error {
	c.store.requests.Add(1)

	oneWay := c.store.vary(mean) / 2
	if err := schedule.Sleep(ctx, oneWay); err != nil {
		return err
	}

	c.store.mu.Lock()
	reply := apply(c.store)
	c.store.mu.Unlock()

	if err := schedule.Sleep(ctx, oneWay); err != nil {
		return err
	}
	return reply
}

func (c *client) Get(ctx context.Context, _ string) (body []byte, token string, err error) {
	err = c.send(ctx, func(s *store) error {
		body, token = s.body, s.token
		return nil
	})
	return body, token, err
}

func (c *client) Swap(ctx context.Context, _, token string, body []byte, pending bool) (next string, err error) {
	err = c.send(ctx, func(s *store) (reply error) {
		next, reply = s.swapLocked(token, body, pending, nil)
		return reply
	})
	return next, err
}

// swapWithRows is the commit of [outbox.Atomic].
func (c *client) swapWithRows(ctx context.Context, _, token string, body []byte, entries []entry) (next string, err error) {
	err = c.send(ctx, func(s *store) (reply error) {
		next, reply = s.swapLocked(token, body, false, entries)
		return reply
	})
	return next, err
}

func (c *client) Insert(ctx context.Context, _ string, entries []entry) []error {
	err := c.send(ctx, func(s *store) error {
		s.insertLocked(entries)
		return nil
	})
	return slices.Repeat([]error{err}, len(entries))
}

func (c *client) Find(ctx context.Context, _ string, ids []string) (found map[string]int, err error) {
	err = c.send(ctx, func(s *store) error {
		found = s.findLocked(ids)
		return nil
	})
	return found, err
}

func (c *client) PendingKeys(ctx context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		var pending bool
		err := c.send(ctx, func(s *store) error {
			pending = s.pending
			return nil
		})
		if err != nil || pending {
			yield(key, err)
		}
	}
}
