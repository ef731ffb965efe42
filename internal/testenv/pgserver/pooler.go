//go:build unix

package pgserver

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// poolerSettings give a client a connection for one transaction at a time. There are fewer
// connections than clients. The database "stock" is postgres with PgBouncer's default pool size.
const poolerSettings = `
[databases]
stock = host=%[1]s port=5432 user=postgres dbname=postgres pool_size=20
* = host=%[1]s port=5432 user=postgres
[pgbouncer]
unix_socket_dir = %[2]s
listen_port = 5432
auth_type = any
pool_mode = transaction
default_pool_size = 8
max_client_conn = 1000
ignore_startup_parameters = statement_timeout
`

// Pooler starts a PgBouncer in front of the server, which pools transactions. End it like a server.
func (s *Server) Pooler() (*Server, error) {
	program, err := pooler()
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "pg")
	if err != nil {
		return nil, err
	}
	settings := filepath.Join(dir, "settings")
	p := &Server{dir: dir, bin: s.bin, program: []string{program, settings}}
	text := fmt.Appendf(nil, poolerSettings, s.dir, dir)
	if PoolerPrepares() {
		text = append(text, "max_prepared_statements = 200\n"...)
	}
	err = errors.Join(p.own(), os.WriteFile(settings, text, 0o644))
	if err == nil {
		err = p.Run()
	}
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return p, nil
}

// PoolerPrepares reports whether the installed PgBouncer supports prepared statements, as 1.21 and later do.
func PoolerPrepares() bool {
	program, _ := pooler() // Pooler reports a missing program.
	said, _ := exec.Command(program, "--version").Output()
	var major, minor int
	fmt.Sscanf(string(said), "PgBouncer %d.%d", &major, &minor)
	return major > 1 || minor >= 21
}

// pooler finds the program. Debian installs it in /usr/sbin, which is only on the PATH of root.
func pooler() (string, error) {
	for _, folder := range append(filepath.SplitList(os.Getenv("PATH")), "/usr/sbin") {
		if program, err := exec.LookPath(filepath.Join(folder, "pgbouncer")); err == nil {
			return filepath.Abs(program)
		}
	}
	return "", errors.New("PgBouncer is needed, and is neither on PATH nor in /usr/sbin: " +
		"on Debian and Ubuntu `apt-get install pgbouncer`, on macOS `brew install pgbouncer`")
}
