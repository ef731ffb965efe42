package demo

import (
	"context"
	"database/sql"
	"errors"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sqlite"
)

// errForeign is the error for a store whose accounts are not in the example's format.
var errForeign = errors.New("another example or an earlier release has written its accounts: delete it, or name another")

// accountCheck returns [errForeign] unless an example can go on with the records of engine.
type accountCheck func(ctx context.Context, engine durable.Engine) error

// allRecordsAre is the [accountCheck] of an example whose records have the body A.
func allRecordsAre[A any](ctx context.Context, engine durable.Engine) error {
	records := durable.New[string](engine, func(A) struct{} { return struct{}{} })
	for account, err := range records.Keys(ctx) {
		if err == nil {
			_, err = records.Read(ctx, account)
		}

		switch {
		case errors.Is(err, backends.ErrUndecodable):
			return errForeign
		case err != nil:
			return err
		}
	}
	return nil
}

// noRecords is the [accountCheck] of an example on logs, which would take an account in a record for an empty one.
func noRecords(ctx context.Context, engine durable.Engine) error {
	accounts, _, err := engine.List(ctx, durable.AllKeys, "")
	if len(accounts) > 0 {
		return errForeign
	}
	return err
}

// checkFile runs check on a copy of a SQLite file, if that exists. Opening the file itself would migrate its tables,
// after which the release that wrote it could no longer open it.
func checkFile(ctx context.Context, path string, check accountCheck) (err error) {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	dir, err := os.MkdirTemp("", "goferry")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()

	copied := filepath.Join(dir, "copy")
	if err := copyFile(ctx, path, copied); err != nil {
		return err
	}

	db, err := sqlite.Open(ctx, copied, sqlite.Config{LegacyKind: "accounts"})
	if err != nil {
		return err
	}
	return errors.Join(check(ctx, db.Kind("accounts")), db.Close())
}

// copyFile copies a SQLite file, with the commits that are only in its write-ahead log.
func copyFile(ctx context.Context, from, to string) error {
	db, err := sql.Open("sqlite", "file:"+url.PathEscape(from)+"?mode=ro&_pragma=busy_timeout(5000)")
	if err != nil {
		return err
	}

	_, err = db.ExecContext(ctx, "VACUUM INTO ?", to)
	return errors.Join(err, db.Close())
}
