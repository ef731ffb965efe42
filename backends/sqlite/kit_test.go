package sqlite_test

import (
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/sim"
)

type (
	record = storetest.NameRecord
	views  = storetest.NameViews
	rows   = storetest.NameRows
	logs   = storetest.NameLogs
)

func newViews(db *sqlite.DB) *views   { return storetest.OfNames(db.Kind("test")) }
func newNameRows(db *sqlite.DB) *rows { return storetest.OfNamesInRows(db.Kind("test")) }
func newNameLogs(db *sqlite.DB) *logs { return storetest.OfNamesInLogs(db.Kind("test")) }

// TestKit runs the kit of the sim package, with a new file for each of its laws.
func TestKit(t *testing.T) {
	t.Parallel()
	t.Run("views", func(t *testing.T) {
		t.Parallel()
		viewKit().Test(t)
	})
	t.Run("rows", func(t *testing.T) {
		t.Parallel()
		rowKit().Test(t)
	})
	t.Run("logs", func(t *testing.T) {
		t.Parallel()
		logKit().Test(t)
	})
}

func viewKit() *sim.ContractKit[*views] {
	f := files[*views]{newViews, map[*views]file{}}
	return tell(f, sim.ForViewStore(f.open, (*views).View), "write views")
}

func rowKit() *sim.ContractKit[*rows] {
	f := files[*rows]{newNameRows, map[*rows]file{}}
	return tell(f, sim.ForRowStore(f.open, (*rows).Rows), "write rows")
}

func logKit() *sim.LogKit[*logs] {
	f := files[*logs]{newNameLogs, map[*logs]file{}}
	return tell(f, sim.ForLogStore(f.open), "write logs")
}

type kit[R, S any] = sim.Kit[R, *backends.Error, string, string, string, S, int]

// files has the stores that a kit has opened, and their files.
type files[R comparable] struct {
	of     func(*sqlite.DB) R
	opened map[R]file
}

type file struct {
	path string
	db   *sqlite.DB
}

// tell gives a kit the functions that open a file again, open it twice, and start a process that
// writes to it. part is the name of what that process does.
func tell[R comparable, S any](f files[R], k *kit[R, S], part string) *kit[R, S] {
	k.Input = func(_ string, n int) string { return sim.AnyBytes(n) }
	k.SecondHandle = func(t *testing.T, store R) R { return f.at(t, f.opened[store].path) }
	k.Reopen = func(t *testing.T, store R) R {
		f.opened[store].db.Close()
		return f.at(t, f.opened[store].path)
	}
	if flag.Parsed() && testing.Short() { // Children parse no flags.
		return k // Without kills, power cuts and failing syncs.
	}
	k.Child = sim.Child[R]{
		Start:     func(t *testing.T, dir string) *exec.Cmd { return child(t, part, fileIn(dir)) },
		Open:      func(t *testing.T, dir string) R { return f.at(t, fileIn(dir)) },
		PowerCuts: true, SyncFaults: true,
	}
	return k
}

func (f files[R]) at(t *testing.T, path string) R {
	t.Helper()
	db := open(t, path, kitConfig())
	store := f.of(db)
	f.opened[store] = file{path, db}
	return store
}

func (f files[R]) open(t *testing.T) R { return f.at(t, newFile(t)) }

func fileIn(dir string) string { return filepath.Join(dir, "store.db") }

// relaxed is an environment variable that makes the stores of TestKit lose acknowledged writes in a
// power cut.
const relaxed = "GOFERRY_SQLITE_RELAXED"

func kitConfig() (config sqlite.Config) {
	if os.Getenv(relaxed) != "" {
		config.Durability = sqlite.Relaxed
	}
	return config
}

func writeForever[R, S any](kit func() *kit[R, S], of func(*sqlite.DB) R) func(context.Context, []string) error {
	return func(ctx context.Context, args []string) error {
		db, err := sqlite.Open(ctx, args[0], kitConfig())
		if err != nil {
			return err
		}
		return kit().WriteForever(of(db))
	}
}

// Another process runs TestKit for stores that do not sync every write. It must fail.
func TestKitSeesMissingSyncs(t *testing.T) {
	t.Parallel()
	slow(t)
	for _, part := range []string{"power_cuts", "slow_syncs", "failing_syncs"} {
		t.Run(part, func(t *testing.T) {
			t.Parallel()
			cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^TestKit$/^views$/^"+part+"$")
			cmd.Env = append(os.Environ(), relaxed+"=1")
			out, err := cmd.CombinedOutput()
			switch said := string(out); {
			case strings.Contains(said, "this machine cannot"):
				t.Skipf("not tried:\n%s", said)
			case err == nil || !strings.Contains(said, "--- FAIL: TestKit/views/"+part) || !strings.Contains(said, `law "what was answered is there after reopening" broken`):
				t.Errorf("got %v, want this part to fail because acknowledged writes were lost:\n%s", err, said)
			}
		})
	}
}
