package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const (
	exampleFile = "example_test.go"
	// setupDir holds DIR/main_test.go for each package whose examples need a server.
	setupDir = "internal/tools/api/testdata"
)

// runExamples runs the examples of old against root, except those in the directories of skip.
func runExamples(out io.Writer, old, root tree, skip []string) error {
	dirs, err := old.dirsWith(exampleFile)
	if err != nil {
		return err
	}
	var problems []error
	for _, dir := range dirs {
		if !slices.Contains(skip, dir) {
			result, err := runExample(old, root, dir)
			fmt.Fprintf(out, "%s", result)
			problems = append(problems, err)
		}
	}
	return errors.Join(problems...)
}

func runExample(old, root tree, dir string) ([]byte, error) {
	source, err := os.ReadFile(old.path(dir, exampleFile))
	if err != nil {
		return nil, err
	}
	temp, err := os.MkdirTemp("", "goferry-api")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(temp)
	example, config := filepath.Join(temp, exampleFile), filepath.Join(temp, "overlay.json")
	replace, err := overlay(root, dir, example)
	if err != nil {
		return nil, err
	}
	text := outputComment.ReplaceAllStringFunc(string(source), reworded.Replace)
	if err := errors.Join(os.WriteFile(example, []byte(text), 0o600), os.WriteFile(config, replace, 0o600)); err != nil {
		return nil, err
	}
	return root.run(dir, "go", "test", "-vet=off", "-overlay", config, ".")
}

var outputComment = regexp.MustCompile(`// Output:.*(\n\s*//.*)*`)

// overlay returns the JSON that makes go test see the file example instead of the tests in dir.
func overlay(root tree, dir, example string) ([]byte, error) {
	files, err := os.ReadDir(root.path(dir))
	if err != nil {
		return nil, err
	}
	replace := map[string]string{}
	for _, file := range files {
		if strings.HasSuffix(file.Name(), "_test.go") {
			replace[root.path(dir, file.Name())] = ""
		}
	}
	replace[root.path(dir, exampleFile)] = example
	if setup := root.path(setupDir, dir, "main_test.go"); exists(setup) {
		replace[root.path(dir, filepath.Base(setup))] = setup
	}
	return json.Marshal(struct{ Replace map[string]string }{replace})
}
