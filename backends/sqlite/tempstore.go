package sqlite

import (
	"context"
	"database/sql"

	sqlite3 "modernc.org/sqlite"
)

// tempStore is a value of PRAGMA temp_store. It says where SQLite keeps a large sort, and the old contents of the pages
// that a statement changes, once those exceed 64 KiB.
type tempStore string

const (
	tempInFiles  tempStore = "file"
	tempInMemory tempStore = "memory"
)

// chooseTempStore returns tempInFiles if SQLite can write a temporary file. A container often has no directory for one,
// and then every statement that needs one fails.
//
// Memory is not the first choice, because nothing limits it: deleting a gigabyte would take a gigabyte.
func chooseTempStore(ctx context.Context) tempStore {
	if err := writeTempFile(ctx); err != nil {
		return tempInMemory
	}
	return tempInFiles
}

// writeTempFile makes SQLite write a temporary file and remove it. Package os cannot tell whether that works, because
// SQLite tries several directories besides [os.TempDir].
func writeTempFile(ctx context.Context) error {
	// A database without a name is temporary. It gets a file when its pages overflow the cache.
	nameless, err := sqlite3.NewConnector("file:")
	if err != nil {
		return err
	}

	db := sql.OpenDB(nameless)
	defer db.Close()

	_, err = db.ExecContext(ctx, "PRAGMA cache_size = 1; CREATE TABLE probe AS SELECT zeroblob(65536)")
	return err
}
