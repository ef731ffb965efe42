// Package modules_test checks what the modules of this repository import.
package modules_test

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/modules"
)

const repository = "github.com/goferry/goferry"

// TestInternalsStayInTheirModule checks that no module imports an internal package of another. A
// user may have two modules of different versions, and internal packages change without notice, so
// the program might no longer compile. Tests may import them, because users do not build those
// tests. The packages in internal/stable are exempt, because make api checks them like public ones.
func TestInternalsStayInTheirModule(t *testing.T) {
	t.Parallel()
	all, imports := scan(t, "../..")
	moduleOf := func(pkg string) string {
		for !all[pkg] {
			pkg = path.Dir(pkg)
		}
		return pkg
	}
	if len(all) < 2 || !all[repository] {
		t.Fatalf("got modules %v, want all of the repository", all)
	}
	for pkg, imported := range imports {
		module := moduleOf(pkg)
		if !modules.Published(module) {
			continue
		}
		for _, other := range imported {
			ours := strings.HasPrefix(other, repository+"/")
			if ours && strings.Contains(other+"/", "/internal/") && moduleOf(other) != module && !modules.Stable(other) {
				t.Errorf("%s imports %s, of another module", pkg, other)
			}
		}
	}
}

// TestOneVersion checks that the modules require the same version of each dependency. With a second
// version, everything that imports the dependency is compiled twice.
func TestOneVersion(t *testing.T) {
	t.Parallel()
	all, _ := scan(t, "../..")
	requirement := regexp.MustCompile(`(?m)^(?:require |\t)(\S+) (v\S+)`)
	versions := map[string]string{}
	for module := range all {
		text, err := os.ReadFile(path.Join("../..", strings.TrimPrefix(module, repository), "go.mod"))
		assert.Must(t, err)
		for _, match := range requirement.FindAllStringSubmatch(string(text), -1) {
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

// scan returns the paths of all modules under root, and what each package imports on any platform,
// without the imports of its tests.
func scan(t *testing.T, root string) (modules map[string]bool, imports map[string][]string) {
	t.Helper()
	modules, imports = map[string]bool{}, map[string][]string{}
	err := fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error {
		pkg := path.Join(repository, path.Dir(name))
		switch {
		case err != nil:
			return err
		case entry.IsDir() && name != "." && entry.Name()[0] == '.':
			return fs.SkipDir // Such as .git.
		case entry.Name() == "go.mod":
			modules[pkg] = true
		case strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go"):
			imports[pkg] = append(imports[pkg], importsOf(t, filepath.Join(root, name))...)
		}
		return nil
	})
	assert.Must(t, err)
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
