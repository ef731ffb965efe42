package main

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"

	"github.com/goferry/goferry/internal/modules"
)

// checkPaths fails if root lacks an internal package that a released module imports from another, even if only its
// tests do. A user may update the core alone, and go mod tidy then looks there for what the older store's tests import.
// It does not compile those tests, so only the paths matter.
//
// All releases count, because the last one may have stopped importing a package.
func checkPaths(root tree, releases []string) error {
	goMod, err := os.ReadFile(root.path("go.mod"))
	if err != nil {
		return err
	}

	importers := map[string]string{}
	for _, commit := range releases {
		found, err := root.sharedInternals(commit, modfile.ModulePath(goMod))
		if err != nil {
			return err
		}
		maps.Copy(importers, found)
	}

	var problems []error
	for _, dir := range slices.Sorted(maps.Keys(importers)) {
		if !root.hasPackage(dir) && !slices.Contains(movedEarly, dir) {
			problems = append(problems, fmt.Errorf("%s: removed, but %s imports it: keep a package at that path", dir, importers[dir]))
		}
	}
	return errors.Join(problems...)
}

// sharedInternals returns the directories of the internal packages that a commit's published modules import from other
// modules, each with a file that does so. It searches with git, because extracting every release would take far longer.
func (t tree) sharedInternals(commit, rootModule string) (map[string]string, error) {
	listing, err := t.run(".", "git", "ls-tree", "-r", "--name-only", commit)
	if err != nil {
		return nil, err
	}
	files := strings.Split(string(listing), "\n")

	// git is much slower with a regular expression, so it only selects candidates. It prints COMMIT:FILE:LINE.
	lines, err := t.run(".", "git", "grep", "--no-color", "--no-line-number", "-F", "/internal", commit, "--", "*.go", ":!*/testdata/*")
	if err != nil {
		return nil, err
	}
	importLine := regexp.MustCompile(`(?m)^[^:]+:([^:\n]+):(?:import |\t)(?:\S+ )?"` + regexp.QuoteMeta(rootModule) + `/([\w/]+)"(?: +//.*)?$`)

	importers := map[string]string{}
	for _, match := range importLine.FindAllStringSubmatch(string(lines), -1) {
		file, dir := match[1], match[2]
		module := moduleOf(files, path.Dir(file))
		if modules.Published("/"+module) && module != moduleOf(files, dir) {
			importers[dir] = fmt.Sprintf("%s of %.7s", file, commit)
		}
	}
	return importers, nil
}

// moduleOf returns the nearest directory from dir upwards whose go.mod is among files.
func moduleOf(files []string, dir string) string {
	for dir != "." && !slices.Contains(files, dir+"/go.mod") {
		dir = path.Dir(dir)
	}
	return dir
}

func (t tree) hasPackage(dir string) bool {
	files, err := os.ReadDir(t.path(dir))
	return err == nil && slices.ContainsFunc(files, func(file os.DirEntry) bool { return path.Ext(file.Name()) == ".go" })
}
