//go:build unix

// Package pgserver runs a private PostgreSQL server for tests and benchmarks. It needs the programs
// of PostgreSQL, and returns an error that says how to install them if they are missing.
package pgserver

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Server is a PostgreSQL server with its data in a temporary folder. It listens on a socket there.
// Its superuser is postgres, without a password.
type Server struct {
	dir, bin  string
	program   []string // The command to run. Nil means PostgreSQL itself.
	sameGroup bool
	process   *exec.Cmd
	exited    <-chan struct{}
}

// Start makes a new server, and returns when it accepts connections. settings are lines for
// postgresql.conf.
func Start(settings ...string) (*Server, error) { return StartIn("", settings...) }

// StartIn is Start with the folder of the server in parent. The path of parent must be short,
// because that of the socket is limited.
func StartIn(parent string, settings ...string) (*Server, error) {
	bin, err := binaries()
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(parent, "pg")
	if err != nil {
		return nil, err
	}
	s := &Server{dir: dir, bin: bin}
	if err := s.create(settings); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return s, nil
}

// In starts a server with its data in dir. If dir has no data yet, In makes it and syncs it. The
// server stays in the process group of this process, so that it is killed with it.
func In(dir string) (*Server, error) {
	bin, err := binaries()
	if err != nil {
		return nil, err
	}
	s := &Server{dir: dir, bin: bin, sameGroup: true}
	if _, err := os.Stat(s.data()); err == nil {
		return s, errors.Join(s.bury(), s.Run())
	}
	return s, s.create(nil)
}

// bury removes the lock files of a server that was killed and is a zombie. PostgreSQL would take it
// for a running server until its new parent has waited for it.
func (s *Server) bury() error {
	lock := filepath.Join(s.data(), "postmaster.pid")
	content, _ := os.ReadFile(lock) // Without a lock file or /proc there is nothing to remove.
	pid, _, _ := strings.Cut(string(content), "\n")
	stat, _ := os.ReadFile(filepath.Join("/proc", pid, "stat"))
	if !strings.Contains(string(stat), ") Z ") {
		return nil
	}
	return errors.Join(os.Remove(lock), os.Remove(s.Socket()+".lock"))
}

// Standby starts a server that replicates this one.
func (s *Server) Standby() (*Server, error) {
	dir, err := os.MkdirTemp("", "pg")
	if err != nil {
		return nil, err
	}
	standby := &Server{dir: dir, bin: s.bin}
	if err := standby.follow(s); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return standby, nil
}

func (s *Server) follow(primary *Server) error {
	if err := s.own(); err != nil {
		return err
	}
	err := s.run("pg_basebackup", "--no-sync", "--checkpoint=fast", "--write-recovery-conf", "--pgdata="+s.data(),
		"--host="+primary.dir, "--username=postgres")
	if err != nil {
		return err
	}
	if err := s.configure("unix_socket_directories = '" + s.dir + "'"); err != nil {
		return err
	}
	return s.Run()
}

// own gives the folder to the user that the server runs as.
func (s *Server) own() error {
	if os.Getuid() != 0 {
		return nil
	}
	credential, err := unprivileged()
	if err != nil {
		return err
	}
	return os.Chown(s.dir, int(credential.Uid), int(credential.Gid))
}

// configure appends settings to postgresql.conf. If one is there more than once, the last counts.
func (s *Server) configure(settings ...string) error {
	conf, err := os.OpenFile(filepath.Join(s.data(), "postgresql.conf"), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(conf, strings.Join(settings, "\n"))
	return errors.Join(err, conf.Close())
}

func (s *Server) create(settings []string) error {
	if err := s.own(); err != nil {
		return err
	}
	if err := s.run("initdb", "--no-sync", "--auth=trust", "--username=postgres", "--encoding=UTF8", "--locale=C", "--pgdata="+s.data()); err != nil {
		return err
	}
	settings = append([]string{
		"listen_addresses = ''",
		"unix_socket_directories = '" + s.dir + "'",
		"max_connections = 200",
	}, settings...)
	if err := errors.Join(s.configure(settings...), s.sync()); err != nil {
		return err
	}
	return s.Run()
}

// sync writes the new data to the disk if it must survive a power cut, because initdb is called
// with --no-sync.
func (s *Server) sync() error {
	if !s.sameGroup {
		return nil
	}
	return exec.Command("sync", "--file-system", s.dir).Run()
}

func (s *Server) data() string { return filepath.Join(s.dir, "data") }

// Run starts the server again after a Kill, and returns when it accepts connections.
func (s *Server) Run() error {
	for deadline := time.Now().Add(time.Minute); ; {
		err := s.start()
		if err == nil || time.Now().After(deadline) || !killedJustNow(err) {
			return err
		}
	}
}

// killedJustNow reports whether a start failed because the processes or the shared memory of a
// killed server are still there. They disappear by themselves.
func killedJustNow(err error) bool {
	said := err.Error()
	return strings.Contains(said, "pre-existing shared memory block") || strings.Contains(said, `"postmaster.pid" already exists`)
}

// start makes one attempt. It has its own deadline, so that the last attempt of Run also has the
// time to log why it fails.
func (s *Server) start() error {
	deadline := time.Now().Add(time.Minute)
	log, err := os.Create(filepath.Join(s.dir, "log"))
	if err != nil {
		return err
	}
	defer log.Close()
	program := s.program
	if program == nil {
		program = []string{"postgres", "-D", s.data()}
	}
	process := s.command(program[0], program[1:]...)
	process.Stdout, process.Stderr = log, log
	if err := s.launch(process); err != nil {
		return err
	}
	// Each check starts a process. Without the pause, they would take as much CPU as the server's start.
	for pause := 20 * time.Millisecond; ; pause = min(2*pause, 320*time.Millisecond) {
		unready := s.run("pg_isready", "-q", "-h", s.dir)
		if unready == nil {
			return nil
		}
		select {
		case <-s.exited:
		case <-time.After(pause):
			if time.Now().Before(deadline) {
				continue
			}
			s.Kill()
		}
		said, err := os.ReadFile(log.Name())
		return fmt.Errorf("the server does not start: %w\n%s", errors.Join(unready, err), said)
	}
}

// launch starts the main process of the server.
func (s *Server) launch(process *exec.Cmd) error {
	if err := process.Start(); err != nil {
		return err
	}

	exited := make(chan struct{})
	s.process, s.exited = process, exited
	go func() {
		process.Wait()
		close(exited)
	}()

	return nil
}

// Kill kills all processes of the server, as a crash would.
func (s *Server) Kill() {
	// A stopped server forks no child that the list would miss. Such a child could wait forever for
	// a lock of a killed one, and no new server starts while it holds the shared memory.
	s.freeze()

	pid := s.process.Process.Pid
	children, _ := exec.Command("ps", "-o", "pid=", "--ppid", strconv.Itoa(pid)).Output()
	s.end(syscall.SIGKILL)
	for field := range strings.FieldsSeq(string(children)) {
		if child, err := strconv.Atoi(field); err == nil {
			syscall.Kill(child, syscall.SIGKILL)
		}
	}
}

// freeze returns when the main process has stopped or ended. Sending the signal is not enough,
// because a fork that has begun still completes.
func (s *Server) freeze() {
	process := s.process.Process

	for process.Signal(syscall.SIGSTOP) == nil {
		state, err := exec.Command("ps", "-o", "state=", "-p", strconv.Itoa(process.Pid)).Output()
		if err != nil || bytes.ContainsAny(state, "Tt") { // A traced process shows t.
			return
		}
	}
}

// Quit ends the server without a clean shutdown, so that the next start recovers the data as after
// a crash.
func (s *Server) Quit() { s.end(syscall.SIGQUIT) }

// Close ends the server and removes its folder.
func (s *Server) Close() error {
	s.Quit()
	return os.RemoveAll(s.dir)
}

func (s *Server) end(signal syscall.Signal) {
	s.process.Process.Signal(signal)
	<-s.exited
}

// Socket returns the path of the socket.
func (s *Server) Socket() string { return filepath.Join(s.dir, ".s.PGSQL.5432") }

// Programs returns the folder with the programs of the server's version, such as pg_dump.
func (s *Server) Programs() string { return s.bin }

// ConnString returns the connection string for a database. A new server has the database postgres.
func (s *Server) ConnString(database string) string {
	return fmt.Sprintf("host=%s port=5432 user=postgres dbname=%s", s.dir, database)
}

// command returns a command that runs a program of the server. If this process is root it runs as
// another user, because PostgreSQL refuses to run as root. It has a process group of its own,
// unless sameGroup is set, so that an interrupt from the terminal does not reach it.
func (s *Server) command(name string, args ...string) *exec.Cmd {
	if !filepath.IsAbs(name) {
		name = filepath.Join(s.bin, name)
	}
	cmd := exec.Command(name, args...)
	cmd.Dir = s.dir
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: !s.sameGroup}
	if os.Getuid() == 0 {
		cmd.SysProcAttr.Credential, _ = unprivileged()
	}
	return cmd
}

func (s *Server) run(name string, args ...string) error {
	var said bytes.Buffer
	cmd := s.command(name, args...)
	cmd.Stdout, cmd.Stderr = &said, &said
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s: %w\n%s", name, err, said.String())
	}
	return nil
}

func unprivileged() (*syscall.Credential, error) {
	for _, name := range []string{"postgres", "nobody"} {
		u, err := user.Lookup(name)
		if err != nil {
			continue
		}
		uid, uidErr := strconv.ParseUint(u.Uid, 10, 32)
		gid, gidErr := strconv.ParseUint(u.Gid, 10, 32)
		if err := errors.Join(uidErr, gidErr); err != nil {
			return nil, err
		}
		return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}, nil
	}
	return nil, errors.New("PostgreSQL does not run as root, and there is neither a user postgres nor nobody")
}

// binaries returns the folder that GOFERRY_POSTGRES_BIN names, or else that of the newest PostgreSQL server
// that is installed.
func binaries() (string, error) {
	if folder := os.Getenv("GOFERRY_POSTGRES_BIN"); folder != "" {
		if _, err := os.Stat(filepath.Join(folder, "initdb")); err != nil {
			return "", fmt.Errorf("GOFERRY_POSTGRES_BIN must name a folder with the programs of PostgreSQL: %w", err)
		}
		return filepath.Abs(folder)
	}

	folders, err := filepath.Glob("/usr/lib/postgresql/*/bin")
	if err != nil {
		return "", err
	}
	slices.SortFunc(folders, func(a, b string) int { return version(b) - version(a) })
	if out, err := exec.Command("pg_config", "--bindir").Output(); err == nil {
		folders = append(folders, strings.TrimSpace(string(out)))
	}
	if initdb, err := exec.LookPath("initdb"); err == nil {
		folders = append(folders, filepath.Dir(initdb))
	}
	for _, folder := range folders {
		_, initdb := os.Stat(filepath.Join(folder, "initdb"))
		_, postgres := os.Stat(filepath.Join(folder, "postgres"))
		if initdb == nil && postgres == nil {
			return folder, nil
		}
	}
	return "", fmt.Errorf("a PostgreSQL server is needed, and none is installed: "+
		"on Debian and Ubuntu `apt-get install postgresql`, on macOS `brew install postgresql`; looked in %q on %s", folders, runtime.GOOS)
}

func version(folder string) int {
	n, _ := strconv.Atoi(filepath.Base(filepath.Dir(folder)))
	return n
}
