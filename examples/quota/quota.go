// Package quota shows two ways to use a store that answers 429 beyond its request quota. Run it with go test.
//
// The retries of a pipeline do not cope with a quota. Under overload each batch starts again from its read,
// the reads use the quota up, and hardly any commit follows.
//
// # Retry
//
// [Table] puts throttle.Retry around each request to a small HTTP store. It works with the default lanes, and
// docs/tuning.md#if-the-store-throttles says which limits it suits. Under overload the store keeps refusing
// many requests.
//
// # A limiter
//
// [Limited] waits for a rate limiter, so that the store refuses nothing. Choose it where that page advises a limiter.
// Batches hold their concurrency slots while they wait.
//
// Keep those slots few: set MaxInFlight to the limiter's rate times the mean duration of a request, rounded
// up, plus one. That uses the whole quota. Further batches would only queue at the limiter, also between their
// read and their commit, where another process can overtake them. Inputs that wait for a slot join a batch instead.
package quota

import (
	"context"

	"golang.org/x/time/rate"

	"github.com/goferry/goferry/backends"
)

// Store keeps a number for each key.
type Store interface {
	Read(ctx context.Context, key int) (Record, error)
	Commit(ctx context.Context, key int, read, next Record) (Record, error)
}

// Record is what a [Store] keeps.
type Record = backends.Record[int]

// Limited is a [Store] whose requests stay within a quota.
type Limited struct {
	store   Store
	limiter *rate.Limiter
}

// Limit returns store, limited to this process's share of the quota in requests a second.
func Limit(store Store, quota float64) Limited {
	return Limited{store, rate.NewLimiter(rate.Limit(0.97*quota), 1)}
}

// Read waits for the limiter, and reads.
func (l Limited) Read(ctx context.Context, key int) (Record, error) {
	if err := l.limiter.Wait(ctx); err != nil {
		return Record{}, &backends.Error{Op: "read", Key: key, Class: backends.ErrRefused, Err: err}
	}
	return l.store.Read(ctx, key)
}

// Commit waits for the limiter, and commits.
func (l Limited) Commit(ctx context.Context, key int, read, next Record) (Record, error) {
	if err := l.limiter.Wait(ctx); err != nil {
		return Record{}, &backends.Error{Op: "commit", Key: key, Class: backends.ErrRefused, Err: err}
	}
	return l.store.Commit(ctx, key, read, next)
}
