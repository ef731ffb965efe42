package mishap_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/mishap"
)

// child is the environment variable that makes the binary of the test another process. That process
// appends numbers to a file, syncs it, and prints them, until it is killed or fails.
const child = "GOFERRY_MISHAP_CHILD"

func TestMain(m *testing.M) {
	if path, ok := os.LookupEnv(child); ok {
		if err := count(path); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	goleak.VerifyTestMain(m)
}

func count(path string) error {
	file, err := os.Create(path)
	for n := 0; err == nil; n++ {
		if _, err = fmt.Fprintln(file, n); err == nil {
			err = file.Sync()
		}
		if err == nil {
			fmt.Printf("said nothing\nwrote %d\n", n)
		}
	}
	return err
}

// patience is a limit for something that takes milliseconds.
const patience = 20 * time.Second

func start(t *testing.T, path string) *mishap.Process {
	t.Helper()
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), child+"="+path)
	p, err := mishap.Start(cmd, "wrote ")
	assert.Must(t, err)
	t.Cleanup(func() { p.Kill() })
	assert.Must(t, p.Await(10, patience))
	return p
}

func TestKill(t *testing.T) {
	t.Parallel()
	p := start(t, filepath.Join(t.TempDir(), "file"))
	lines := p.Kill()
	for n, line := range lines {
		if line != fmt.Sprint(n) {
			t.Errorf("line %d: got %q", n, line)
		}
	}
	if !slices.Equal(p.Kill(), lines) || len(lines) < 10 {
		t.Errorf("got %d lines, want at least 10, and the same when it is killed again", len(lines))
	}
	if err := p.Await(1, patience); err == nil || !strings.Contains(err.Error(), "signal: killed") {
		t.Errorf("await after its end: got %v, want how it ended", err)
	}
}

func TestAwaitSaysWhatWasWrong(t *testing.T) {
	t.Parallel()
	p, err := mishap.Start(exec.Command("sh", "-c", "echo no such file >&2; exit 3"), "")
	assert.Must(t, err)
	defer p.Kill()
	if err := p.Await(1, patience); err == nil || !strings.Contains(err.Error(), "exit status 3") || !strings.Contains(err.Error(), "no such file") {
		t.Errorf("got %v, want its status and its complaint", err)
	}
}

// mount returns a new disk. It skips the test if this machine cannot have one.
func mount(t *testing.T) *mishap.Disk {
	t.Helper()
	disk, err := mishap.DiskFor(t, t.TempDir())
	if err != nil {
		t.Skipf("not tried: %v", err)
	}
	return disk
}

func TestFullDisk(t *testing.T) {
	t.Parallel()
	disk := mount(t)
	assert.Must(t, disk.Fill())
	path, content := filepath.Join(disk.Dir, "file"), make([]byte, 100_000)
	if err := os.WriteFile(path, content, 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("writing to a full disk: got %v, want that there is no room", err)
	}
	if err := errors.Join(disk.Free(), os.WriteFile(path, content, 0o600)); err != nil {
		t.Errorf("after there is room again: %v", err)
	}
}

// The open file stands for the descriptor that another test's child inherits during Fill.
func TestFreeWhileTheBallastIsOpen(t *testing.T) {
	t.Parallel()
	disk := mount(t)

	assert.Must(t, disk.Fill())
	inherited, err := os.Open(filepath.Join(disk.Dir, "ballast"))
	assert.Must(t, err)
	defer inherited.Close()

	assert.Must(t, disk.Free())
	assert.NoError(t, os.WriteFile(filepath.Join(disk.Dir, "file"), make([]byte, 100_000), 0o600))
}

// TestPowerCut checks that what was synced is still there after a power cut, and what was not is
// lost.
func TestPowerCut(t *testing.T) {
	t.Parallel()
	disk := mount(t)
	unsynced := filepath.Join(disk.Dir, "unsynced")
	assert.Must(t, os.WriteFile(unsynced, []byte("x"), 0o600))
	path := filepath.Join(disk.Dir, "file")
	p := start(t, path)
	synced := p.Printed()
	late := filepath.Join(disk.Dir, "late")
	assert.Must(t, os.WriteFile(late, []byte("x"), 0o600))
	assert.Must(t, disk.Cut())
	p.Kill()
	assert.Must(t, errors.Join(disk.Unmount(), disk.Mount()))
	held, err := os.ReadFile(path)
	if got := strings.Count(string(held), "\n"); got < synced || err != nil {
		t.Errorf("got %d lines, %v, want at least the %d that were synced", got, err, synced)
	}
	if held, err := os.ReadFile(late); len(held) > 0 {
		t.Errorf("got %q, %v of a file that was not synced, want it lost", held, err)
	}
}

func TestSyncs(t *testing.T) {
	t.Parallel()
	for _, harm := range []mishap.Harm{mishap.Slow, mishap.Fail} {
		p := start(t, filepath.Join(t.TempDir(), "file"))
		syncs, err := p.HarmSyncs(harm, filepath.Join(t.TempDir(), "log"))
		if errors.Is(err, mishap.ErrUnable) {
			t.Skipf("not tried: %v", err)
		}
		assert.Must(t, err)
		err = p.Await(10, patience)
		if failed := err != nil && strings.Contains(err.Error(), "input/output error"); failed != (harm == mishap.Fail) {
			t.Errorf("%s: the process: got %v", harm, err)
		}
		p.Kill()
		if n, err := syncs.Count(); n == 0 || err != nil {
			t.Errorf("%s: harmed syncs: got %d, %v, want some", harm, n, err)
		}
	}
}
