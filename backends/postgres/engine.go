package postgres

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

// Kind returns the engine for the records and logs of one kind, from which the durable package
// makes a store: durable.New[string](db.Kind("accounts"), view). Those of different kinds do not
// affect each other, even if their keys are equal. Two stores of one kind have the same records, so
// they must have the same types. Kind panics unless name has 1 to 64 ASCII letters, digits, dashes,
// dots and underscores.
func (d *DB) Kind(name string) durable.Kind {
	durable.CheckKind(name)
	return engine{d, name}
}

// engine is the DB for the stores of one kind.
type engine struct {
	*DB
	kind string
}

// check returns an error if the DB is closed, or if PostgreSQL cannot store one of texts as text.
func (e engine) check(texts ...string) error {
	if e.closed.Load() {
		return ErrClosed
	}
	for _, text := range texts {
		if !utf8.ValidString(text) || strings.ContainsRune(text, 0) {
			return errText
		}
	}
	return nil
}

// maxName bounds the bytes of a key and the ID of a row together. An entry of an index has at
// most 2704 bytes, and also has the kind.
const maxName = 2600

func (e engine) checkWrite(key string, size int, ids []string) error {
	err, longest := cmp.Or(e.check(key), e.check(ids...)), 0
	for _, id := range ids {
		longest = max(longest, len(id))
	}
	switch {
	case err != nil:
		return err
	case len(key)+longest > maxName:
		return errName
	case size > maxStatement:
		return errSize
	}
	return nil
}

// write gives op to the group of its sort of writes, and waits for its result.
func write[T rowWrite](ctx context.Context, e engine, g *writes[T], op T, key string, ids []string) error {
	err := e.checkWrite(key, op.size(), ids)
	if err == nil {
		err = g.do(ctx, e.DB, op)
	}
	return classed(ctx, err)
}

func (e engine) Read(ctx context.Context, key string) (durable.StoredRecord, error) {
	op := &recordRead{place: place{e.kind, key}}
	err := e.check(key)
	if err == nil {
		err = e.recordReads.Do(ctx, op)
	}
	if err == nil && op.replicated && op.record.Fence != 0 {
		err = e.confirmRecord(ctx, key)
	}
	if err != nil {
		return durable.StoredRecord{}, classed(ctx, err)
	}
	return op.record, nil
}

func (e engine) Commit(ctx context.Context, key string, fence backends.Fence, next durable.StoredRecord) (durable.StoredRecord, error) {
	op, group := &commitOp{place{e.kind, key}, int64(fence), next}, e.updates
	if fence == 0 {
		group = e.creates
	}
	if err := write(ctx, e, group, op, key, nil); err != nil {
		if errors.Is(err, backends.ErrUnknown) {
			commits, _ := e.unconfirmed.of(key)
			commits.Add(1)
		}
		return durable.StoredRecord{}, err // Not op.record: if ctx has ended, the group may still be setting it.
	}
	return op.record, nil
}

func (e engine) Settle(ctx context.Context, key string, fence backends.Fence, view []byte, rows []durable.StoredRow) error {
	return write(ctx, e, e.settles, &settleOp{place{e.kind, key}, int64(fence), view, rows}, key, idsOf(rows))
}

func idsOf(rows []durable.StoredRow) []string {
	ids := make([]string, len(rows))
	for i, r := range rows {
		ids[i] = r.ID
	}
	return ids
}

func (e engine) Put(ctx context.Context, key string, rows []durable.StoredRow) error {
	return write(ctx, e, e.puts, &putOp{place{e.kind, key}, rows}, key, idsOf(rows))
}

func (e engine) Delete(ctx context.Context, key string, fence backends.Fence) error {
	return e.fenced(ctx, e.sql.remove, key, fence)
}

func (e engine) RemoveRows(ctx context.Context, key string, fence backends.Fence, ids []string) error {
	if err := e.check(ids...); err != nil {
		return classed(ctx, err)
	}
	return e.fenced(ctx, e.sql.removeRows, key, fence, ids)
}

func (e engine) Refuse(ctx context.Context, key string, fence backends.Fence, refusal string, parked bool) error {
	if err := e.check(refusal); err != nil {
		return classed(ctx, err)
	}
	return e.fenced(ctx, e.sql.refuse, key, fence, refusal, parked)
}

// fenced runs a statement that returns a row if the record of key has this fence. It is for rare
// writes, which share no statement with others.
func (e engine) fenced(ctx context.Context, sql, key string, fence backends.Fence, args ...any) error {
	if err := e.check(key); err != nil {
		return classed(ctx, err)
	}
	held := false
	err := e.transact(ctx, statement{sql, append([]any{e.kind, key, int64(fence)}, args...), func(pgx.Rows) error {
		held = true
		return nil
	}})
	if err == nil && !held {
		return &backends.Error{Class: backends.ErrConflict}
	}
	return classed(ctx, err)
}

func (e engine) View(ctx context.Context, key string) ([]byte, error) {
	views, err := column[[]byte](ctx, e, e.sql.view, key)
	if len(views) == 0 {
		return nil, err
	}
	return views[0], err
}

func (e engine) Present(ctx context.Context, key string, ids []string) ([]string, error) {
	if err := e.check(ids...); err != nil {
		return nil, classed(ctx, err)
	}
	return column[string](ctx, e, e.sql.present, key, ids)
}

func (e engine) Rows(ctx context.Context, key string) ([]durable.StoredRow, error) {
	return table(ctx, e, func(r *durable.StoredRow) []any { return []any{&r.ID, &r.Body} }, e.sql.rows, key)
}

// page is the number of keys that a listing reads at a time.
const page = 256

func (e engine) List(ctx context.Context, of durable.Listing, from string) (keys []string, next string, err error) {
	return e.keys(ctx, [...]string{e.sql.keys, e.sql.behind, e.sql.parked}[of], from)
}

// keys returns one page of the keys that a statement lists in their order.
func (e engine) keys(ctx context.Context, sql, from string) (keys []string, next string, err error) {
	keys, err = column[string](ctx, e, sql, from, page)
	if len(keys) == page {
		next = keys[page-1] + "\x01" // The smallest text that comes after the last key, as there is no NUL.
	}
	return keys, next, err
}

func (e engine) Lag(ctx context.Context) (backends.Lag, error) { return e.lag(ctx, e.sql.lag) }

// lag runs a statement about the markers of the kind, and of a view if there is one.
func (e engine) lag(ctx context.Context, sql string, view ...string) (lag backends.Lag, err error) {
	var seconds float64
	args := []any{e.kind}
	for _, name := range view {
		args = append(args, name)
	}
	err = e.check(view...)
	if err == nil {
		_, err = e.query(ctx, statement{sql, args, func(rows pgx.Rows) error {
			return rows.Scan(&lag.Pending, &seconds, &lag.Parked, &lag.Entries)
		}})
	}
	if err != nil {
		return backends.Lag{}, classed(ctx, err)
	}
	lag.Age = max(0, time.Duration(seconds*float64(time.Second)))
	return lag, nil
}

// column is table for reads that return one column.
func column[T any](ctx context.Context, e engine, sql string, key string, args ...any) ([]T, error) {
	return table(ctx, e, func(v *T) []any { return []any{v} }, sql, key, args...)
}

// table returns all rows, each as a T with these columns.
func table[T any](ctx context.Context, e engine, columns func(*T) []any, sql string, key string, args ...any) ([]T, error) {
	if err := e.check(key); err != nil {
		return nil, classed(ctx, err)
	}
	var all []T
	_, err := e.query(ctx, statement{sql, append([]any{e.kind, key}, args...), func(rows pgx.Rows) error {
		var row T
		err := rows.Scan(columns(&row)...)
		all = append(all, row)
		return err
	}})
	if err != nil {
		return nil, classed(ctx, err)
	}
	return all, nil
}
