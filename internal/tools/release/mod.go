package main

import (
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"
)

// mod is a module of the repository.
type mod struct {
	dir  string // Relative to the root.
	name string // The path of its go.mod.
	file *modfile.File
}

func (m mod) path() string { return m.file.Module.Mod.Path }

// modules returns all modules. Each comes after those that it requires.
func (r repository) modules() ([]mod, error) {
	files, err := r.run("", "git", "ls-files", "go.mod", "*/go.mod")
	if err != nil {
		return nil, err
	}
	left := map[string]mod{}
	for _, file := range strings.Fields(files) {
		name := filepath.Join(string(r), file)
		text, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		parsed, err := modfile.Parse(name, text, nil)
		if err != nil {
			return nil, err
		}
		left[parsed.Module.Mod.Path] = mod{path.Dir(file), name, parsed}
	}

	var sorted []mod
	var add func(path string)
	add = func(path string) {
		m, ok := left[path]
		if !ok {
			return
		}
		delete(left, path)
		for _, required := range m.file.Require {
			add(required.Mod.Path)
		}
		sorted = append(sorted, m)
	}
	for _, path := range slices.Sorted(maps.Keys(left)) {
		add(path)
	}
	return sorted, nil
}

// siblings returns the paths of the modules of this repository that m requires.
func (m mod) siblings(mods []mod) (paths []string) {
	for _, required := range m.file.Require {
		if slices.ContainsFunc(mods, func(s mod) bool { return s.path() == required.Mod.Path }) {
			paths = append(paths, required.Mod.Path)
		}
	}
	return paths
}

// required returns the version of a module that m requires, or "" if it requires none.
func (m mod) required(path string) string {
	for _, required := range m.file.Require {
		if required.Mod.Path == path {
			return required.Mod.Version
		}
	}
	return ""
}

// require changes the go.mod of m to require these versions of its siblings. The replace lines stay,
// because without them the module could not be tidied or built before its siblings are published.
func (m mod) require(versions map[string]string) error {
	for path, version := range versions {
		if m.required(path) == "" {
			continue
		}
		if err := m.file.AddRequire(path, version); err != nil {
			return err
		}
	}
	text, err := m.file.Format()
	if err != nil {
		return fmt.Errorf("%s: %w", m.name, err)
	}
	return os.WriteFile(m.name, text, 0o644)
}
