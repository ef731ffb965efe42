package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"

	"github.com/goferry/goferry/internal/modules"
	"github.com/goferry/goferry/internal/testenv/released"
)

// tree is the absolute path of a copy of the repository.
type tree string

func (t tree) path(parts ...string) string { return filepath.Join(string(t), filepath.Join(parts...)) }

// run runs a command in dir and returns its standard output. An error includes all output.
func (t tree) run(dir, name string, args ...string) ([]byte, error) {
	return released.Run(t.path(dir), name, args...)
}

// extract returns the tree of a commit of t, which it keeps under cache.
func (t tree) extract(commit, cache string) (tree, error) {
	dir, err := released.Extract(string(t), commit, cache)
	return tree(dir), err
}

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

// dirsWith returns the public directories that hold a file whose name matches pattern.
func (t tree) dirsWith(pattern *regexp.Regexp) (dirs []string, err error) {
	err = fs.WalkDir(os.DirFS(string(t)), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
			return err
		case entry.IsDir() && (entry.Name()[0] == '.' || entry.Name() == "testdata" || !modules.Published("/"+name)):
			return fs.SkipDir
		case pattern.MatchString(entry.Name()) && !slices.Contains(dirs, path.Dir(name)):
			dirs = append(dirs, path.Dir(name))
		}
		return nil
	})
	return dirs, err
}

// filesIn returns the names in dir that match pattern.
func (t tree) filesIn(dir string, pattern *regexp.Regexp) (names []string, err error) {
	entries, err := os.ReadDir(t.path(dir))
	for _, entry := range entries {
		if pattern.MatchString(entry.Name()) {
			names = append(names, entry.Name())
		}
	}
	return names, err
}

// api holds the public packages and commands of a tree by directory.
type api map[string]*types.Package

func (t tree) load() (api, error) {
	dirs, err := t.dirsWith(regexp.MustCompile(`^go\.mod$`))
	if err != nil {
		return nil, err
	}
	all := api{}
	for _, dir := range dirs {
		config := &packages.Config{
			Dir: t.path(dir),
			Env: append(os.Environ(), "GOWORK=off"),
			// Without NeedDeps, the go command would compile the dependencies of every release.
			Mode:      packages.NeedName | packages.NeedTypes | packages.NeedFiles | packages.NeedModule | packages.NeedImports | packages.NeedDeps,
			ParseFile: t.parse,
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

// parse omits the bodies of the functions of dependencies, which are most of the work of type checking.
func (t tree) parse(files *token.FileSet, name string, source []byte) (*ast.File, error) {
	file, err := parser.ParseFile(files, name, source, parser.SkipObjectResolution)
	for _, decl := range file.Decls {
		if f, ok := decl.(*ast.FuncDecl); ok && !strings.HasPrefix(name, string(t)) {
			f.Body = nil
		}
	}
	return file, err
}
