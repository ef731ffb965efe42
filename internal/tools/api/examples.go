package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// exampleFiles need no other test file of their package.
const exampleFiles = "example*_test.go"

// needsServer matches the directories whose examples are only compiled.
var needsServer = regexp.MustCompile(`^backends/(etcd|mongodb|postgres)`)

// runExamples runs the godoc examples of old against root, and builds its programs. Each failure is a change.
func runExamples(out io.Writer, old, root tree) (failures []change, err error) {
	dirs, err := old.dirsWith(exampleFiles)
	if err != nil {
		return nil, err
	}
	temp, err := os.MkdirTemp("", "goferry-api")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(temp)

	for _, dir := range dirs {
		result, err := runExample(old, root, dir, temp)
		fmt.Fprintf(out, "%s", result)
		if err != nil {
			failures = append(failures, change{dir, exampleFiles, err.Error()})
		}
	}
	if err := buildPrograms(old, root, temp); err != nil {
		failures = append(failures, change{"examples", wholePackage, err.Error()})
	}
	return failures, nil
}

// runExample runs the examples of old in place of the tests in dir.
func runExample(old, root tree, dir, temp string) ([]byte, error) {
	tests, errTests := filepath.Glob(root.path(dir, "*_test.go"))
	examples, errExamples := filepath.Glob(old.path(dir, exampleFiles))
	if err := errors.Join(errTests, errExamples); err != nil {
		return nil, err
	}

	replace := map[string]string{}
	for _, test := range tests {
		replace[test] = ""
	}
	for _, example := range examples {
		replace[root.path(dir, filepath.Base(example))] = example
	}

	text, err := json.Marshal(struct{ Replace map[string]string }{replace})
	overlay := filepath.Join(temp, "overlay.json")
	if err := errors.Join(err, os.WriteFile(overlay, text, 0o600)); err != nil {
		return nil, err
	}

	selected := "."
	if needsServer.MatchString(dir) {
		selected = "^$"
	}
	return root.run(dir, "go", "test", "-vet=off", "-overlay", overlay, "-run", selected, ".")
}

// buildPrograms compiles the module examples of old with the library in root.
func buildPrograms(old, root tree, temp string) error {
	mod, errMod := os.ReadFile(old.path("examples", "go.mod"))
	sum, errSum := os.ReadFile(old.path("examples", "go.sum"))
	mod = []byte(strings.ReplaceAll(string(mod), "=> ..", "=> "+string(root)))

	modfile := filepath.Join(temp, "go.mod")
	if err := errors.Join(errMod, errSum, os.WriteFile(modfile, mod, 0o600), os.WriteFile(filepath.Join(temp, "go.sum"), sum, 0o600)); err != nil {
		return err
	}
	_, err := old.run("examples", "go", "list", "-export", "-mod=mod", "-modfile", modfile, "./...") // Unlike go build, this links nothing.
	return err
}
