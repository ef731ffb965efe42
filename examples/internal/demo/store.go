package demo

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"strings"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/examples/internal/ledger"
)

// ViewDisk is a store of accounts A with statements V.
type ViewDisk[A, V any] interface {
	backends.ViewStore[string, A]
	Disk
	View(ctx context.Context, account string) (V, bool, error)
}

// RowDisk is a store of accounts A with rows.
type RowDisk[A, Row any] interface {
	backends.RowStore[string, A, string, Row]
	Disk
	Find(ctx context.Context, account string, ids []string) (map[string]Row, error)
	Rows(ctx context.Context, account string) ([]Row, error)
}

// ViewsDisk is a store of the views of logs.
type ViewsDisk interface {
	ledger.Views
	Keys(ctx context.Context) iter.Seq2[string, error]
	Rows(ctx context.Context, account string) ([]ledger.Entry, error)
}

// LogDisk is a store of logs, and one of their views.
type LogDisk struct {
	Logs  ledger.Logs
	Views ViewsDisk
	// Pending lists the accounts of which a view is behind.
	Pending func(ctx context.Context) iter.Seq2[string, error]
}

// Statement returns the state of an account's log.
func (d *LogDisk) Statement(ctx context.Context, account string) (ledger.Statement, error) {
	log, err := d.Logs.Read(ctx, account)
	return log.State, err
}

// Keys lists the accounts that have a statement.
func (d *LogDisk) Keys(ctx context.Context) iter.Seq2[string, error] { return d.Views.Keys(ctx) }

// PendingKeys is Pending.
func (d *LogDisk) PendingKeys(ctx context.Context) iter.Seq2[string, error] { return d.Pending(ctx) }

// OpenView opens what the flag -store names, and returns how to close it.
func OpenView[A, V any](ctx context.Context, name string, view func(A) V) (disk ViewDisk[A, V], end func() error, err error) {
	if name == "memory" {
		return memory.New[string](view), func() error { return nil }, nil
	}
	engine, end, err := openAccounts(ctx, name, allRecordsAre[A])
	if err != nil {
		return nil, nil, err
	}
	return durable.New[string](engine, view), end, nil
}

// OpenRows is [OpenView] for a view of rows.
func OpenRows[A, Row any](
	ctx context.Context, name string, rows func(A) iter.Seq2[string, Row], id func(Row) string,
) (disk RowDisk[A, Row], end func() error, err error) {
	if name == "memory" {
		return memory.NewRows[string](rows, id), func() error { return nil }, nil
	}
	engine, end, err := openAccounts(ctx, name, allRecordsAre[A])
	if err != nil {
		return nil, nil, err
	}
	return durable.NewRows[string](engine, rows, id), end, nil
}

// OpenLogs opens what the flag -store names, and returns how to close it.
func OpenLogs(ctx context.Context, name string) (disk *LogDisk, end func() error, err error) {
	if name == "memory" {
		return &LogDisk{
			Logs:  memory.NewLogOf[ledger.Logs](),
			Views: memory.NewRows[string](noRows, ledger.Entry.Ident),
		}, func() error { return nil }, nil
	}
	db, end, err := openFile(ctx, name, noRecords)
	if err != nil {
		return nil, nil, err
	}
	disk = &LogDisk{
		Logs:  durable.NewLogOf[ledger.Logs](db.Kind("accounts")),
		Views: durable.NewRows[string](db.Kind("views"), noRows, ledger.Entry.Ident),
	}
	return disk, end, nil
}

// noRows are the rows that are made of a statement: those of the view are made of the log.
func noRows(ledger.Statement) iter.Seq2[string, ledger.Entry] {
	return func(func(string, ledger.Entry) bool) {}
}

// describe says what the flag -store names, for whoever did not set it.
func describe(name string) string {
	if name == "sqlite" {
		return "SQLite, in a temporary file"
	}
	return name
}

// sheetsEntries is the default of -entries on a spreadsheet, whose quota allows a few hundred a minute.
const sheetsEntries = 200

// spreadsheetID reports whether the flag -store names a spreadsheet. The ID is "" for the fake.
func spreadsheetID(store string) (id string, ok bool) {
	if store == "sheets" {
		return "", true
	}
	id, ok = strings.CutPrefix(store, "sheets:")
	return id, ok && id != ""
}

func openAccounts(ctx context.Context, name string, check accountCheck) (engine durable.Engine, end func() error, err error) {
	if id, ok := spreadsheetID(name); ok {
		engine, end, err = openSheets(ctx, id)
		if err != nil {
			return nil, nil, err
		}
		if err := check(ctx, engine); err != nil {
			return nil, nil, errors.Join(fmt.Errorf("-store %s: %w", name, err), end())
		}
		return engine, end, nil
	}
	db, end, err := openFile(ctx, name, check)
	if err != nil {
		return nil, nil, err
	}
	return db.Kind("accounts"), end, nil
}

func openFile(ctx context.Context, name string, check accountCheck) (db *sqlite.DB, end func() error, err error) {
	if name == "sqlite" {
		return openTemporary(ctx)
	}
	path, ok := strings.CutPrefix(name, "sqlite:")
	if !ok || path == "" {
		return nil, nil, fmt.Errorf("-store %s: want sqlite, sqlite:FILE or memory; records, but not logs, also take sheets or sheets:ID", name)
	}
	if err := checkFile(ctx, path, check); err != nil {
		return nil, nil, fmt.Errorf("-store %s: %w", name, err)
	}
	db, err = sqlite.Open(ctx, path, sqlite.Config{})
	if err != nil {
		return nil, nil, err
	}
	return db, db.Close, nil
}

// openTemporary opens a file in a folder of its own, which end removes.
func openTemporary(ctx context.Context) (db *sqlite.DB, end func() error, err error) {
	dir, err := os.MkdirTemp("", "goferry")
	if err != nil {
		return nil, nil, err
	}
	db, err = sqlite.Open(ctx, filepath.Join(dir, "ledger"), sqlite.Config{})
	if err != nil {
		return nil, nil, errors.Join(err, os.RemoveAll(dir))
	}
	return db, func() error { return errors.Join(db.Close(), os.RemoveAll(dir)) }, nil
}
