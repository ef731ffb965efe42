package sheetstore

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/audit"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/internal/base/hint"
	"github.com/goferry/goferry/projected"
)

// LogTable returns the table of a [LogView], for [sheets.Config]. Before the given columns it has the
// column "key", which the view fills with the log's key and the entry's ID. After them it has
// "_origin" and "_service", by which a [Subscription] finds the rows of a deleted key.
func LogTable(name string, columns ...string) sheets.Table {
	return sheets.Table{Name: name, Key: columnKey, Columns: slices.Concat([]string{columnKey}, columns, []string{columnOrigin, columnService})}
}

// LogView returns a view that writes one row for each entry of the logs in any store R to a
// [LogTable]. The view has the name of the table. row returns an entry's cells by column. An entry
// that is projected again keeps the row that it has.
//
// A row that no cell can hold is skipped, as [projected.Tail] describes. After any other failure, such
// as an unknown column, the view waits. LogView panics if an argument is missing, or if [codec.Text]
// does not support K or ID.
func LogView[R backends.LogStore[K, S, ID, T], K comparable, S any, ID comparable, T any](
	db *DB, table string, row func(key K, entry backends.At[ID, T]) sheets.Row,
) projected.LogView[R, K, ID, backends.Log[S, ID, T]] {
	if db == nil || row == nil {
		panic("sheetstore: LogView: db or row is nil")
	}
	insert := logInserts(table, row)
	return projected.Tail(table, func(_ R, ctx context.Context, key K, entries []backends.At[ID, T]) []error {
		errs := make([]error, len(entries))
		var valid []change
		for i, entry := range entries {
			var c change
			if c, errs[i] = insert(key, entry); errs[i] == nil {
				valid = append(valid, c)
			}
		}
		err := db.changeAll(ctx, table, valid)
		for i := range errs {
			errs[i] = ofPut(key, cmp.Or(errs[i], err))
		}
		return errs
	})
}

// LogAudit returns the audit of the [LogView] with the same arguments. Its Rebuild writes the rows that
// the table has lost, for example because the spreadsheet was restored to an earlier version. It panics
// where LogView does.
func LogAudit[R backends.LogStore[K, S, ID, T], K comparable, S any, ID comparable, T any](
	store R, db *DB, table string, row func(key K, entry backends.At[ID, T]) sheets.Row,
) audit.View[K, ID] {
	view, insert := LogView[R](db, table, row), logInserts(table, row)
	return audit.Entries(store, view, func(_ R, ctx context.Context, key K, entries []backends.At[ID, T]) (map[ID]bool, error) {
		wanted := map[ID]change{}
		for _, entry := range entries {
			if c, err := insert(key, entry); err == nil { // An invalid row was never written.
				wanted[entry.ID] = c
			}
		}
		seen, err := db.read(ctx, table, selectRows(slices.Collect(maps.Values(wanted))...))
		found := map[ID]bool{}
		for id, c := range wanted {
			if stored := seen.row(table, c.key); stored != nil {
				found[id] = c.storedAs(stored)
			}
		}
		return found, err
	})
}

// storedAs reports whether a row has the fields of c, which must be valid.
func (c change) storedAs(row sheets.Row) bool {
	var cells sheets.Row
	text, _ := json.Marshal(c.fields) // As in a task, which turns every number into a float64.
	_ = json.Unmarshal(text, &cells)
	maps.DeleteFunc(cells, func(name string, v any) bool { return ecma.Equal(v, row[name]) })
	return len(cells) == 0
}

// logInserts returns the function that makes the insert of an entry's row.
func logInserts[K, ID comparable, T any](table string, row func(K, backends.At[ID, T]) sheets.Row) func(K, backends.At[ID, T]) (change, error) {
	keys, ids := codec.Checked(codec.Text[K]()), codec.Checked(codec.Text[ID]())
	return func(key K, entry backends.At[ID, T]) (change, error) {
		keyText, keyErr := keys.Encode(key)
		id, idErr := ids.Encode(entry.ID)
		if err := cmp.Or(keyErr, idErr); err != nil {
			return change{}, rejected(fmt.Errorf("%w: %w", backends.ErrInvalid, err))
		}
		return logRow(table, rowKey(keyText, id), row(key, entry))
	}
}

// logRow returns the insert of a row, or why it cannot be written.
func logRow(table, key string, fields sheets.Row) (change, error) {
	if _, set := fields[columnKey]; set {
		return change{}, rejected(fmt.Errorf("sheetstore: table %q: the column %q is reserved for the view", table, columnKey))
	}
	c := change{table, key, sheets.Row{}}
	maps.Copy(c.fields, fields)
	_, _, err := snapshot{}.tasks(c)
	return c, err
}

// ofPut adds the operation and the key to an error, as package durable does for the engine.
func ofPut[K comparable](key K, err error) error {
	if e, ok := errors.AsType[*backends.Error](err); ok {
		return &backends.Error{Op: "put", Key: key, Class: e.Class, Err: e.Err}
	}
	return err
}

// Subscription returns a view of a service that writes one row for each entry to a [LogTable], in
// batches. The view has the name of the table. row returns an entry's cells by column, or nil for an
// entry that needs no row. It also gets rejections and tombstones, which have no events. Strings are
// stored as text, never as formulas, numbers or dates.
//
// Add the LogTable to the queue's tables, and the view to those of the service:
//
//	notes.Views = append(notes.Views, sheetstore.Subscription(db, "Notes", noteRow))
//
// The column "key" holds [goferry.Entry.UID], so an entry that is delivered again keeps the row that it
// has. A row that no cell can hold blocks the later entries of its key.
//
// On the tombstone of [goferry.Service.Delete] it removes the earlier rows of that key, and the next sync
// those of the visible sheet. Rows without an "_origin" stay, and so does the file's version history.
// That column is blank in rows that a [LogView] wrote, and in rows from before the table had it, so
// remove those yourself. The API cannot erase the version history. To be rid of that, copy the file, run
// sheetsq repair on the copy, and delete the original.
//
// Services with different names may share a table: each removes only its own rows. A row without a
// "_service" counts as the service's own, unless the table has rows of another one.
// Subscription panics if db or row is nil.
func Subscription[E any](db *DB, table string, row func(entry goferry.Entry[E]) sheets.Row) goferry.View[E] {
	if db == nil || row == nil {
		panic("sheetstore: Subscription: db or row is nil")
	}
	var hasOrigin, hasService atomic.Bool // A table that an earlier release set up lacks them until Initialize.
	return goferry.BatchSubscription(table, func(ctx context.Context, entries []goferry.Entry[E]) error {
		if !hasOrigin.Load() || !hasService.Load() {
			tables, err := db.queue.Tables(ctx)
			if err != nil {
				return batchFailure(err, false)
			}
			has := func(column string) bool {
				return slices.ContainsFunc(tables, func(t sheets.Table) bool { return t.Name == table && slices.Contains(t.Columns, column) })
			}
			hasOrigin.Store(has(columnOrigin))
			hasService.Store(has(columnService))
		}

		service := hint.Service(ctx)
		var inserts []change
		deleted := map[string]goferry.Entry[E]{}
		for _, entry := range entries {
			if entry.Deleted {
				deleted[origin(entry.Key)] = entry
			}
			if cells := maps.Clone(row(entry)); cells != nil {
				if hasOrigin.Load() {
					cells[columnOrigin] = fmt.Sprint(origin(entry.Key), "/", entry.Offset)
				}
				if hasService.Load() {
					cells[columnService] = service
				}
				insert, err := logRow(table, entry.UID(), cells)
				if err != nil {
					return err
				}
				inserts = append(inserts, insert)
			}
		}
		if err := db.changeAll(ctx, table, inserts); err != nil || len(deleted) == 0 {
			return err
		}
		return removeBefore(ctx, db, table, service, deleted)
	})
}

// origin stands for a service's key, which readers of the spreadsheet may not be meant to see. The
// column of that name has it with the entry's offset.
func origin(key string) string { return fmt.Sprintf("%.16x", sha256.Sum256([]byte(key))) }
