package sqlite_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/assert"
)

func init() { children["mounted"] = childMounted }

// bindMount is one volume of a container. Its paths are relative to the directory of withHostAndGuest.
type bindMount struct {
	From, To string
	ReadOnly bool
}

// guest is the container's directory. Its name has every character that mountinfo escapes.
const guest = "my app\t\n\\"

// volumes mounts each name of the host's directory under the same name in guest.
func volumes(names ...string) (mounts []bindMount) {
	for _, name := range names {
		mounts = append(mounts, bindMount{From: filepath.Join("host", name), To: filepath.Join(guest, name)})
	}
	return mounts
}

func (m bindMount) mount() error {
	if err := syscall.Mount(m.From, m.To, "", syscall.MS_BIND, ""); err != nil || !m.ReadOnly {
		return err
	}

	// In a user namespace, a remount may not clear the last three flags.
	const flags = syscall.MS_REMOUNT | syscall.MS_BIND | syscall.MS_RDONLY | syscall.MS_NOSUID | syscall.MS_NODEV | syscall.MS_NOEXEC
	return syscall.Mount("", m.To, "", flags, "")
}

// childMounted makes the mounts in its second argument, commits the key "k", and ends without Close, as a killed process does.
func childMounted(ctx context.Context, args []string) error {
	var mounts []bindMount
	if err := json.Unmarshal([]byte(args[1]), &mounts); err != nil {
		return err
	}
	for _, m := range mounts {
		if err := m.mount(); err != nil {
			fmt.Fprintln(os.Stderr, "mounting:", err)
			os.Exit(notPermitted)
		}
	}

	db, err := sqlite.Open(ctx, args[0], sqlite.Config{})
	if errors.Is(err, sqlite.ErrUnsafe) {
		fmt.Println(err)
		return nil
	}
	if err != nil {
		return err
	}
	_, err = kinds[0].Of(db).Commit(ctx, "k", storetest.Record{}, storetest.Record{})
	fmt.Println("commit:", className(err))
	return nil
}

// withHostAndGuest returns a directory with the store host/shop.db, the directory guest, and a link to guest's shop.db.
// Both ends of each mount exist in it.
func withHostAndGuest(t *testing.T, mounts []bindMount) string {
	dir := t.TempDir()
	assert.Must(t, os.Mkdir(filepath.Join(dir, "host"), 0o700))
	assert.Must(t, os.Mkdir(filepath.Join(dir, guest), 0o700))
	assert.Must(t, os.Symlink(filepath.Join(guest, "shop.db"), filepath.Join(dir, "link.db")))
	assert.Must(t, open(t, filepath.Join(dir, "host/shop.db"), sqlite.Config{}).Close())

	for _, m := range mounts {
		for _, path := range []string{filepath.Join(dir, m.From), filepath.Join(dir, m.To)} {
			if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
				assert.Must(t, os.WriteFile(path, nil, 0o600))
			}
		}
	}
	return dir
}

// commitWithMounts runs childMounted in dir, and returns its output and its log. The child has a private mount namespace,
// so no other process sees its mounts, and they end with it.
func commitWithMounts(t *testing.T, dir, path string, mounts []bindMount) string {
	cmd := child(t, "mounted", path, string(assert.Value(json.Marshal(mounts))))
	cmd.Dir = dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}

	if os.Getuid() != 0 {
		// An ordinary user may mount only in a user namespace.
		cmd.SysProcAttr.Cloneflags = syscall.CLONE_NEWUSER
		cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}
		cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}
	}

	out, err := cmd.CombinedOutput()
	notStarted := cmd.ProcessState == nil
	if notStarted || cmd.ProcessState.ExitCode() == notPermitted {
		t.Skipf("needs the right to mount in a namespace: %v\n%s", err, out)
	}
	if err != nil {
		t.Fatalf("in the container: %v\n%s", err, out)
	}
	return string(out)
}

// Open refuses exactly those layouts in which the host's file would lack an acknowledged write.
func TestOpenFailsIfOnlyTheFileIsMounted(t *testing.T) {
	t.Parallel()
	const file = guest + "/shop.db"

	tests := map[string]struct {
		path   string
		mounts []bindMount
		want   string
	}{
		"the file":                {file, volumes("shop.db"), "unsafe"},
		"a link to the file":      {"link.db", volumes("shop.db"), "unsafe"},
		"the file and its index":  {file, volumes("shop.db", "shop.db-shm"), "unsafe"},
		"the directory":           {file, volumes("."), "kept"},
		"a link to the directory": {"link.db", volumes("."), "kept"},
		"the file and its WAL":    {file, volumes("shop.db", "shop.db-wal"), "kept"},
		"all three files":         {file, volumes("shop.db", "shop.db-wal", "shop.db-shm"), "kept"},
		"the source of a mount":   {"host/shop.db", volumes("shop.db"), "kept"},
		"a read-only file":        {file, []bindMount{{From: "host/shop.db", To: file, ReadOnly: true}}, "refused"},
	}

	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			dir := withHostAndGuest(t, test.mounts)
			output := commitWithMounts(t, dir, test.path, test.mounts)

			onHost := kinds[0].Of(open(t, filepath.Join(dir, "host/shop.db"), sqlite.Config{}))
			isKept := assert.Value(onHost.Read(t.Context(), "k")).Fence != 0
			assert.Equal(t, isKept, test.want == "kept")

			switch test.want {
			case "unsafe":
				assert.Contains(t, output, "only the file is mounted", "mount its directory")
			case "kept":
				assert.Equal(t, output, "commit: <nil>\n")
			case "refused":
				assert.Equal(t, output, "commit: refused\n")
			}
		})
	}
}

// A container with the lone file was killed, and is started again. Its WAL must reach the file before the container is replaced.
func TestTheRefusalOfAMountSavesTheContainersWAL(t *testing.T) {
	t.Parallel()
	mounts := volumes("shop.db")
	dir := withHostAndGuest(t, mounts)
	onHost, inGuest := filepath.Join(dir, "host/shop.db"), filepath.Join(dir, guest, "shop.db")
	assert.Equal(t, commitWithMounts(t, dir, onHost, nil), "commit: <nil>\n")
	assert.Must(t, os.Rename(onHost+"-wal", inGuest+"-wal"))

	assert.Contains(t, commitWithMounts(t, dir, inGuest, mounts), "mount its directory")

	stored := assert.Value(kinds[0].Of(open(t, onHost, sqlite.Config{})).Read(t.Context(), "k"))
	assert.Equal(t, stored.Fence != 0, true)
}
