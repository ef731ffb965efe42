package folder

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

func newFolder(t *testing.T) (f *Folder, dir string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "backup")

	f, err := Create(dir)
	assert.Must(t, err)
	t.Cleanup(func() { assert.NoError(t, f.Close()) })
	return f, dir
}

func TestTheFilesArePrivateAndFinishedKeysAreForgotten(t *testing.T) {
	t.Parallel()
	f, dir := newFolder(t)

	var keys sync.WaitGroup
	for _, key := range []string{"a", "b", "heads", "parts", "format"} {
		keys.Go(func() {
			for _, pattern := range []string{"parts/%s/1", "parts/%s/2", "pending/%s/1", "heads/%s"} {
				name := "kinds/heads/" + fmt.Sprintf(pattern, key)
				assert.NoError(t, f.Save(name, []byte(name)))
			}
		})
	}
	keys.Wait()

	assert.Equal(t, len(f.unfinished), 6) // The root, kinds, the kind, and its three folders.
	assert.Must(t, f.Save("format", []byte("format")))
	assert.Equal(t, len(f.unfinished), 0)

	files := 0
	assert.Must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		assert.Must(t, err)
		assert.Equal(t, assert.Value(entry.Info()).Mode().Perm()&0o077, 0)

		if !entry.IsDir() {
			files++
			assert.Equal(t, string(assert.Value(os.ReadFile(filepath.Join(dir, name)))), name)
		}
		return nil
	}))
	assert.Equal(t, files, 21)
}

func TestOnlyANewOrEmptyFolderIsTaken(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	assert.NoError(t, assert.Value(Create(dir)).Close())

	file := filepath.Join(dir, ".hidden")
	assert.Must(t, os.WriteFile(file, nil, 0o600))

	assert.ErrorContains(t, assert.Err(Create(dir)), "not empty")
	assert.ErrorContains(t, assert.Err(Create(file)), "not a directory")
	assert.ErrorIs(t, assert.Err(Create(filepath.Join(dir, "unmounted", "backup"))), fs.ErrNotExist)
}

// A link stands in for a file system that ignores case, on which the second name leads to the first.
func TestNamesThatDifferOnlyInCaseAreNotMixed(t *testing.T) {
	t.Parallel()
	tests := []struct{ first, second, link, to string }{
		{"kinds/k/heads/ann", "kinds/k/heads/Ann", "kinds/k/heads/Ann", "ann"},
		{"kinds/k/parts/ann/1", "kinds/k/parts/Ann/2", "kinds/k/parts/Ann", "ann"},
		{"kinds/k/heads/ann", "kinds/K/heads/bob", "kinds/K", "k"},
	}
	for _, test := range tests {
		f, _ := newFolder(t)
		assert.Must(t, f.Save(test.first, []byte("first")))

		if err := f.root.Symlink(test.to, test.link); err != nil {
			assert.MustErrorIs(t, err, fs.ErrExist) // This file system does ignore case.
		}

		assert.ErrorContains(t, f.Save(test.second, []byte("second")), "differ only in case")
		assert.Equal(t, string(assert.Value(f.root.ReadFile(test.first))), "first")
	}
}

func TestNoNameLeavesTheFolder(t *testing.T) {
	t.Parallel()
	f, dir := newFolder(t)
	parent := filepath.Dir(dir)

	for _, name := range []string{"../outside", "kinds/../../outside", filepath.Join(parent, "outside")} {
		assert.ErrorContains(t, f.Save(name, nil), "escapes")
	}
	assert.Equal(t, len(assert.Value(os.ReadDir(parent))), 1)
}
