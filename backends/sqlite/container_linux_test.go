package sqlite_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// containerRoot is an environment variable. If it is set, the test binary confines itself to that directory.
const containerRoot = "GOFERRY_SQLITE_ROOT"

const (
	nobody       = 65534 // A user and a group without privileges.
	capSysChroot = 18    // Linux's CAP_SYS_CHROOT.
	notPermitted = 77    // The exit code of a process that could not confine itself.
)

func init() {
	root, ok := os.LookupEnv(containerRoot)
	if !ok {
		return
	}

	if err := confine(root); err != nil {
		fmt.Fprintln(os.Stderr, "entering the container:", err)
		os.Exit(notPermitted)
	}
}

// confine makes root the root and the working directory of this process, and gives up the right to write everywhere.
func confine(root string) error {
	if err := errors.Join(syscall.Chroot(root), os.Chdir("/")); err != nil {
		return err
	}

	if os.Getuid() == 0 {
		return syscall.Setuid(nobody)
	}
	return nil
}

// container is a directory tree in which a process may write only to /data, and to what mkdir has added. Setting TMPDIR
// would not be enough, because SQLite goes on to /var/tmp, /usr/tmp, /tmp and the working directory.
type container struct{ root string }

func newContainer(tb testing.TB) container {
	tb.Helper()
	c := container{root: tb.TempDir()}
	c.mkdir(tb, "data")
	return c
}

// mkdir adds a directory to which every user may write.
func (c container) mkdir(tb testing.TB, name string) {
	tb.Helper()
	dir := filepath.Join(c.root, name)
	assert.Must(tb, errors.Join(os.MkdirAll(dir, 0o755), os.Chmod(dir, 0o777)))
}

// run runs this binary in the container, with the given arguments, and fails if that fails.
func (c container) run(tb testing.TB, args ...string) (output string) {
	tb.Helper()
	self, err := os.Executable()
	assert.Must(tb, err)

	assert.Must(tb, os.Chmod(c.root, 0o555))
	defer os.Chmod(c.root, 0o755) // So that it can be removed.

	cmd := exec.CommandContext(tb.Context(), self, args...)
	cmd.Env = []string{containerRoot + "=" + c.root, "GOTMPDIR=/data"} // That is for T.TempDir. SQLite ignores it.

	if os.Getuid() != 0 {
		// An ordinary user may change the root directory only in a user namespace.
		cmd.SysProcAttr = &syscall.SysProcAttr{
			Cloneflags:  syscall.CLONE_NEWUSER,
			UidMappings: []syscall.SysProcIDMap{{ContainerID: nobody, HostID: os.Getuid(), Size: 1}},
			GidMappings: []syscall.SysProcIDMap{{ContainerID: nobody, HostID: os.Getgid(), Size: 1}},
			AmbientCaps: []uintptr{capSysChroot},
		}
	}

	out, err := cmd.CombinedOutput()
	notStarted := cmd.ProcessState == nil
	if os.Getuid() != 0 && (notStarted || cmd.ProcessState.ExitCode() == notPermitted) {
		tb.Skipf("needs root, or a system that permits user namespaces: %v\n%s", err, out)
	}
	if err != nil {
		tb.Fatalf("in the container: %v\n%s", err, out)
	}
	return string(out)
}

// inContainer runs test in a new process, in a container whose writable directories are /data and dirs.
func inContainer(t *testing.T, test func(t *testing.T), dirs ...string) {
	t.Helper()
	if _, inside := os.LookupEnv(containerRoot); inside {
		test(t)
		return
	}

	c := newContainer(t)
	for _, dir := range dirs {
		c.mkdir(t, dir)
	}

	output := c.run(t, "-test.v", "-test.run=^"+strings.ReplaceAll(t.Name(), "/", "$/^")+"$")
	if !strings.Contains(output, "--- PASS: "+t.Name()+" ") {
		t.Errorf("the test did not run in the container:\n%s", output)
	}
}
