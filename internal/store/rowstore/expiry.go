package rowstore

import "context"

// This file has the interfaces with which an expiry saves requests. It also looks at records, because a settled record, which
// is one whose marker is clear, may still have a copy of its last rows.

const (
	// MaxSurveyedKeys bounds a page of [Surveyor].ListKeys.
	MaxSurveyedKeys = 1000
	// RecordPrefix is the number of bytes after which [Surveyor].RecordPrefixes cuts off a body.
	RecordPrefix = 512
)

// Surveyor is a [Pager] that can look at many keys in one request. The keys of a call are from one page of ListKeys.
//
// Its reads see the writes of this process, and those that had returned before the first page was listed.
type Surveyor interface {
	Pager

	// ListKeys is the engine's List of all keys, but may have longer pages.
	ListKeys(ctx context.Context, from string) (keys []string, next string, err error)

	// OldestRows returns the first row of each key that has one, in any order. A Body of more than maxBody bytes is
	// left empty. Without the index, it may read all rows of the keys, or fail.
	OldestRows(ctx context.Context, keys []string, maxBody int) ([]Row, error)

	// RecordPrefixes returns the beginnings of the records' bodies, by key. It may omit pending records.
	RecordPrefixes(ctx context.Context, keys []string) (map[string][]byte, error)

	// KeysWithRow takes one ID per key, and returns the keys that have the row with their ID, in any order.
	KeysWithRow(ctx context.Context, ids map[string]string) ([]string, error)
}

// FirstPager is a [Surveyor] that reads the first pages of many keys in one request.
//
// It is an interface of its own, and not a parameter of OldestRows, because a store without such a request is faster if
// it reads its keys concurrently.
type FirstPager interface {
	// FirstPages is OldestRows for up to limit rows of each key. Those of one key are from the same moment.
	FirstPages(ctx context.Context, keys []string, limit, maxBody int) ([]Row, error)
}

// ShortKeyReader is a [Surveyor] that reads many keys with few rows in one request, without the index.
//
// PostgreSQL is none, because finding out that a key is long would slow the expiry of such keys by up to a quarter.
type ShortKeyReader interface {
	// ShortKeys returns all rows of keys, in any order. It looks at no more than limit+1 rows of a key. If a key has more than
	// limit, or a Body of more than maxBody bytes, at least one of its rows has an empty Body, and the others may be missing.
	ShortKeys(ctx context.Context, keys []string, limit, maxBody int) ([]Row, error)
}

// KeyReader is an engine that can read the record of a key together with its rows.
type KeyReader interface {
	Remover

	// ReadKey returns the body of the record, or nil, and the rows of key in the order of the engine's Rows.
	ReadKey(ctx context.Context, key string) (record []byte, rows []Row, err error)
}

// Record is a settled record.
type Record struct {
	Key   string
	Fence uint64
	Body  []byte
}

// TableReader is an engine that cannot afford a request per key.
type TableReader interface {
	Remover

	// ReadTables returns the settled records that it can decode, and the rows, which it reads no earlier than the
	// records. Those of each key are in the order of the engine's Rows. It may omit the keys that have no record.
	ReadTables(ctx context.Context) ([]Record, []Row, error)

	// ReplaceBodies commits each Body whose record still has that Fence, and skips the others. The records stay settled. It
	// fails with a conflict if other processes keep overtaking it.
	ReplaceBodies(ctx context.Context, records []Record) error
}
