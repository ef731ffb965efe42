//go:build !linux

package mishap

import "fmt"

// Disk is a file system whose power can be cut. It exists only on Linux.
type Disk struct{ Dir string }

// NewDisk returns an ErrUnable.
func NewDisk(string) (*Disk, error) { return nil, fmt.Errorf("%w: it needs Linux", ErrUnable) }

// Mount does nothing.
func (d *Disk) Mount() error { return nil }

// Cut does nothing.
func (d *Disk) Cut() error { return nil }

// Fill does nothing.
func (d *Disk) Fill() error { return nil }

// Free does nothing.
func (d *Disk) Free() error { return nil }

// Unmount does nothing.
func (d *Disk) Unmount() error { return nil }
