package perrow

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
)

type entry struct {
	ID      string `json:"id"`
	Account string `json:"account"`
	Cents   int64  `json:"cents"`
}

func (e entry) id() string  { return e.ID }
func (e entry) key() string { return e.Account }

// newEntry returns an entry whose ID has the form of a random UUID.
func newEntry(account string) entry {
	id := fmt.Sprintf("%08x-%04x-%04x-%04x-%012x", rand.Uint32(), rand.N(1<<16), rand.N(1<<16), rand.N(1<<16), rand.Uint64()>>16)
	return entry{ID: id, Account: account, Cents: 1234}
}

type statement struct {
	Entries int   `json:"entries"`
	Cents   int64 `json:"cents"`
}

type receipt struct {
	Number int   `json:"n" db:"n"`
	Cents  int64 `json:"c"`
}

func book(s statement, e entry) (statement, receipt, error) {
	return statement{Entries: s.Entries + 1, Cents: s.Cents + e.Cents}, receipt{Number: s.Entries, Cents: e.Cents}, nil
}

// ledger is an open contender.
type ledger struct {
	// book returns once the entry is durable and in the view.
	book  func(context.Context, entry) error
	close func() error
}

// bookToEach books so many entries to each key, one after another, and returns their number.
func (l ledger) bookToEach(ctx context.Context, keys []string, perKey int) (int, error) {
	return perKey * len(keys), forEachKey(keys, func(key string) (err error) {
		for range perKey {
			err = errors.Join(err, l.book(ctx, newEntry(key)))
		}
		return err
	})
}

// forEachKey calls do for 64 keys at a time. With thousands of keys, one at a time would take longer than the round.
func forEachKey(keys []string, do func(key string) error) error {
	for some := range slices.Chunk(keys, 64) {
		errs := make([]error, len(some))
		var calls sync.WaitGroup
		for i, key := range some {
			calls.Go(func() { errs[i] = do(key) })
		}
		calls.Wait()

		if err := errors.Join(errs...); err != nil {
			return err
		}
	}
	return nil
}
