package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/goferry/goferry/internal/testenv/released"
)

// An input holds what one entry in the last column of the table depends on. Paths are relative to the root.
type input struct {
	prefixes []string        // Everything that begins with one of these counts.
	files    map[string]bool // Embedded files, go.mod and go.sum.
	tested   map[string]bool // Directories whose Go files all count.
	imported map[string]bool // Directories whose Go files count, except for tests.
}

// dependsOn reports whether a change of the file affects the input. The file may have been deleted.
func (in input) dependsOn(file string) bool {
	for _, prefix := range in.prefixes {
		if strings.HasPrefix(file, prefix) {
			return true
		}
	}

	switch dir := path.Dir(file); {
	case strings.HasSuffix(file, "_test.go"):
		return in.tested[dir]
	case strings.HasSuffix(file, ".go"):
		return in.tested[dir] || in.imported[dir]
	default:
		return in.files[file]
	}
}

// loadInputs returns the inputs of all checks by their names.
func loadInputs(root string, checks []check) (map[string]input, error) {
	inputs := map[string]input{}
	for _, c := range checks {
		for _, name := range c.inputs {
			if _, ok := inputs[name]; ok {
				continue
			}

			in, err := loadInput(root, name)
			if err != nil {
				return nil, fmt.Errorf("the input %s of %s: %w", name, c.target, err)
			}
			inputs[name] = in
		}
	}
	return inputs, nil
}

func loadInput(root, name string) (input, error) {
	if name != "." && !strings.HasPrefix(name, "./") {
		_, err := os.Stat(filepath.Join(root, name))
		return input{prefixes: []string{name}}, err
	}

	packages, err := listPackages(root, name)
	if err != nil {
		return input{}, err
	}

	in := input{files: map[string]bool{}, tested: map[string]bool{}, imported: map[string]bool{}}
	for _, p := range packages {
		in.add(root, p)
	}
	return in, nil
}

// add records the files of a package, unless it belongs to another repository.
func (in *input) add(root string, p goPackage) {
	dir, ok := relative(root, p.Dir)
	if !ok {
		return
	}

	for _, file := range p.EmbedFiles {
		in.files[path.Join(dir, file)] = true
	}

	if p.DepOnly {
		in.imported[dir] = true
		return
	}

	in.tested[dir] = true
	in.prefixes = append(in.prefixes, path.Join(dir, "testdata")+"/")

	module, _ := relative(root, p.Module.Dir)
	in.files[path.Join(module, "go.mod")] = true
	in.files[path.Join(module, "go.sum")] = true
}

// relative returns the path of dir below root, and false if it is elsewhere.
func relative(root, dir string) (string, bool) {
	name, err := filepath.Rel(root, dir)
	return filepath.ToSlash(name), err == nil && filepath.IsLocal(name)
}

// A goPackage is a part of the output of go list.
type goPackage struct {
	Dir        string
	DepOnly    bool
	EmbedFiles []string
	Module     struct{ Dir string }
}

// listPackages returns the packages of a pattern, and all that they and their tests import. The pattern
// may be in any module.
func listPackages(root, pattern string) ([]goPackage, error) {
	dir, below := strings.CutSuffix(pattern, "/...")
	local := "."
	if below {
		local = "./..."
	}

	out, err := released.Run(filepath.Join(root, dir), "go", "list", "-deps", "-test", "-json=Dir,DepOnly,EmbedFiles,Module", local)
	if err != nil {
		return nil, err
	}

	var packages []goPackage
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p goPackage
		if err := decoder.Decode(&p); err != nil {
			return nil, err
		}
		packages = append(packages, p)
	}

	if len(packages) == 0 {
		return nil, errors.New("it has no packages")
	}
	return packages, nil
}
