package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// checkCompile returns an error for each mutant that applies, but does not compile. root is an absolute
// path, and workspace is a value of GOWORK with which all edited packages build from there.
//
// Building every mutant would be too slow for CI, so it only type-checks the edited packages, against
// the export data of their unchanged imports. It therefore misses an error in an importer or an external
// test, and in an internal test unless the mutant edits one. Running the mutant reports those.
func checkCompile(root, workspace string, mutants []mutant) error {
	c := &typeChecker{
		root:      root,
		workspace: workspace,
		fset:      token.NewFileSet(),
		packages:  map[string]listedPackage{},
		exports:   map[string]string{},
		unchanged: map[string]*ast.File{},
	}
	c.importer = importer.ForCompiler(c.fset, "gc", c.openExport)
	if err := c.list(editedDirs(root, mutants...)...); err != nil {
		return err
	}

	var broken []error
	for _, m := range mutants {
		texts, err := m.apply(root)
		if err != nil {
			continue // TestMutantsApply reports it.
		}
		for _, dir := range editedDirs(root, m) {
			if err := c.check(c.packages[dir], texts); err != nil {
				broken = append(broken, fmt.Errorf("%s: it does not compile: %w", m.name, err))
			}
		}
	}
	return errors.Join(broken...)
}

// editedDirs returns the directories in which the mutants edit Go files.
func editedDirs(root string, mutants ...mutant) []string {
	var dirs []string
	for _, m := range mutants {
		for _, e := range m.edits {
			if filepath.Ext(e.file) == ".go" {
				dirs = append(dirs, filepath.Join(root, filepath.Dir(e.file)))
			}
		}
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}

// typeChecker checks edited packages one at a time. It reads each import and each unchanged file once.
type typeChecker struct {
	root, workspace string
	fset            *token.FileSet
	importer        types.Importer
	packages        map[string]listedPackage // By directory.
	exports         map[string]string        // The files with export data, by import path.
	unchanged       map[string]*ast.File     // By path.
}

// listedPackage is a part of what go list prints.
type listedPackage struct {
	Dir, ImportPath, Export string
	GoFiles, TestGoFiles    []string
}

// list builds these packages and their dependencies, and records them.
func (c *typeChecker) list(patterns ...string) error {
	args := []string{"list", "-deps", "-export", "-json=Dir,ImportPath,Export,GoFiles,TestGoFiles"}
	cmd := exec.Command("go", append(args, patterns...)...)
	cmd.Dir = c.root
	cmd.Env = append(cmd.Environ(), "GOWORK="+c.workspace)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("go list: %w\n%s", err, &stderr)
	}

	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p listedPackage
		if err := decoder.Decode(&p); err != nil {
			return err
		}
		c.packages[p.Dir] = p
		c.exports[p.ImportPath] = p.Export
	}
	return nil
}

func (c *typeChecker) openExport(importPath string) (io.ReadCloser, error) {
	if c.exports[importPath] == "" { // Only a mutant or a test imports it.
		if err := c.list(importPath); err != nil {
			return nil, err
		}
	}
	return os.Open(c.exports[importPath])
}

// check returns the first type error of p, with texts in place of the files at their paths.
func (c *typeChecker) check(p listedPackage, texts map[string]string) error {
	names := p.GoFiles
	if slices.ContainsFunc(p.TestGoFiles, func(name string) bool { return texts[filepath.Join(p.Dir, name)] != "" }) {
		names = slices.Concat(names, p.TestGoFiles)
	}

	var files []*ast.File
	for _, name := range names {
		file, err := c.parse(filepath.Join(p.Dir, name), texts)
		if err != nil {
			return err
		}
		files = append(files, file)
	}

	config := types.Config{Importer: c.importer}
	_, err := config.Check(p.ImportPath, c.fset, files, nil)
	return err
}

func (c *typeChecker) parse(path string, texts map[string]string) (*ast.File, error) {
	if text, edited := texts[path]; edited {
		return parser.ParseFile(c.fset, path, text, parser.SkipObjectResolution)
	}
	if c.unchanged[path] == nil {
		file, err := parser.ParseFile(c.fset, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		c.unchanged[path] = file
	}
	return c.unchanged[path], nil
}
