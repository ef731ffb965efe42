package mishap

import (
	"errors"
	"testing"
)

// DiskFor is [NewDisk] for a test, which unmounts the disk when it ends. The error is always an
// [ErrUnable]: any other fails the test.
func DiskFor(t *testing.T, dir string) (*Disk, error) {
	t.Helper()
	disk, err := NewDisk(dir)
	if errors.Is(err, ErrUnable) {
		return nil, err
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := disk.Unmount(); err != nil {
			t.Error(err)
		}
	})
	return disk, nil
}
