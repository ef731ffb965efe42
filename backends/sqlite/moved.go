package sqlite

// This file notices that the file, its WAL or the WAL's index was deleted, moved or replaced. In WAL mode SQLite does not
// notice that. Its open connections go on committing to files that the next process will not find, and a new connection
// combines whatever files it finds under the names, or creates an empty database and deletes the WAL.
//
// So a DB notes its files when it opens, and looks them up again before each COMMIT and each new connection.

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// errMoved is the cause of a refusal because one of the files has lost its name.
var errMoved = errors.New("was deleted, moved or replaced")

// heldFiles is the files that a DB has open. The zero value holds none. Only [Open] and [DB.Close] modify it.
type heldFiles struct {
	// anchor is an idle connection. The last connection to close deletes the WAL and its index, and the pools replace
	// theirs after an interruption. The anchor is never replaced, so the DB keeps the same files until it is closed.
	anchor driver.Conn

	files []heldFile
}

// heldFile is a file as it was found under its name.
type heldFile struct {
	path string
	info fs.FileInfo
}

// hold connects to the database at path, and notes its files.
func (h *heldFiles) hold(ctx context.Context, c driver.Connector, path string) (err error) {
	h.anchor, err = c.Connect(ctx)
	if err != nil {
		return err
	}

	for _, name := range []string{path, path + "-wal", path + "-shm"} {
		if info, err := os.Stat(name); err == nil {
			h.files = append(h.files, heldFile{name, info})
		}
	}
	return nil
}

// check fails with errMoved if one of the files has certainly lost its name. It opens none of them, because closing a
// descriptor would release the process's POSIX locks.
func (h *heldFiles) check() error {
	for _, file := range h.files {
		if file.certainlyHasName() {
			continue
		}

		now, err := os.Stat(file.path)

		isReplaced := err == nil && !os.SameFile(file.info, now)
		if isReplaced || errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%s %w", file.path, errMoved)
		}
	}
	return nil
}

// close closes the anchor, if there is one.
func (h *heldFiles) close() error {
	if h.anchor == nil {
		return nil
	}
	return h.anchor.Close()
}

// sameFileConnector connects only while the held files have their names.
type sameFileConnector struct {
	driver.Connector
	held *heldFiles
}

// Connect implements [driver.Connector].
func (c sameFileConnector) Connect(ctx context.Context) (driver.Conn, error) {
	if err := c.held.check(); err != nil {
		return nil, err
	}
	return c.Connector.Connect(ctx)
}

// stopIfMoved stops the DB if the writing connection has met errMoved. It returns any other error, or nil, as it is.
func (d *DB) stopIfMoved(err error) error {
	if errors.Is(err, errMoved) {
		return d.stop(err)
	}
	return err
}
