package mishap

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unsafe"
)

// Disk is a file system in a file, whose power can be cut. Make one with [NewDisk].
type Disk struct {
	// Dir is the folder where the disk is mounted.
	Dir     string
	image   string
	mounted bool
}

const diskSize = 256 << 20

// NewDisk makes a disk and mounts it in a folder in dir. Unmount it at the end. The error is an
// [ErrUnable] if the machine or the user cannot do this: it needs root, a loop device, mkfs.ext4,
// and a kernel that can shut down an ext4 file system.
func NewDisk(dir string) (*Disk, error) {
	d := &Disk{Dir: filepath.Join(dir, "disk"), image: filepath.Join(dir, "image")}
	if os.Getuid() != 0 {
		return nil, fmt.Errorf("%w: only root may mount", ErrUnable)
	}
	if err := errors.Join(os.Mkdir(d.Dir, 0o755), os.WriteFile(d.image, nil, 0o600), os.Truncate(d.image, diskSize)); err != nil {
		return nil, err
	}
	if err := run("mkfs.ext4", "-q", "-F", d.image); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnable, err)
	}
	// Cut the power once now, because a container may be allowed to mount a disk but not to cut it.
	err := errors.Join(d.Mount(), d.Cut(), d.Unmount(), d.Mount())
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnable, errors.Join(err, d.Unmount()))
	}
	return d, nil
}

// Mount mounts the disk. After a power cut this replays its journal.
func (d *Disk) Mount() error {
	err := run("mount", "-o", "loop", d.image, d.Dir)
	d.mounted = err == nil
	return err
}

// Cut cuts the power: the disk loses everything that was not synced, and every later write to it
// fails.
func (d *Disk) Cut() error {
	const (
		shutdown   = 0x8004587d // EXT4_IOC_SHUTDOWN
		noLogFlush = 2
	)
	root, err := os.Open(d.Dir)
	if err != nil {
		return err
	}
	defer root.Close()
	how := uint32(noLogFlush)
	if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, root.Fd(), shutdown, uintptr(unsafe.Pointer(&how))); errno != 0 {
		return fmt.Errorf("cut the power of %s: %w", d.Dir, errno)
	}
	return nil
}

// Fill takes all the room that is left on the disk, until [Disk.Free].
func (d *Disk) Fill() error {
	file, err := os.Create(d.ballast())
	if err != nil {
		return err
	}
	defer file.Close()
	for held, more := int64(0), int64(diskSize); more > 0; {
		switch err := syscall.Fallocate(int(file.Fd()), 0, held, more); err {
		case nil:
			held += more
		case syscall.ENOSPC:
			more /= 2
		case syscall.EINTR:
		default:
			return fmt.Errorf("fill %s: %w", d.Dir, err)
		}
	}
	return nil
}

// Free gives back what [Disk.Fill] has taken.
//
// Removing the file would free nothing while it is open, and a process that a parallel test starts
// has a copy of every descriptor between its fork and its exec.
func (d *Disk) Free() error { return os.Truncate(d.ballast(), 0) }

func (d *Disk) ballast() string { return filepath.Join(d.Dir, "ballast") }

// Unmount unmounts the disk if it is mounted. It kills the processes that still use it, as a power
// cut would.
func (d *Disk) Unmount() error {
	if !d.mounted {
		return nil
	}
	var err error
	for deadline := time.Now().Add(10 * time.Second); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		if err = syscall.Unmount(d.Dir, 0); !errors.Is(err, syscall.EBUSY) {
			break
		}
		d.killUsers()
	}
	if err != nil {
		err = fmt.Errorf("unmount %s: %w", d.Dir, errors.Join(err, run("umount", "--lazy", d.Dir)))
	}
	d.mounted = false
	return err
}

// killUsers kills the other processes that have a folder of the disk as their working folder, or a
// file of it open.
func (d *Disk) killUsers() {
	for _, pattern := range []string{"/proc/[0-9]*/cwd", "/proc/[0-9]*/fd/*"} {
		links, _ := filepath.Glob(pattern) // It fails only if the pattern is bad.
		for _, link := range links {
			used, err := os.Readlink(link)
			pid, _ := strconv.Atoi(strings.Split(link, "/")[2])
			if err == nil && (used == d.Dir || strings.HasPrefix(used, d.Dir+"/")) && pid != os.Getpid() {
				syscall.Kill(pid, syscall.SIGKILL)
			}
		}
	}
}

func run(name string, args ...string) error {
	if said, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w %s", name, err, strings.TrimSpace(string(said)))
	}
	return nil
}
