package durable

import (
	"context"
	"fmt"
	"regexp"

	"github.com/goferry/goferry/backends"
)

// StoredRecord is a record as an engine stores it. Fence is its version token, and is 0 if the key
// does not exist. Behind is its marker: the dirty flag that says that the view is pending.
type StoredRecord struct {
	Fence  backends.Fence
	Behind bool
	Body   []byte
	// Refusal and Parked are what Refuse has stored. Commit ignores them in its argument and does
	// not set them in its result.
	Refusal string
	Parked  bool
	// Contended says that writers are taking turns on the key: see [TurnEngine].
	Contended bool
}

// StoredRow is a row as an engine keeps it.
type StoredRow struct {
	ID   string
	Body []byte
}

// Listing says which keys [Engine].List lists.
type Listing int

const (
	// AllKeys are the keys of all records.
	AllKeys Listing = iota
	// PendingKeys are the keys of pending records that are not parked.
	PendingKeys
	// ParkedKeys are the keys of parked records.
	ParkedKeys
)

// Engine stores the records of one kind (namespace) in a database. Its methods are safe for
// concurrent use, and return soon after their context ends. The bodies passed to them are never
// nil. Neither side modifies bytes that it has passed or returned, and the other may keep them: copy
// what the driver reuses or unmaps.
//
// Errors should be [*backends.Error]s with a class and a cause. The stores of this package add the
// operation and the key, and treat any other error as an unknown outcome.
//
// The package documentation lists the optional interfaces that an engine may add.
type Engine interface {
	// Read returns the record of key. It sees every write that had returned before Read was called.
	Read(ctx context.Context, key string) (StoredRecord, error)

	// Commit stores the body and the marker of next if the record of key has this fence, and fails
	// with [backends.ErrConflict] otherwise. It returns the record as stored, with its new fence.
	// It never clears a marker. It unparks a parked record, which keeps its refusal.
	Commit(ctx context.Context, key string, fence backends.Fence, next StoredRecord) (StoredRecord, error)

	// Refuse stores refusal, a text that describes a permanent failure of the view, or removes it
	// if refusal is "". parked says whether the record is parked from now on, and is never true
	// without a refusal. Refuse fails with [backends.ErrConflict] unless the record of key has this
	// nonzero fence and is pending.
	Refuse(ctx context.Context, key string, fence backends.Fence, refusal string, parked bool) error

	// Settle clears the marker and the refusal if the record of key has this nonzero fence, and
	// fails with [backends.ErrConflict] otherwise. In the same transaction it stores view, unless
	// that is nil, and the rows that the view does not have yet.
	//
	// If the rows do not fit into one transaction, Settle may use several. Each must compare the
	// fence, and the last clears the marker. If one fails, the rows of the earlier ones stay and
	// the marker is unchanged.
	Settle(ctx context.Context, key string, fence backends.Fence, view []byte, rows []StoredRow) error

	// Put stores the rows that the view does not have yet. It is atomic, unless they do not fit
	// into one transaction.
	Put(ctx context.Context, key string, rows []StoredRow) error

	// Delete removes the record of key, its view and its rows if the record has this nonzero fence,
	// and fails with [backends.ErrConflict] otherwise.
	Delete(ctx context.Context, key string, fence backends.Fence) error

	// View returns the view of key, or nil if there is none.
	View(ctx context.Context, key string) ([]byte, error)

	// Present returns the ids that have a row in the view of key, in any order.
	Present(ctx context.Context, key string, ids []string) ([]string, error)

	// Rows returns the rows of key, in the order in which they were first stored.
	Rows(ctx context.Context, key string) ([]StoredRow, error)

	// RemoveRows removes the rows of key with these ids if the record of key has this nonzero
	// fence, and fails with [backends.ErrConflict] otherwise. The record and its fence do not
	// change. If it takes several transactions, each compares the fence.
	RemoveRows(ctx context.Context, key string, fence backends.Fence, ids []string) error

	// Lag returns the number of pending records, the age of the oldest, and the number of parked
	// records. It reads only the markers.
	Lag(ctx context.Context) (backends.Lag, error)

	// List returns one page of the keys, in an order that the engine chooses. The first page begins
	// with from = "". next is the value of from for the page that follows, and "" after the last
	// page.
	List(ctx context.Context, of Listing, from string) (keys []string, next string, err error)
}

// CheckKind panics unless name is valid for a kind in every database: 1 to 64 ASCII letters,
// digits, dashes, dots and underscores. It is for authors of engines.
func CheckKind(name string) {
	if !kindName.MatchString(name) {
		panic(fmt.Sprintf("durable: %q does not name a kind: it takes 1 to 64 letters, digits, dashes, dots and underscores", name))
	}
}

// kindName matches the names that CheckKind accepts.
var kindName = regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}$`)
