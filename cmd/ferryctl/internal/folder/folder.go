// Package folder writes the backup of a bucket to files, one for each object.
package folder

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
)

// lastName is the object that makes a backup whole. It is saved after all others.
const lastName = "format"

// Folder is safe for concurrent use. Make one with [Create].
//
// Its files and subfolders are private. It uses none that it has not made itself, because on a file system that ignores
// case, that would mix the keys "Ann" and "ann".
type Folder struct {
	root *os.Root

	mu sync.Mutex
	// unfinished are the subfolders that may get more files, and are not synced yet. Guarded by mu.
	unfinished map[string]bool
}

// Create makes the folder dir, or opens it if it is empty. The caller must close it.
func Create(dir string) (*Folder, error) {
	err := os.Mkdir(dir, 0o700)
	if err == nil {
		err = syncFolder(os.Open(filepath.Dir(filepath.Clean(dir))))
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}

	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	if err := checkEmpty(root); err != nil {
		return nil, errors.Join(err, root.Close())
	}
	return &Folder{root: root, unfinished: map[string]bool{".": true}}, nil
}

func checkEmpty(root *os.Root) error {
	dir, err := root.Open(".")
	if err != nil {
		return err
	}
	defer dir.Close()

	_, err = dir.Readdirnames(1)
	switch {
	case err == nil:
		return fmt.Errorf("the folder %s is not empty: choose a new one for each backup", root.Name())
	case errors.Is(err, io.EOF):
		return nil
	}
	return err
}

// Close releases the folder. It syncs nothing.
func (f *Folder) Close() error { return f.root.Close() }

// Save is the argument of s3.DB.Backup. Once it has saved the last object, all files are on the disk.
func (f *Folder) Save(name string, content []byte) error {
	err := f.save(name, content)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%w: another backup is writing there, or two names differ only in case, which this file system ignores", err)
	}
	return err
}

func (f *Folder) save(name string, content []byte) error {
	if name == lastName {
		return f.saveLast(content)
	}

	if err := f.makeFolder(path.Dir(name)); err != nil {
		return err
	}
	if err := f.write(name, content); err != nil {
		return err
	}

	if IsHead(name) { // It is the last object of its key. Forgetting the key's subfolders bounds the memory.
		kind, key := path.Dir(path.Dir(name)), path.Base(name)
		return errors.Join(f.finish(path.Join(kind, "parts", key)), f.finish(path.Join(kind, "pending", key)))
	}
	return nil
}

// IsHead reports whether the object with this name is the head of a key: kinds/KIND/heads/NAME.
func IsHead(name string) bool {
	elements := strings.Split(name, "/")
	return len(elements) == 4 && elements[2] == "heads"
}

// saveLast first syncs everything else, so that no crash leaves a backup that only seems whole.
func (f *Folder) saveLast(content []byte) error {
	for dir := range f.unfinished { // No other call is running.
		if err := f.finish(dir); err != nil {
			return err
		}
	}

	if err := f.write(lastName, content); err != nil {
		return err
	}
	return syncFolder(f.root.Open("."))
}

func (f *Folder) makeFolder(dir string) error {
	f.mu.Lock()
	defer f.mu.Unlock()

	made := "."
	for element := range strings.SplitSeq(dir, "/") {
		made = path.Join(made, element)
		if f.unfinished[made] {
			continue
		}

		if err := f.root.Mkdir(made, 0o700); err != nil {
			return err
		}
		f.unfinished[made] = true
	}
	return nil
}

func (f *Folder) write(name string, content []byte) error {
	file, err := f.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}

	_, err = file.Write(content)
	return errors.Join(err, file.Sync(), file.Close())
}

// finish syncs a subfolder that gets no more files, if there is one.
func (f *Folder) finish(dir string) error {
	f.mu.Lock()
	isMade := f.unfinished[dir]
	delete(f.unfinished, dir)
	f.mu.Unlock()

	if !isMade {
		return nil
	}
	return syncFolder(f.root.Open(dir))
}

// syncFolder takes the results of opening a folder, and closes it.
func syncFolder(dir *os.File, err error) error {
	if err != nil {
		return err
	}

	if runtime.GOOS == "windows" { // It cannot sync a folder.
		return dir.Close()
	}
	return errors.Join(dir.Sync(), dir.Close())
}
