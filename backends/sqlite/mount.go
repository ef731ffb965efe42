package sqlite

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
)

// warnIfMountedAlone warns if the file is a mount point and its WAL is not, as after docker run -v ./shop.db:/app/shop.db.
// That is no error, because a program loses nothing as long as it always closes the DB. It says nothing if it cannot find
// out, as on systems other than Linux. No other goroutine may have d yet.
func (d *DB) warnIfMountedAlone(ctx context.Context) {
	mountinfo, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return
	}

	// A read-only file, such as a backup, has no writes to lose.
	if isMountedAlone(string(mountinfo), d.path) && !d.session.isReadOnly() {
		slog.WarnContext(ctx, "sqlite: only the file is mounted, so its latest writes, which are in FILE-wal, "+
			"can be lost with the container; mount its directory", "path", d.path)
	}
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
func (s *session) isReadOnly() bool {
	readOnly := false
	err := s.Raw(func(conn any) (err error) {
		readOnly, err = conn.(readOnlyReporter).IsReadOnly("main")
		return err
	})
	return err == nil && readOnly
}
