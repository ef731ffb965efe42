package bundled

import (
	"context"
	"errors"
	"reflect"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
)

// TypedEngine is an engine whose rows are the columns of a user's table. It is a [RoundEngine] for a [TypedRow].
//
// The table's constraints judge the rows, so a refusal of CommitWithRows is the batch's answer. CommitWithRows also takes
// the fence of a pending record, which stays pending. The engine's Commit refuses a new waiting row with [ErrWrapped].
type TypedEngine interface {
	// RowType returns the type whose fields are the columns.
	RowType() reflect.Type
	// Adopted reports whether the table has had rows before their keys had states. It sends no request.
	Adopted() bool
}

// ErrWrapped is the permanent refusal of a [TypedEngine] that a wrapper hides from its outbox.
var ErrWrapped = failure.New("a wrapper hides the transactions of postgres.OpenTable, so the table could not refuse an input: " +
	"give its engine directly to outbox.OnEngine, and that result directly to the outbox; " +
	"for tracing see docs/operations.md#tracing, and for tests docs/testing.md#on-your-table")

// ErrNoPartition is wrapped by a transient refusal of a [TypedEngine] that may concern only some of the rows, and that is
// unlikely to end within a call's retries.
var ErrNoPartition = errors.New("a partition is missing")

// TypedRow is a row that is not encoded.
type TypedRow[Row any] struct {
	ID  string
	Row Row
}

// TableKind is the bundled engine of a kind that may belong to a [TypedEngine]. If it does, the engine only lists records
// and measures their lag, and refuses everything else that concerns records or rows.
type TableKind interface {
	// TableOfRows returns the name of the user's table, or "" for an ordinary kind. It sends no request.
	TableOfRows() string
	// ReadTableRecord returns what the Read of the TypedEngine would.
	ReadTableRecord(ctx context.Context, key string) (durable.StoredRecord, error)
}
