package postgres

import (
	"context"
	"fmt"
	"io/fs"
	"reflect"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
)

// CommitTogether runs commits in one batch, as the goroutine of a group does. Without fences they
// create records.
func (d *DB) CommitTogether(ctx context.Context, keys []string, fences []backends.Fence) []error {
	var ops []*commitOp
	for _, key := range keys {
		ops = append(ops, &commitOp{place: place{"test", key}, record: durable.StoredRecord{Body: []byte("{}")}})
	}
	if fences == nil {
		return d.create(ctx, ops)
	}
	for i, fence := range fences {
		ops[i].fence = int64(fence)
	}
	return d.update(ctx, ops)
}

// Gather makes all groups of d those of storetest.Batches.
func (d *DB) Gather() {
	d.Close()
	d.closed.Store(false)
	d.creates, d.updates = storetest.Gathered(d.create), storetest.Gathered(d.update)
	d.settles, d.puts = storetest.Gathered(d.settle), storetest.Gathered(d.put)
	d.newLogs, d.appends = storetest.Gathered(d.commitLogs), storetest.Gathered(d.commitLogs)
	d.moves = storetest.Gathered(d.moveMarks)
}

// AppendIn commits one more entry to the log of key, of which there are so many, in a transaction
// that goes on.
func (d *DB) AppendIn(ctx context.Context, tx pgx.Tx, key string, read backends.Fence, length int64) error {
	op := &logOp{place: place{"test", key}, read: read, state: []byte("0"), added: []durable.StoredEntry{{Pos: length, ID: fmt.Sprint(length), Body: []byte("0")}}}
	return send(ctx, tx.Conn(), d.storeLogs([]*logOp{op}, make([]error, 1))...)
}

// ReadIn reads the log of key with those of ids that it holds, in a transaction that goes on.
func (d *DB) ReadIn(ctx context.Context, tx pgx.Tx, key string, ids []string) error {
	return send(ctx, tx.Conn(), statement{d.sql.log, []any{"test", key, ids}, func(pgx.Rows) error { return nil }})
}

// MoveIn moves a mark in a transaction that goes on.
func (d *DB) MoveIn(ctx context.Context, tx pgx.Tx, key string, read backends.Mark, shown int64) error {
	op := &moveOp{place: place{"test", key}, read: read, mark: backends.Mark{View: read.View, Shown: shown}}
	return send(ctx, tx.Conn(), d.moveStatement(ctx, []*moveOp{op}, make([]error, 1)))
}

// TrimIn trims the log of key in a transaction that goes on.
func (d *DB) TrimIn(ctx context.Context, tx pgx.Tx, key string, before int64) error {
	var first int64
	var done bool
	var lacking string
	return send(ctx, tx.Conn(), engine{d, "test"}.trimOnce(key, before, &first, &done, &lacking)...)
}

// MakeMarksIn makes some of the marks of a view that is registered, in a transaction that goes on.
func (d *DB) MakeMarksIn(ctx context.Context, tx pgx.Tx, view string) error {
	return send(ctx, tx.Conn(), statement{d.sql.makeMarks, []any{"test", view, marksAtOnce}, func(pgx.Rows) error { return nil }})
}

// Pool returns the pool that d was made of.
func (d *DB) Pool() *pgxpool.Pool { return d.pool }

// In returns a statement with the schema of d for SCHEMA.
func (d *DB) In(sql string) string {
	schema, _, _ := strings.Cut(strings.TrimPrefix(d.sql.lockViews, "LOCK TABLE "), ".log_view")
	return strings.ReplaceAll(sql, "SCHEMA", schema)
}

// MigrateFiles is Migrate with other files.
func MigrateFiles(ctx context.Context, pool *pgxpool.Pool, schema string, files fs.FS) error {
	return migrate(ctx, pool, Config{Schema: schema}, files)
}

// Statement is a statement of the store, with arguments and the name of the index that it should
// use.
type Statement struct {
	Name, SQL string
	Args      []any
	Index     string
}

// Statements returns the statements that look for rows.
func (d *DB) Statements() []Statement {
	kinds, keys, fences, yes, bodies := []string{"test", "test"}, []string{"5", "6"}, []int64{5, 6}, []bool{true, true}, [][]byte{{}, {}}
	return []Statement{
		{"read", d.sql.read, []any{"test", "5"}, "record_pkey"},
		{"view", d.sql.view, []any{"test", "5"}, "record_pkey"},
		{"rows", d.sql.rows, []any{"test", "5"}, "view_row_pkey"},
		{"present", d.sql.present, []any{"test", "5", keys}, "view_row_pkey"},
		{"keys", d.sql.keys, []any{"test", "5", page}, "record_pkey"},
		{"behind", d.sql.behind, []any{"test", "5", page}, "record_behind"},
		{"update", d.sql.update, []any{kinds, keys, fences, yes, bodies}, "record_pkey"},
		{"updateOne", d.sql.updateOne, []any{"test", "5", 5, true, []byte{}}, "record_pkey"},
		{"settle", d.sql.settle, []any{kinds, keys, fences, yes, bodies, fences, keys, bodies}, "record_pkey"},
		{"settleOne", d.sql.settleOne, []any{"test", "5", 5, true, []byte{}, keys, bodies}, "record_pkey"},
		{"remove", d.sql.remove, []any{"test", "5", 5}, "view_row_pkey"},
		{"log", d.sql.log, []any{"test", "5", keys}, "entry_id"},
		{"entries", d.sql.entries, []any{"test", "1", 5, 6, page}, "entry_pkey"},
		{"behindView", d.sql.behindView, []any{"test", "5", 5, page}, "mark_behind"},
		{"appendToLogs", d.sql.appendToLogs, []any{kinds, keys, fences, bodies, fences, fences, fences, keys, bodies}, "log_kind_key_key"},
		{"markBehind", d.sql.markBehind, []any{kinds, keys}, "mark_pkey"},
		{"moveMarks", d.sql.moveMarks, []any{kinds, keys, keys, fences, fences, fences}, "mark_pkey"},
		{"showAdded", d.sql.showAdded, []any{"test", "5", "5", 5}, "mark_pkey"},
		{"lockLogAt", d.sql.lockLogAt, []any{"test", "5", 5}, "log_kind_key_key"},
		{"lockMark", d.sql.lockMark, []any{"test", "5", "5", 5}, "mark_pkey"},
		{"trimSome", d.sql.trimSome, []any{"test", "5", 5, page}, "entry_pkey"},
		{"deleteLog", d.sql.deleteLog, []any{"test", "5", 5}, "log_kind_key_key"},
		{"deleteSome", d.sql.deleteSome, []any{"test", page}, "entry_pkey"},
		{"logKeys", d.sql.logKeys, []any{"test", "5", page}, "log_kind_key_key"},
		{"makeMarks", d.sql.makeMarks, []any{"test", "5", page}, "log_kind_key_key"},
	}
}

// Texts returns the texts of all statements, by their names, and a function that replaces one.
func (d *DB) Texts() (all map[string]string, replace func(name, text string)) {
	all, fields := map[string]string{}, map[string]*string{}
	for _, of := range []reflect.Value{reflect.ValueOf(&d.sql).Elem(), reflect.ValueOf(&d.sql.logQueries).Elem()} {
		for i := range of.NumField() {
			if field := of.Field(i); field.Kind() == reflect.String {
				name := of.Type().Field(i).Name
				fields[name] = (*string)(field.Addr().UnsafePointer())
				all[name] = field.String()
			}
		}
	}
	return all, func(name, text string) { *fields[name] = text }
}

// Engine returns all that the stores of a kind are made of.
func (d *DB) Engine(kind string) engine { return engine{d, kind} }
