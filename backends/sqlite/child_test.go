package sqlite_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"
	driver "modernc.org/sqlite"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/sqlite"
)

// childMode is an environment variable. If it is set, the test binary does not run tests, but the
// function of children that it names.
const childMode = "GOFERRY_SQLITE_CHILD"

// children has the functions that tests run in other processes. Their first argument is the file.
var children = map[string]func(ctx context.Context, args []string) error{
	"increment":     childIncrement,
	"file limit":    childFileLimit,
	"read only":     childReadOnly,
	"write views":   writeForever(viewKit, newViews),
	"write rows":    writeForever(rowKit, newNameRows),
	"write logs":    writeForever(logKit, newNameLogs),
	"write through": childOneWrite,
	"write long":    childLongLog,
	"open":          childOpen,
	"die migrating": childDieMigrating,
	"import":        childImport,

	"replace a view":      childReplaceView,
	"count until stopped": childCountUntilStopped,
}

func TestMain(m *testing.M) {
	if part, ok := os.LookupEnv(childMode); ok {
		if err := children[part](context.Background(), os.Args[1:]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	driver.RegisterConnectionHook(weaken) // Before there is any connection.
	goleak.VerifyTestMain(m)
}

// child returns a command that runs one of children in another process.
func child(t *testing.T, part string, args ...string) *exec.Cmd {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), self, args...)
	cmd.Env = append(os.Environ(), childMode+"="+part)
	return cmd
}

// output runs a child and returns the lines that it has printed.
func output(t *testing.T, cmd *exec.Cmd) []string {
	t.Helper()
	var complaints strings.Builder
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("child: %v\n%s%s", err, out, complaints.String())
	}
	return strings.Split(strings.TrimSpace(string(out)), "\n")
}

// childIncrement opens the file and adds to a log while others do the same.
func childIncrement(ctx context.Context, args []string) error {
	db, err := sqlite.Open(ctx, args[0], sqlite.Config{})
	if err != nil {
		return err
	}
	n, err := increment(ctx, kinds[2].Of(db), "shared", args[1], 4, 10)
	if err != nil {
		return err
	}
	fmt.Println(n)
	return db.Close()
}

// childFileLimit limits the size of its files, and writes until that fails. It prints the commits
// that were acknowledged, the class of the failure, and that of the failure after it.
func childFileLimit(ctx context.Context, args []string) error {
	db, err := sqlite.Open(ctx, args[0], sqlite.Config{})
	if err != nil {
		return err
	}
	service, err := goferry.Open(ctx, db, counter)
	if err != nil {
		return err
	}
	signal.Ignore(syscall.SIGXFSZ)
	limit := uint64(300_000)
	if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: limit, Max: limit}); err != nil {
		return err
	}
	s := kinds[0].Of(db)
	for n, failures := 0, 0; failures < 2; n++ {
		next := storetest.Record{Body: storetest.Log{Entries: []storetest.Entry{{ID: strings.Repeat("x", 1000), N: n}}}, Behind: true}
		if _, err := s.Commit(ctx, fmt.Sprint("k", n), storetest.Record{}, next); err != nil {
			failures++
			fmt.Println("failed", n, className(err), isStopped(err))
			continue
		}
		fmt.Println("acked", n)
	}
	if _, err := s.Read(ctx, "k0"); err != nil {
		return fmt.Errorf("reading after the failure: %w", err)
	}
	if live, health := service.Live(), service.Health(ctx, time.Hour); !isStopped(live) || !isStopped(health) {
		return fmt.Errorf("the probes returned %w and %w, want ErrStopped", live, health)
	}
	return errors.Join(service.Close(ctx), db.Close())
}

// childReadOnly reads from a file that it may not write to, and tries to write. If it runs as root,
// which may write to any file, it becomes the user nobody first.
func childReadOnly(ctx context.Context, args []string) error {
	if os.Getuid() == 0 {
		if err := syscall.Setuid(65534); err != nil {
			return err
		}
	}
	db, err := sqlite.Open(ctx, args[0], sqlite.Config{})
	if err != nil {
		fmt.Println("open:", errors.Unwrap(err))
		return nil
	}
	s := kinds[0].Of(db)
	record, err := s.Read(ctx, "k")
	fmt.Println("read:", len(record.Body.Entries), err)
	_, err = s.Commit(ctx, "k", record, record)
	fmt.Println("commit:", className(err))
	return db.Close()
}

func className(err error) string {
	for _, class := range []error{backends.ErrConflict, backends.ErrRefused, backends.ErrUnknown} {
		if e, ok := errors.AsType[*backends.Error](err); ok && errors.Is(e.Class, class) {
			return strings.ReplaceAll(strings.Split(class.Error(), ":")[0], " ", "-")
		}
	}
	return fmt.Sprint(err)
}

// childLongLog writes to the log of TestLongLog.
func childLongLog(ctx context.Context, args []string) error {
	db, err := sqlite.Open(ctx, args[0], kitConfig())
	if err != nil {
		return err
	}
	return storetest.WriteLongLog(ctx, db.Kind)
}
