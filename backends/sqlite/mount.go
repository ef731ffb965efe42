package sqlite

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// checkMount fails if the file is a mount point and its WAL is not, as after docker run -v ./shop.db:/app/shop.db. The latest
// writes would be lost with a container that is killed. It succeeds if it cannot find out, as on systems other than Linux.
//
// It refuses only after it has connected. Closing that connection moves into the file a WAL that an earlier process has left in
// the container, so no write is lost when the directory is mounted instead.
func (d *DB) checkMount(ctx context.Context, file string) error {
	mountinfo, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil || !isMountedAlone(string(mountinfo), file) {
		return nil
	}

	conn, err := d.writer.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()

	if isReadOnly(conn) { // A read-only file, such as a backup, has no writes to lose.
		return nil
	}
	return fmt.Errorf("%w: only the file is mounted, but the latest writes are in FILE-wal: mount its directory", ErrUnsafe)
}

// isMountedAlone reports whether mountinfo lists the file at the absolute path, but not its WAL.
func isMountedAlone(mountinfo, path string) bool {
	file, err := filepath.EvalSymlinks(path) // SQLite keeps the WAL beside the target of a link.
	if err != nil {
		return false
	}

	return isMountPoint(mountinfo, file) && !isMountPoint(mountinfo, file+"-wal")
}

// mountinfoEscapes writes a path as the kernel does in mountinfo.
var mountinfoEscapes = strings.NewReplacer(" ", `\040`, "\t", `\011`, "\n", `\012`, `\`, `\134`)

// isMountPoint reports whether something is mounted at path. mountinfo has the format of proc_pid_mountinfo(5).
func isMountPoint(mountinfo, path string) bool {
	const mountPointColumn = 4
	escaped := mountinfoEscapes.Replace(path)

	for line := range strings.Lines(mountinfo) {
		columns := strings.Split(line, " ") // Fields would also split at white space that the kernel does not escape.
		if len(columns) > mountPointColumn && columns[mountPointColumn] == escaped {
			return true
		}
	}
	return false
}

// readOnlyReporter is the method of the driver's connections for sqlite3_db_readonly.
type readOnlyReporter interface {
	IsReadOnly(schema string) (bool, error)
}

// isReadOnly reports whether SQLite could open the file only for reading. Trying to open it here would be unsafe, because
// closing any descriptor of a file releases the locks that the process holds on it.
func isReadOnly(conn *sql.Conn) bool {
	readOnly := false
	err := conn.Raw(func(raw any) (err error) {
		readOnly, err = raw.(readOnlyReporter).IsReadOnly("main")
		return err
	})
	return err == nil && readOnly
}
