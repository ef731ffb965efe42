//go:build !android

package sqlite

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// certainlyHasName reports whether f.path is known to name the same file as before.
//
// It asks only for the inode's number, where os.Stat also asks for the times. Since Linux 6.13, the first write after
// such a question always gets a new time. So each commit would change the inode of the WAL, and its fsync would have to
// write that too.
func (f heldFile) certainlyHasName() bool {
	var now unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, f.path, unix.AT_STATX_SYNC_AS_STAT, unix.STATX_INO, &now); err != nil {
		return false
	}

	held := f.info.Sys().(*syscall.Stat_t)
	return now.Ino == held.Ino && unix.Mkdev(now.Dev_major, now.Dev_minor) == uint64(held.Dev)
}
