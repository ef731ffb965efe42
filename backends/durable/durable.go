// Package durable builds typed stores on an [Engine], a database's byte-level interface.
//
// [Store] has one view object per record, [RowStore] one view row per entry, and [LogStore] keeps
// logs on a [LogEngine]. They implement the interfaces of package backends and are the same types
// for every database.
//
//	store := durable.New[string](db.Kind("accounts"), totals)
//
// # Encoding
//
// Keys are stored as text, and bodies, views and rows as JSON; see package codec. [New] and
// [NewRows] panic on a type that would lose data. A value that would not round-trip fails with
// [backends.ErrInvalid] before anything is written. [NewWith] and [NewRowsWith] take custom codecs.
//
// A record is read and written whole: keep it small, or use a log.
//
// # Callbacks
//
// Codecs and the functions that derive views and rows run on the caller's goroutine before anything
// is sent. If one panics, nothing is written.
package durable

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"regexp"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/failure"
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
// The optional interfaces are [TurnEngine], [StopReporter], [CongestionReporter], [SharingReporter]
// and [Copier].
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

var kindName = regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}$`)

// table has the records of a store, and the methods that need no view. It translates between the caller's
// types and the engine's text and bytes. It is immutable and caches nothing, so the engine holds all state
// and is the only judge of a fence.
type table[K comparable, B any] struct {
	engine Engine
	keys   codec.Codec[K, string]
	bodies codec.Codec[B, []byte]
}

func newTable[K comparable, B any](engine Engine, keys codec.Codec[K, string], bodies codec.Codec[B, []byte]) table[K, B] {
	if engine == nil {
		panic("durable: engine is nil")
	}
	return table[K, B]{
		engine: engine,
		keys:   codec.Checked(orDefault("Keys", keys, codec.Text[K])),
		bodies: orDefault("Bodies", bodies, codec.JSON[B]),
	}
}

// orDefault returns c, or the default if c is the zero value. It makes the default only then,
// because that panics for some types.
func orDefault[T, Stored any](name string, c codec.Codec[T, Stored], byDefault func() codec.Codec[T, Stored]) codec.Codec[T, Stored] {
	switch {
	case c.Encode == nil && c.Decode == nil:
		return byDefault()
	case c.Encode == nil || c.Decode == nil:
		panic(fmt.Sprintf("durable: the codec of %s has only one of Encode and Decode", name))
	}
	return c
}

// Read returns the record of key, or the zero record if there is none.
func (t *table[K, B]) Read(ctx context.Context, key K) (record backends.Record[B], err error) {
	text, err := t.begin(ctx, "read", key)
	if err != nil {
		return record, err
	}
	var stored StoredRecord
	readInTurn(ctx, t.engine, text, func() bool {
		stored, err = t.engine.Read(ctx, text)
		return stored.Contended
	})
	if err != nil || stored.Fence == 0 {
		return record, named(ctx, "read", key, err)
	}
	body, err := t.bodies.Decode(stored.Body)
	if err != nil {
		return record, undecodable("read", key, err)
	}
	return backends.Record[B]{Body: body, Fence: stored.Fence, Behind: stored.Behind, Refused: stored.Refused()}, nil
}

// Commit stores the body of next if the store still holds read, and fails with
// [backends.ErrConflict] otherwise. It returns the record as stored, with its new fence. The marker
// is set if next has it or if it was set before, because a commit never clears a marker.
func (t *table[K, B]) Commit(ctx context.Context, key K, read, next backends.Record[B]) (backends.Record[B], error) {
	var none backends.Record[B]
	text, err := t.begin(ctx, "commit", key)
	if err != nil {
		return none, err
	}
	body, err := blob(t.bodies, func() B { return next.Body })
	if err != nil {
		return none, refused("commit", key, err)
	}
	stored, err := t.engine.Commit(ctx, text, read.Fence, StoredRecord{Behind: next.Behind, Body: body})
	if err != nil {
		return none, named(ctx, "commit", key, err)
	}
	return backends.Record[B]{Body: next.Body, Fence: stored.Fence, Behind: stored.Behind, Refused: read.Refused.Reopened()}, nil
}

// PendingKeys yields the keys of pending records that are not parked. It reads them page by page,
// and holds no connection or lock of the database while it yields.
func (t *table[K, B]) PendingKeys(ctx context.Context) iter.Seq2[K, error] {
	return t.list(ctx, PendingKeys)
}

// Lag returns the number of pending records, the age of the oldest, and the number of parked
// records. Its cost grows only with those numbers.
func (t *table[K, B]) Lag(ctx context.Context) (backends.Lag, error) {
	return lagOf(ctx, t.engine.Lag)
}

func lagOf(ctx context.Context, read func(context.Context) (backends.Lag, error)) (backends.Lag, error) {
	if err := backends.Ended(ctx, "lag", nil); err != nil {
		return backends.Lag{}, err
	}
	lag, err := read(ctx)
	return lag, named(ctx, "lag", nil, err)
}

// Keys yields the keys that the store holds. It reads them page by page, and holds no connection or
// lock of the database while it yields.
func (t *table[K, B]) Keys(ctx context.Context) iter.Seq2[K, error] { return t.list(ctx, AllKeys) }

// list yields an error for a key that it cannot decode, and goes on with the next key. If it cannot
// read a page, it yields the error and ends.
func (t *table[K, B]) list(ctx context.Context, of Listing) iter.Seq2[K, error] {
	return list(ctx, t.keys, func(from string) ([]string, string, error) { return t.engine.List(ctx, of, from) })
}

// list yields the keys of all pages. It yields an error for a key that it cannot decode and goes
// on. A page that it cannot read is the last.
func list[K comparable](ctx context.Context, keys codec.Codec[K, string], page func(from string) (texts []string, next string, err error)) iter.Seq2[K, error] {
	return func(yield func(K, error) bool) {
		var none K
		for from, first := "", true; first || from != ""; first = false {
			err := backends.Ended(ctx, "list", nil)
			var texts []string
			if err == nil {
				texts, from, err = page(from)
			}
			if err != nil {
				yield(none, named(ctx, "list", nil, err))
				return
			}
			for _, text := range texts {
				key, err := keys.Decode(text)
				if err != nil {
					key, err = none, undecodable("list", text, err)
				}
				if !yield(key, err) {
					return
				}
			}
		}
	}
}

// Delete removes the record of key and its view, in one transaction, if the store still holds read.
// It fails with [backends.ErrConflict] otherwise, and also if read is the zero record.
//
// The store forgets the idempotency keys of a deleted record. If an entry is submitted again, for
// example by a client that did not get the reply, it is applied as a new one and the key exists
// again. So delete a key only when it receives no more submissions.
//
// A [RowStore.Put] after Delete writes its rows, and they stay. A [RowStore.ProjectRows] fails and
// writes none, unless some of its rows are rejected permanently.
func (t *table[K, B]) Delete(ctx context.Context, key K, read backends.Record[B]) error {
	return t.fenced(ctx, "delete", key, read.Fence, func(text string) error {
		return t.engine.Delete(ctx, text, read.Fence)
	})
}

// fenced calls write for a record that must exist. It fails with a conflict for fence 0, which is
// that of a key that the store does not hold.
func (t *table[K, B]) fenced(ctx context.Context, op string, key K, fence backends.Fence, write func(text string) error) error {
	text, err := t.begin(ctx, op, key)
	if err != nil {
		return err
	}
	if fence == 0 {
		return &backends.Error{Op: op, Key: key, Class: backends.ErrConflict}
	}
	return named(ctx, op, key, write(text))
}

// begin returns the text of key, or an error if ctx has ended or the key cannot be encoded.
func (t *table[K, B]) begin(ctx context.Context, op string, key K) (string, error) {
	return begin(ctx, op, t.keys, key)
}

// begin returns the text of key, unless ctx has ended.
func begin[K comparable](ctx context.Context, op string, keys codec.Codec[K, string], key K) (string, error) {
	if ctx.Err() != nil { // Otherwise key would be allocated for nothing.
		return "", backends.Ended(ctx, op, key)
	}
	text, err := encode(keys, func() K { return key })
	if err != nil {
		return "", refused(op, key, err)
	}
	return text, nil
}

// named returns an engine's error with the operation and the key. If the outcome is unknown and ctx
// has ended, it returns the error of ctx as the cause.
func named(ctx context.Context, op string, key any, err error) error {
	if err == nil {
		return nil
	}
	e := &backends.Error{Op: op, Key: key, Class: backends.ErrUnknown, Err: err}
	if known, ok := errors.AsType[*backends.Error](err); ok {
		e.Class, e.Err = known.Class, known.Err
	}
	if ended := backends.Ended(ctx, op, key); ended != nil && errors.Is(e.Class, backends.ErrUnknown) {
		return ended
	}
	return e
}

// refused returns the error of an operation that was not sent to the engine, because it was given
// something that cannot be stored.
func refused(op string, key any, err error) error {
	return &backends.Error{Op: op, Key: key, Class: backends.ErrRefused, Err: fmt.Errorf("%w: %w", backends.ErrInvalid, err)}
}

// undecodable returns the error for something stored that this build cannot decode.
func undecodable(op string, key any, err error) error {
	return &backends.Error{Op: op, Key: key, Class: backends.ErrRefused, Err: fmt.Errorf("%w: %w", backends.ErrUndecodable, err)}
}

// encode encodes what make returns. If one of the user's functions panics, it returns that as an
// error: here it is known that nothing was sent yet, and callers could not tell any more.
func encode[T, Stored any](c codec.Codec[T, Stored], make func() T) (stored Stored, err error) {
	defer failure.Recover(&err)
	return c.Encode(make())
}

// blob is encode for bytes. It never returns nil without an error, because a codec may encode an
// empty value as nil, and engines take nil for no value.
func blob[T any](c codec.Codec[T, []byte], make func() T) ([]byte, error) {
	b, err := encode(c, make)
	if b == nil {
		b = []byte{}
	}
	return b, err
}
