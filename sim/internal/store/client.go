package store

import (
	"context"

	"github.com/goferry/goferry/backends"
)

// Client is the store as fold and projected use it. It is the function that carries each request to
// the simulated store, and returns when the simulation has performed it.
type Client func(Request) Answer

// Read returns the record of key.
func (c Client) Read(ctx context.Context, key string) (Record, error) {
	a := c(Request{Op: Read, Key: key})
	return a.Record, a.Err
}

// Commit stores the log of next, and returns the record as it is stored.
func (c Client) Commit(ctx context.Context, key string, read, next Record) (Record, error) {
	a := c(Request{Op: Commit, Key: key, Held: read, Log: next.Log})
	return a.Record, a.Err
}

// Project writes the view of held and clears its marker.
func (c Client) Project(ctx context.Context, key string, held Record) error {
	return c(Request{Op: Project, Key: key, Held: held}).Err
}

// Missing returns the entries of held that have no row.
func (c Client) Missing(ctx context.Context, key string, held Record) ([]ID, error) {
	a := c(Request{Op: Missing, Key: key, Held: held})
	return a.Rows, a.Err
}

// Put writes each row by an operation of its own, so that a process can die between two of them.
func (c Client) Put(ctx context.Context, key string, rows []ID) []error {
	errs := make([]error, len(rows))
	for i, row := range rows {
		if errs[i] = backends.Ended(ctx, "put", key); errs[i] == nil {
			errs[i] = c(Request{Op: Put, Key: key, Row: row}).Err
		}
	}
	return errs
}

// Clear clears the marker of held.
func (c Client) Clear(ctx context.Context, key string, held Record) error {
	return c(Request{Op: Clear, Key: key, Held: held}).Err
}
