// Package atomictable lets the conformance suite reach the request that was given to outbox.Atomic.
package atomictable

import "context"

// Commit is that request. Entry is an outbox.Entry.
type Commit[Entry any] func(ctx context.Context, key, token string, body []byte, entries []Entry) (next string, err error)

// Table is the result of outbox.Atomic. A type that embeds that result has only the methods of an outbox.Table.
type Table[Entry any] interface {
	// AtomicCommit returns the user's function as it is.
	AtomicCommit() Commit[Entry]
}
