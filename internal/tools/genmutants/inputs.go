package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// inputs is everything that the tests of one package depend on. Its fingerprints tell whether a saved
// verdict still holds.
type inputs struct {
	importPath   string
	packages     map[string]dependency    // by import path: the package, and all that it or its tests import
	declarations map[string][]declaration // of the test files, by name
}

// dependency is a package without its tests.
type dependency struct {
	hash    string // of its code and test data
	imports []string
}

// listedPackage is a package as go list describes it.
type listedPackage struct {
	ImportPath, ForTest, Dir  string
	DepOnly, Standard         bool
	GoFiles, EmbedFiles       []string
	TestGoFiles, XTestGoFiles []string
	Imports                   []string
	Module                    struct{ GoVersion string }
}

// readInputs reads the inputs of the tests in dir.
func readInputs(dir string) (*inputs, error) {
	listed, err := listPackages(dir)
	if err != nil {
		return nil, err
	}

	in := &inputs{packages: map[string]dependency{}, declarations: map[string][]declaration{}}
	for _, p := range listed {
		importPath := withoutVariant(p.ImportPath)
		includesTests := importPath == p.ForTest || importPath == p.ForTest+"_test" || strings.HasSuffix(importPath, ".test")
		if p.Standard || includesTests {
			continue
		}

		if in.packages[importPath], err = readDependency(p); err != nil {
			return nil, err
		}
		if p.DepOnly {
			continue
		}

		in.importPath = importPath
		for _, file := range slices.Concat(p.TestGoFiles, p.XTestGoFiles) {
			if err := readDeclarations(filepath.Join(p.Dir, file), in.declarations); err != nil {
				return nil, err
			}
		}
	}
	return in, nil
}

// listPackages returns the package in dir and the dependencies of its tests.
func listPackages(dir string) ([]listedPackage, error) {
	const fields = "ImportPath,ForTest,Dir,DepOnly,Standard,GoFiles,EmbedFiles,TestGoFiles,XTestGoFiles,Imports,Module"
	cmd := exec.Command("go", "list", "-deps", "-test", "-json="+fields, ".")
	cmd.Dir = dir
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("list the dependencies of %s: %w\n%s", dir, err, &stderr)
	}

	var listed []listedPackage
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p listedPackage
		if err := decoder.Decode(&p); err != nil {
			return nil, err
		}
		listed = append(listed, p)
	}
	return listed, nil
}

// withoutVariant turns "a [b.test]", which is a as compiled for the tests of b, into "a".
func withoutVariant(importPath string) string {
	plain, _, _ := strings.Cut(importPath, " ")
	return plain
}

func readDependency(p listedPackage) (dependency, error) {
	files := slices.Concat(p.GoFiles, p.EmbedFiles)
	err := fs.WalkDir(os.DirFS(p.Dir), "testdata", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case name == "testdata/rapid": // Failing properties leave their draws here.
			return fs.SkipDir
		case entry.Type().IsRegular():
			files = append(files, name)
		}
		return nil
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return dependency{}, err
	}

	hash := sha256.New()
	fmt.Fprintln(hash, p.Module.GoVersion)
	for _, file := range files {
		content, err := os.ReadFile(filepath.Join(p.Dir, file))
		if err != nil {
			return dependency{}, err
		}
		fmt.Fprintf(hash, "%s %d\n%s", file, len(content), content)
	}

	d := dependency{hash: string(hash.Sum(nil))}
	for _, imported := range p.Imports {
		d.imports = append(d.imports, withoutVariant(imported))
	}
	return d, nil
}

func (in *inputs) hasTests() bool {
	return len(in.declarations) > 0
}

// fingerprintAll returns a hash of all tests and of what they depend on.
func (in *inputs) fingerprintAll() string {
	return in.fingerprint(slices.Collect(maps.Keys(in.declarations)))
}

// fingerprint returns a hash of the named tests, the declarations in test files that they refer to, and
// the packages that these import, directly or not. Adding or editing another test does not change it.
func (in *inputs) fingerprint(tests []string) string {
	runAlways := []string{"TestMain", "init", "_"}
	names := reachable(slices.Concat(tests, runAlways), func(name string) (mentioned []string) {
		for _, d := range in.declarations[name] {
			mentioned = append(mentioned, d.mentions...)
		}
		return mentioned
	})

	hash := sha256.New()
	imports := []string{in.importPath}
	for _, name := range names {
		for _, d := range in.declarations[name] {
			fmt.Fprintf(hash, "%d\n%s", len(d.text), d.text)
			imports = append(imports, d.imports...)
		}
	}

	for _, importPath := range reachable(imports, func(p string) []string { return in.packages[p].imports }) {
		if d, ok := in.packages[importPath]; ok {
			fmt.Fprintf(hash, "%s %x\n", importPath, d.hash)
		}
	}
	return fmt.Sprintf("%x", hash.Sum(nil)[:12])
}

// reachable returns the nodes of a graph that can be reached from start, sorted.
func reachable(start []string, next func(string) []string) []string {
	seen := map[string]bool{}
	queue := slices.Clone(start)
	for len(queue) > 0 {
		node := queue[0]
		queue = queue[1:]
		if !seen[node] {
			seen[node] = true
			queue = append(queue, next(node)...)
		}
	}
	return slices.Sorted(maps.Keys(seen))
}
