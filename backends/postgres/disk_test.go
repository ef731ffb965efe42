package postgres_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/testenv/mishap"
	"github.com/goferry/goferry/internal/testenv/pgserver"
)

// The disk of a server gets full twice. When its tables cannot grow, it refuses writes until there
// is room. When its log cannot grow, it stops, and is started again. Both times the records of all
// writes that succeeded are there, and none of a write that was refused.
func TestDiskFull(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("kills a server")
	}
	disk := smallDisk(t)
	own, err := pgserver.StartIn(disk.Dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { own.Close() })
	pool := newPool(t, own.ConnString("postgres"), nil)
	if err := postgres.Migrate(t.Context(), pool, postgres.Config{}); err != nil {
		t.Fatal(err)
	}
	w := &diary{s: kinds[0].Of(open(t, pool, postgres.Config{}))}

	w.writeUntilOne(t, "succeeds", func(err error) bool { return err == nil })
	if err := disk.Fill(); err != nil {
		t.Fatal(err)
	}
	full := w.writeUntilOne(t, "is refused", func(err error) bool { return err != nil })
	if !errors.Is(full, backends.ErrRefused) || failure.IsPermanent(full) || !strings.Contains(full.Error(), "53100") {
		t.Errorf("got %v, want it refused for now, for 53100", full)
	}
	if err := disk.Free(); err != nil {
		t.Fatal(err)
	}
	w.writeUntilOne(t, "succeeds", func(err error) bool { return err == nil })
	w.check(t)

	if err := disk.Fill(); err != nil {
		t.Fatal(err)
	}
	w.writeUntilOne(t, "finds that the server has ended", func(err error) bool {
		pool.Exec(t.Context(), "SELECT pg_switch_wal()") // Uses up the files that the server keeps for its log.
		return err != nil && !strings.Contains(err.Error(), "53100")
	})
	if err := disk.Free(); err != nil {
		t.Fatal(err)
	}
	own.Kill()
	if err := own.Run(); err != nil {
		t.Fatal(err)
	}
	pool.Reset()
	w.writeUntilOne(t, "succeeds", func(err error) bool { return err == nil })
	w.check(t)
}

// smallDisk mounts a disk that a server can reach, or skips the test if this machine cannot.
func smallDisk(t *testing.T) *mishap.Disk {
	t.Helper()
	dir := t.TempDir()
	disk, err := mishap.DiskFor(t, dir)
	if err != nil {
		t.Skip(err)
	}

	letIn(t, dir)
	return disk
}

// diary writes records of 100 kB, each once, and remembers the errors.
type diary struct {
	s       storetest.Subject
	answers []error
}

func (d *diary) writeUntilOne(t *testing.T, what string, does func(error) bool) error {
	t.Helper()
	for range 1000 {
		_, err := d.s.Commit(t.Context(), fmt.Sprint(len(d.answers)), none(), logOf(strings.Repeat("x", 100_000)))
		d.answers = append(d.answers, err)
		if does(err) {
			return err
		}
	}
	t.Fatalf("no write %s; the last: %v", what, d.answers[len(d.answers)-1])
	return nil
}

func (d *diary) check(t *testing.T) {
	t.Helper()
	for n, err := range d.answers {
		there := mustRead(t, d.s, fmt.Sprint(n)).Fence != 0
		if !errors.Is(err, backends.ErrUnknown) && there != (err == nil) {
			t.Errorf("write %d of %d: there: %v, after %v", n, len(d.answers), there, err)
		}
	}
}
