package sqlite_test

import (
	"context"
	"fmt"
	"os"
	"syscall"
	"testing"

	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/assert"
)

func init() { children["checksum"] = childChecksum }

// childChecksum reads the bytes of its open file, and prints whether the file is still locked. If it is not, a sqlite3 shell
// before 3.51 deletes the WAL when it exits.
func childChecksum(ctx context.Context, args []string) error {
	db, err := sqlite.Open(ctx, args[0], sqlite.Config{})
	if err != nil {
		return err
	}
	defer db.Close()
	assert.Value(os.ReadFile(args[0]))

	const getOFDLock = 36 // F_OFD_GETLK sees locks of both kinds, also those of this process.
	file := assert.Value(os.Open(args[0]))
	defer file.Close()
	lock := syscall.Flock_t{Type: syscall.F_WRLCK}
	if err := syscall.FcntlFlock(file.Fd(), getOFDLock, &lock); err != nil {
		return err
	}

	fmt.Println("locked:", lock.Type != syscall.F_UNLCK)
	return nil
}

func TestAProgramKeepsItsLockWhenItReadsItsFile(t *testing.T) {
	t.Parallel()
	for variable, want := range map[string]string{"": "locked: true", "0": "locked: false"} {
		cmd := child(t, "checksum", newFile(t))
		cmd.Env = append(cmd.Env, "MODERNC_SQLITE_OFD_LOCK="+variable)

		assert.EqualSlices(t, output(t, cmd), []string{want})
	}
}
