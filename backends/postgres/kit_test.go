package postgres_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/testenv/pgserver"
	"github.com/goferry/goferry/sim"
)

type (
	views = storetest.NameViews
	rows  = storetest.NameRows
	logs  = durable.LogStore[string, int, string, string]
)

func newViews(db *postgres.DB) *views   { return storetest.OfNames(db.Kind("test")) }
func newNameRows(db *postgres.DB) *rows { return storetest.OfNamesInRows(db.Kind("test")) }

// newLogs registers the view of the kit, for a process or a server that nobody has told of it.
func newLogs(db *postgres.DB) *logs {
	store := durable.NewLog[string, int, string, string](db.Kind("test"))
	if err := store.Register(context.Background(), "kit"); err != nil {
		panic(err)
	}
	return store
}

// TestKit runs the kit of the sim package.
func TestKit(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("kills servers")
	}
	t.Run("views", func(t *testing.T) {
		t.Parallel()
		s := schema[*views]{of: newViews, config: newSchema(t), server: server}
		kit := tell(s, viewKit(s.open))
		kit.Child = sim.Child[*views]{Start: starts("serve and write"), Open: s.leftByServer, PowerCuts: true}
		kit.Server.Start = s.start
		kit.Test(t)
	})
	t.Run("rows", func(t *testing.T) {
		t.Parallel()
		s := schema[*rows]{of: newNameRows, config: newSchema(t), server: server}
		kit := tell(s, rowKit(s.open))
		kit.Child = sim.Child[*rows]{Start: s.startsWriter("write"), Open: s.leftByWriter}
		kit.Test(t)
	})
	t.Run("logs", func(t *testing.T) {
		t.Parallel()
		s := schema[*logs]{of: newLogs, config: newSchema(t), server: server}
		kit := tell(s, logKit(s.open))
		kit.Child = sim.Child[*logs]{Start: starts("serve and write logs"), Open: s.leftByServer, PowerCuts: true}
		kit.Server.Start = s.start
		kit.Test(t)
	})
}

// The stores also pass the kit with each of modes.
func TestModes(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the kit in each mode")
	}
	for name, set := range modes {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := schema[*rows]{of: newNameRows, config: newSchema(t), server: server, set: set}
			kit := rowKit(s.open)
			kit.Histories = 50
			kit.Test(t)
		})
	}
}

func viewKit(open func(*testing.T) *views) *sim.ContractKit[*views] {
	kit := sim.ForViewStore(open, (*views).View)
	kit.Key = sim.AnyText // Keys must be UTF-8. Inputs are only in bodies, and may be any bytes.
	kit.Input = func(_ string, n int) string { return sim.AnyBytes(n) }
	return kit
}

func rowKit(open func(*testing.T) *rows) *sim.ContractKit[*rows] {
	kit := sim.ForRowStore(open, (*rows).Rows)
	kit.Key = sim.AnyText
	return kit
}

func logKit(open func(*testing.T) *logs) *sim.LogKit[*logs] {
	kit := sim.ForLogStore(open)
	kit.Key = sim.AnyText
	return kit
}

// schema has what is needed to open the stores of a kit. They share one schema of a database,
// because a kit never uses a key twice.
type schema[R any] struct {
	of     func(*postgres.DB) R
	config postgres.Config
	server *pgserver.Server // Or a pooler in front of it.
	set    func(*pgxpool.Config)
}

// tell tells a kit how to reach the stores of s.
func tell[R, S any](s schema[R], kit *sim.Kit[R, *backends.Error, string, string, string, S, int]) *sim.Kit[R, *backends.Error, string, string, string, S, int] {
	again := func(t *testing.T, _ R) R { return s.open(t) }
	kit.SecondHandle, kit.Reopen = again, again
	kit.Server.Address = func(*testing.T) string { return s.server.Socket() }
	kit.Server.Dial = func(t *testing.T, at string) R { return s.on(t, connStringOf(at)) }
	return kit
}

func (s schema[R]) on(t *testing.T, connString string) R {
	t.Helper()
	return s.of(open(t, newPool(t, connString, s.set), s.config))
}

func (s schema[R]) open(t *testing.T) R { return s.on(t, s.server.ConnString("postgres")) }

func connStringOf(address string) string {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		host, port = filepath.Dir(address), "5432"
	}
	return fmt.Sprintf("host=%s port=%s user=postgres dbname=postgres sslmode=disable", host, port)
}

// startsWriter returns the command of a process that writes. Its sessions have the name of s.
func (s schema[R]) startsWriter(part string) func(*testing.T, string) *exec.Cmd {
	return func(t *testing.T, _ string) *exec.Cmd {
		t.Helper()
		return child(t, part, s.server.ConnString("postgres")+" application_name="+s.name(), s.config.Schema)
	}
}

func (s schema[R]) name() string { return strings.ReplaceAll(s.config.Schema, " ", "-") }

func (s schema[R]) leftByWriter(t *testing.T, _ string) R {
	t.Helper()
	awaitSessionsEnd(t, admin, s.name())
	return s.open(t)
}

// start starts a server that only this test uses.
func (s schema[R]) start(t *testing.T) (store R, kill, restart func()) {
	t.Helper()
	own, err := pgserver.Start()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { own.Close() })
	pool := newPool(t, own.ConnString("postgres"), nil)
	if err := postgres.Migrate(t.Context(), pool, postgres.Config{}); err != nil {
		t.Fatal(err)
	}
	return s.of(open(t, pool, postgres.Config{})), own.Kill, func() {
		if err := own.Run(); err != nil {
			t.Fatal(err)
		}
	}
}

// starts returns the command of a process that starts a server, whose data is in dir, and plays
// this part with it.
func starts(part string) func(t *testing.T, dir string) *exec.Cmd {
	return func(t *testing.T, dir string) *exec.Cmd {
		t.Helper()
		letIn(t, dir)
		return child(t, part, dir)
	}
}

// letIn lets all users enter the folders on the way to dir, because the server does not run as
// root.
func letIn(t *testing.T, dir string) {
	t.Helper()
	for path := dir; path != filepath.Clean(os.TempDir()); path = filepath.Dir(path) {
		if err := os.Chmod(path, 0o755); err != nil {
			t.Fatal(err)
		}
	}
}

// leftByServer starts a server with the data that the server of a child has left in dir.
func (s schema[R]) leftByServer(t *testing.T, dir string) R {
	t.Helper()
	left, err := pgserver.In(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(left.Quit)
	return s.of(open(t, newPool(t, left.ConnString("postgres"), nil), postgres.Config{}))
}

// connecting returns the part of a process that writes until it is killed. Its arguments are the connection string and
// the schema.
func connecting(write func(*postgres.DB) error) func(ctx context.Context, args []string) error {
	return func(ctx context.Context, args []string) error {
		pool, err := pgxpool.New(ctx, args[0])
		if err != nil {
			return err
		}
		db, err := postgres.Open(ctx, pool, postgres.Config{Schema: args[1]})
		if err != nil {
			return err
		}
		return write(db)
	}
}

// serving returns the part of a process that starts a server and writes to it, until both are
// killed. Its argument is the folder for the server.
func serving(write func(*postgres.DB) error) func(ctx context.Context, args []string) error {
	return func(ctx context.Context, args []string) error {
		own, err := pgserver.In(args[0])
		if err != nil {
			return err
		}
		pool, err := pgxpool.New(ctx, own.ConnString("postgres"))
		if err != nil {
			return err
		}
		if err := postgres.Migrate(ctx, pool, postgres.Config{}); err != nil {
			return err
		}
		db, err := postgres.Open(ctx, pool, postgres.Config{})
		if err != nil {
			return err
		}
		return write(db)
	}
}

func writeViews(db *postgres.DB) error { return viewKit(nil).WriteForever(newViews(db)) }
func writeLogs(db *postgres.DB) error  { return logKit(nil).WriteForever(newLogs(db)) }
func writeRows(db *postgres.DB) error  { return rowKit(nil).WriteForever(newNameRows(db)) }
