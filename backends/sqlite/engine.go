package sqlite

import (
	"context"
	"database/sql"
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

// Kind returns the engine of the records and logs of one kind:
// durable.New[string](db.Kind("accounts"), view). Those of two kinds never meet, whatever their
// keys. Two stores of one kind share its records, so they must be of the same types. Kind panics if
// name is not 1 to 64 letters, digits, dashes, dots or underscores.
func (d *DB) Kind(name string) durable.Kind {
	durable.CheckKind(name)
	return engine{d, name}
}

// engine is the DB for the stores of one kind.
type engine struct {
	*DB
	kind string
}

func (e engine) Read(ctx context.Context, key string) (durable.StoredRecord, error) {
	var record durable.StoredRecord
	var fence int64
	err := e.read[selectRecord].QueryRowContext(ctx, e.kind, key).Scan(&fence, &record.Behind, &record.Refusal, &record.Body)
	record.Fence = backends.Fence(fence)
	record.Parked = !record.Behind && record.Refusal != ""
	record.Behind = record.Behind || record.Parked
	record.Contended = err == nil && e.contended(key)
	return record, e.unlessAbsent(err)
}

func (e engine) Commit(ctx context.Context, key string, fence backends.Fence, next durable.StoredRecord) (durable.StoredRecord, error) {
	stmt, args := updateRecord, []any{leastFence(), next.Behind, now(), next.Body, e.kind, key, int64(fence)}
	if fence == 0 {
		stmt, args = insertRecord, []any{e.kind, key, next.Behind, now(), next.Body, leastFence()}
	}
	var stored int64
	write := func(tx *tx) error { return tx.answer(stmt, args, &stored, &next.Behind) }
	if err := e.do(ctx, key, len(next.Body), write); err != nil {
		return durable.StoredRecord{}, err // A write whose caller left may still be under way, and set both.
	}
	next.Fence = backends.Fence(stored)
	return next, nil
}

// now is the time from which a marker is set.
func now() int64 { return time.Now().UnixMilli() }

func (e engine) Refuse(ctx context.Context, key string, fence backends.Fence, refusal string, parked bool) error {
	return e.do(ctx, key, len(refusal), func(tx *tx) error {
		return tx.fenced(putRefusal, e.kind, key, int64(fence), parked, refusal, now())
	})
}

func (e engine) Settle(ctx context.Context, key string, fence backends.Fence, view []byte, rows []durable.StoredRow) error {
	return e.do(ctx, key, max(len(view), largest(rows)), func(tx *tx) error {
		if err := tx.fenced(clearMarker, e.kind, key, int64(fence)); err != nil {
			return err
		}
		if view != nil {
			if _, err := tx.changed(putView, view, e.kind, key); err != nil {
				return err
			}
		}
		return tx.insert(e.kind, key, rows)
	})
}

func (e engine) Put(ctx context.Context, key string, rows []durable.StoredRow) error {
	return e.do(ctx, key, largest(rows), func(tx *tx) error { return tx.insert(e.kind, key, rows) })
}

// Delete deletes only the record. A trigger deletes its view and its rows, also if another program
// deletes the record.
func (e engine) Delete(ctx context.Context, key string, fence backends.Fence) error {
	return e.do(ctx, key, 0, func(tx *tx) error { return tx.fenced(deleteRecord, e.kind, key, int64(fence)) })
}

// overhead is an upper bound for the bytes that SQLite adds to the texts and bodies in a row of a
// table.
const overhead = 100

func largest(rows []durable.StoredRow) int {
	size := 0
	for _, r := range rows {
		size = max(size, len(r.ID)+len(r.Body))
	}
	return size
}

// do hands a write to the writing goroutine and waits for its transaction. A context that ends
// interrupts the wait, never the transaction: it has neighbours. They are also why a write is
// refused here if the largest that it stores beside the key is too large: each write that fails in
// a transaction makes the others run again. views are those that w runs.
func (e engine) do(ctx context.Context, key string, largest int, w write, views ...guardedView) error {
	if len(e.kind)+len(key)+largest > e.maxRow-overhead {
		return &backends.Error{Class: backends.ErrRefused, Err: backends.ErrTooLarge}
	}
	group := e.group
	for _, view := range views {
		if view.paused != nil {
			return view.paused
		}
		if view.apart {
			group = e.alone
		}
	}
	e.stuck.pending.Add(1)
	defer e.stuck.pending.Add(-1)
	return classify(group.Do(ctx, w))
}

func (e engine) View(ctx context.Context, key string) ([]byte, error) {
	var view []byte
	err := e.read[selectView].QueryRowContext(ctx, e.kind, key).Scan(&view)
	switch {
	case err != nil:
		return nil, e.unlessAbsent(err)
	case view == nil:
		view = []byte{} // The driver returns nil for a blob without bytes.
	}
	return view, nil
}

func (e engine) Present(ctx context.Context, key string, ids []string) ([]string, error) {
	var present []string
	for args := range lookups(ids, e.kind, key) {
		found, err := column[string](ctx, e, selectPresent, args...)
		if err != nil {
			return nil, err
		}
		present = append(present, found...)
	}
	return present, nil
}

// lookups yields the arguments of as many statements as it takes to look for ids: each has the two
// of the owner first.
func lookups(ids []string, owner ...any) iter.Seq[[]any] {
	return func(yield func([]any) bool) {
		for chunk := range slices.Chunk(ids, presentAtOnce) {
			args := make([]any, len(owner)+presentAtOnce) // Nil, which no identity is, fills the statement.
			copy(args, owner)
			for i, id := range chunk {
				args[len(owner)+i] = id
			}
			if !yield(args) {
				return
			}
		}
	}
}

func (e engine) Rows(ctx context.Context, key string) ([]durable.StoredRow, error) {
	return table(ctx, e, func(r *durable.StoredRow) []any { return []any{&r.ID, &r.Body} }, selectRows, e.kind, key)
}

func (e engine) RemoveRows(ctx context.Context, key string, fence backends.Fence, ids []string) error {
	return e.do(ctx, key, 0, func(tx *tx) error {
		var held bool
		if err := tx.answer(selectHeld, []any{e.kind, key, int64(fence)}, &held); err != nil {
			return err
		}
		for _, id := range ids {
			if _, err := tx.changed(deleteRow, e.kind, key, id); err != nil {
				return err
			}
		}
		return nil
	})
}

// page is the number of keys that a listing reads at a time.
const page = 256

func (e engine) List(ctx context.Context, of durable.Listing, from string) (keys []string, next string, err error) {
	return e.keys(ctx, [...]statement{selectKeys, selectBehind, selectParked}[of], from)
}

// keys returns one page of the keys that a statement lists in their order.
func (e engine) keys(ctx context.Context, stmt statement, from string) (keys []string, next string, err error) {
	keys, err = column[string](ctx, e, stmt, e.kind, from, page)
	if len(keys) == page {
		next = keys[page-1] + "\x00" // The smallest text that comes after the last key.
	}
	return keys, next, err
}

func (e engine) Lag(ctx context.Context) (backends.Lag, error) { return e.lag(ctx, selectLag, e.kind) }

func (e engine) lag(ctx context.Context, stmt statement, args ...any) (lag backends.Lag, err error) {
	var since int64
	err = e.read[stmt].QueryRowContext(ctx, args...).Scan(&lag.Pending, &since, &lag.Parked, &lag.Entries)
	if err == nil && lag.Pending > 0 {
		lag.Age = max(0, time.Since(time.UnixMilli(since)))
	}
	return lag, e.readFailure(err)
}

// column runs a statement with one column, and returns its values.
func column[T any](ctx context.Context, e engine, stmt statement, args ...any) ([]T, error) {
	return table(ctx, e, func(v *T) []any { return []any{v} }, stmt, args...)
}

// table returns all rows, each as a T with these columns.
func table[T any](ctx context.Context, e engine, columns func(*T) []any, stmt statement, args ...any) ([]T, error) {
	rows, err := e.read[stmt].QueryContext(ctx, args...)
	if err != nil {
		return nil, e.readFailure(err)
	}
	all, err := scan(rows, columns)
	return all, e.readFailure(err)
}

func scan[T any](rows *sql.Rows, columns func(*T) []any) ([]T, error) {
	defer rows.Close()
	var all []T
	for rows.Next() {
		var v T
		if err := rows.Scan(columns(&v)...); err != nil {
			return nil, err
		}
		all = append(all, v)
	}
	return all, rows.Err()
}

// readFailure is classify for a read. If the DB was closed during the read, the cause is ErrClosed.
func (e engine) readFailure(err error) error {
	if err != nil && e.closed.Load() {
		err = ErrClosed
	}
	return classify(err)
}

func (e engine) unlessAbsent(err error) error {
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	}
	return e.readFailure(err)
}
