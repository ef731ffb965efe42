// Package rowstore has the optional interfaces with which package outbox and ferryctl page and expire the rows of a
// bundled engine. Find them with durable.As. Their methods follow the rules of durable.Engine for contexts, bytes and errors.
package rowstore

import "context"

// The bounds of one call of [Remover].RemoveUnchanged.
const (
	// MaxRemovedRows bounds its rows.
	MaxRemovedRows = 500
	// MaxRemovedBytes bounds their keys, IDs and bodies together, unless there is only one row.
	MaxRemovedBytes = 1 << 20
)

// Row is a stored row.
type Row struct {
	Key, ID string
	Body    []byte

	// Seq never changes while the row exists. For a [Pager] it is positive, and ascends strictly in the order of the
	// engine's Rows. Another engine may use any number that tells the row from a later one with its ID, or zero.
	Seq int64

	// Err says why a [KeyReader] or a [TableReader] cannot decode the row. Only Key is then reliable.
	Err error
}

// Range selects rows of one key.
type Range struct {
	// From and To are the lowest and the highest Seq. From is positive.
	From, To int64
	// NewestFirst starts at To and descends.
	NewestFirst bool
	// Limit is the most rows to return. Zero means all.
	Limit int
	// OmitBodies leaves each Body nil.
	OmitBodies bool
}

// Remover is an engine that can remove rows without the fences of their records.
type Remover interface {
	// RemoveUnchanged removes those of rows that are still stored with the same Seq and Body, and returns how many it has
	// removed. With an error, that is the least number. The rows are distinct, and may be of several keys. Those of each key
	// are in order, and if they take several transactions, the oldest go first.
	//
	// It changes no fence, succeeds while the keys are written all the time, and makes no other call fail. It may leave
	// out a row that another transaction is removing.
	RemoveUnchanged(ctx context.Context, rows []Row) (int, error)
}

// Pager is an engine whose database can sort the rows of a key. It is also a durable.RowFinder and a [Surveyor].
type Pager interface {
	Remover

	// PageRows returns the rows of key that are in r, in its order. Its memory depends only on the result, and with the index,
	// so does its time.
	PageRows(ctx context.Context, key string, r Range) ([]Row, error)

	// CountRows returns the number of rows of key, without fetching them.
	CountRows(ctx context.Context, key string) (int, error)

	// RowsIndexed reports whether PageRows has an index that it can use.
	RowsIndexed(ctx context.Context) (bool, error)

	// IndexRows creates that index, for all kinds, unless it exists. It finishes or replaces what an interrupted call has left, and
	// several processes may call it at once. Only ctx limits its time.
	IndexRows(ctx context.Context) error
}
