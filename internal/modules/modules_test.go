// Package modules_test checks what the modules of this repository import.
package modules_test

import (
	"cmp"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/modules"
)

const repository, root = "github.com/goferry/goferry", "../.."

// TestInternalsStayInTheirModule checks that no module imports an internal package of another, except those
// of the core, whose version a program must give to all modules. Tests may import any.
func TestInternalsStayInTheirModule(t *testing.T) {
	t.Parallel()
	all, imports := scan(t)
	if len(all) < 2 || !all[repository] {
		t.Fatalf("got modules %v, want all of the repository", all)
	}
	for pkg, imported := range imports {
		module := moduleOf(all, pkg)
		if !modules.Published(module) {
			continue
		}
		for _, other := range imported {
			ours := strings.HasPrefix(other, repository+"/")
			if !ours || !strings.Contains(other+"/", "/internal/") {
				continue
			}
			if owner := moduleOf(all, other); owner != module && owner != repository {
				t.Errorf("%s imports %s, of another module", pkg, other)
			}
		}
	}
}

// TestOneVersion checks that the modules require the same version of each dependency. With a second
// version, everything that imports the dependency is compiled twice.
func TestOneVersion(t *testing.T) {
	t.Parallel()
	all, _ := scan(t)
	requirement := regexp.MustCompile(`(?m)^(?:require |\t)(\S+) (v\S+)`)
	exclusions := regexp.MustCompile(`(?ms)^exclude \(.*?^\)`)
	versions := map[string]string{}
	for module := range all {
		text, err := os.ReadFile(path.Join(root, dirOf(module), "go.mod"))
		assert.Must(t, err)
		for _, match := range requirement.FindAllStringSubmatch(exclusions.ReplaceAllString(string(text), ""), -1) {
			dependency, version := match[1], match[2]
			if other, seen := versions[dependency]; seen && other != version && !all[dependency] {
				t.Errorf("%s requires %s %s, and another module %s: go get the later one in both", module, dependency, version, other)
			}
			versions[dependency] = version
		}
	}
	if len(versions) <= len(all) {
		t.Errorf("got only the requirements %v", versions)
	}
}

// dirOf returns the directory of a package of this repository.
func dirOf(pkg string) string {
	return cmp.Or(strings.TrimPrefix(strings.TrimPrefix(pkg, repository), "/"), ".")
}

func moduleOf(modules map[string]bool, pkg string) string {
	for !modules[pkg] {
		pkg = path.Dir(pkg)
	}
	return pkg
}

// sourceFiles returns the go.mod files, and the Go files for any platform without the tests.
func sourceFiles(t *testing.T) (names []string) {
	t.Helper()
	assert.Must(t, fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && name != "." && entry.Name()[0] == '.':
			return fs.SkipDir // Such as .git.
		case entry.Name() == "go.mod", strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go"):
			names = append(names, name)
		}
		return nil
	}))
	return names
}

// scan returns the paths of all modules, and what each package imports.
func scan(t *testing.T) (modules map[string]bool, imports map[string][]string) {
	t.Helper()
	modules, imports = map[string]bool{}, map[string][]string{}
	for _, name := range sourceFiles(t) {
		if pkg := path.Join(repository, path.Dir(name)); path.Base(name) == "go.mod" {
			modules[pkg] = true
		} else {
			imports[pkg] = append(imports[pkg], importsOf(t, path.Join(root, name))...)
		}
	}
	return modules, imports
}

func importsOf(t *testing.T, file string) (imports []string) {
	t.Helper()
	parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ImportsOnly)
	assert.Must(t, err)
	for _, spec := range parsed.Imports {
		imports = append(imports, strings.Trim(spec.Path.Value, "`\""))
	}
	return imports
}
