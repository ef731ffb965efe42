package main

import (
	"archive/zip"
	"bytes"
	"fmt"
	"go/types"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"

	"golang.org/x/tools/go/packages"

	"github.com/goferry/goferry/internal/modules"
)

// tree is the absolute path of a copy of the repository.
type tree string

func (t tree) path(parts ...string) string { return filepath.Join(string(t), filepath.Join(parts...)) }

// run runs a command in dir and returns its standard output. An error includes all output.
func (t tree) run(dir, name string, args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Stderr = t.path(dir), &stderr
	cmd.Env = append(cmd.Environ(), "GOWORK=off") // Environ sets PWD, so overlays match under a symbolic link.
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s %s in %s: %w\n%s%s", name, args[0], cmd.Dir, err, &stderr, out)
	}
	return out, nil
}

// extract returns the tree of a commit of t, which it keeps under cache. A temporary directory
// would be compiled again on every run, because the keys of Go's build cache include the path.
func (t tree) extract(commit, cache string) (tree, error) {
	target := filepath.Join(cache, commit)
	if exists(target) {
		return tree(target), nil
	}
	archive, err := t.run(".", "git", "archive", "--format=zip", "-0", commit)
	if err != nil {
		return "", fmt.Errorf("cannot read the release (in a shallow clone, run git fetch --unshallow): %w", err)
	}
	files, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(cache, 0o755); err != nil {
		return "", err
	}
	partial, err := os.MkdirTemp(cache, "partial")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(partial)
	if err := os.CopyFS(partial, files); err != nil {
		return "", err
	}
	// The target exists now if a concurrent run finished first.
	if err := os.Rename(partial, target); err != nil && !exists(target) {
		return "", err
	}
	return tree(target), nil
}

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

// dirsWith returns the public directories that hold a file of this name.
func (t tree) dirsWith(file string) (dirs []string, err error) {
	err = fs.WalkDir(os.DirFS(string(t)), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
			return err
		case entry.IsDir() && (entry.Name()[0] == '.' || entry.Name() == "testdata" || !modules.Published("/"+name)):
			return fs.SkipDir
		case entry.Name() == file:
			dirs = append(dirs, path.Dir(name))
		}
		return nil
	})
	return dirs, err
}

// api holds the public packages and commands of a tree by directory.
type api map[string]*types.Package

func (t tree) load() (api, error) {
	dirs, err := t.dirsWith("go.mod")
	if err != nil {
		return nil, err
	}
	all := api{}
	for _, dir := range dirs {
		config := &packages.Config{
			Dir:  t.path(dir),
			Env:  append(os.Environ(), "GOWORK=off"),
			Mode: packages.NeedName | packages.NeedTypes | packages.NeedFiles | packages.NeedModule,
		}
		loaded, err := packages.Load(config, "./...")
		if err != nil {
			return nil, err
		}
		for _, p := range loaded {
			if len(p.Errors) > 0 {
				return nil, fmt.Errorf("loading %s: %w", p.PkgPath, p.Errors[0])
			}
			if modules.Published(p.PkgPath) && len(p.GoFiles) > 0 {
				all[path.Join(dir, strings.TrimPrefix(p.PkgPath, p.Module.Path))] = p.Types
			}
		}
	}
	return all, nil
}
