package sqlite

import (
	"os"

	sqlite3 "modernc.org/sqlite"
)

// A process loses its POSIX locks on a file when it closes any descriptor of that file, for example after computing a
// checksum. The next process that closes the database then takes itself for the last one, and deletes the WAL. Linux's OFD
// locks are not lost like that.
//
// The driver allows the choice only before its first lock in the process. That may be a lock of the application's own
// connection, so Open would be too late.
func init() {
	if os.Getenv("MODERNC_SQLITE_OFD_LOCK") != "" {
		return // The driver obeys its variable.
	}

	sqlite3.OFDLocking(true) // Where there are no OFD locks, this fails and the POSIX locks remain.
}
