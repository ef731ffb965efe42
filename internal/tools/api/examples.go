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

// exampleFile matches example_test.go, example_X_test.go and X_example_test.go.
var exampleFile = regexp.MustCompile(`^(example.*|.*_example)_test\.go$`)

// needsServer matches the directories whose examples are only compiled.
var needsServer = regexp.MustCompile(`^backends/(etcd|mongodb|postgres)`)

// runExamples runs the example files of old against root. It returns a change for each file that does not compile, and for
// each function that fails, so that listing one of them in breaks.txt excuses no other.
func runExamples(out io.Writer, old, root tree, temp string) (failures []change, err error) {
	dirs, err := old.dirsWith(exampleFile)
	if err != nil {
		return nil, err
	}

	for _, dir := range dirs {
		if !exists(root.path(dir)) {
			continue // The comparison of the API reports the package.
		}

		e := examples{old: old, root: root, dir: dir, temp: temp}
		rejected, names, err := e.compile()
		if err != nil {
			return nil, err
		}
		failures = append(failures, rejected...)

		if needsServer.MatchString(dir) {
			fmt.Fprintf(out, "%s: only compiled\n", dir)
			continue
		}
		failed := e.run(names)
		failures = append(failures, failed...)
		fmt.Fprintf(out, "%s: %d of %d pass\n", dir, len(names)-len(failed), len(names))
	}
	return failures, nil
}

// examples are the example files that old has in dir. They take the place of the tests that root has there.
type examples struct {
	old, root tree
	dir, temp string
}

func (e examples) program() string { return filepath.Join(e.temp, "examples.exe") }

// compile builds the program of the files that still compile. It returns a change for each other file, and the names of the
// examples and tests in example files. Only a test can show how to use a kit.
func (e examples) compile() (rejected []change, names []string, err error) {
	files, err := e.old.filesIn(e.dir, exampleFile)
	if err != nil {
		return nil, nil, err
	}

	declared, err := e.old.declarationsIn(e.dir)
	if err != nil {
		return nil, nil, err
	}

	// Each round adds the released test files whose helpers are missing. If there are none, it leaves out the files that the
	// compiler names, and the next round finds those that depend on them.
	tried := slices.Clone(files)
	for len(files) > 0 {
		err := e.build(files)
		if err == nil {
			list, err := e.root.run(e.dir, e.program(), "-test.list=^(Example|Test)")
			return rejected, slices.DeleteFunc(strings.Fields(string(list)), declared.isHelper), err
		}

		helpers := declared.helpersFor(err, tried)
		if len(helpers) > 0 {
			files = append(files, helpers...)
			tried = append(tried, helpers...)
			continue
		}

		var others []string
		for _, file := range files {
			if lines := complaintsAbout(file, err); len(lines) > 0 {
				rejected = append(rejected, change{e.dir, file, strings.Join(lines, "\n")})
			} else {
				others = append(others, file)
			}
		}
		if slices.Equal(others, files) {
			return nil, nil, err
		}
		files = others
	}
	return rejected, nil, nil
}

// complaintsAbout returns the lines of the compiler's output that begin with a position in file.
func complaintsAbout(file string, err error) []string {
	line := regexp.MustCompile(`(?m)^(.*[/\\])?` + regexp.QuoteMeta(file) + `:\d+:.*`)
	return line.FindAllString(err.Error(), -1)
}

func (e examples) build(files []string) error {
	tests, err := e.root.filesIn(e.dir, testFile)
	if err != nil {
		return err
	}

	replace := map[string]string{}
	for _, test := range tests {
		replace[e.root.path(e.dir, test)] = ""
	}
	for _, file := range files {
		replace[e.root.path(e.dir, file)] = e.old.path(e.dir, file)
	}

	text, err := json.Marshal(struct{ Replace map[string]string }{replace})
	overlay := filepath.Join(e.temp, "overlay.json")
	if err := errors.Join(err, os.WriteFile(overlay, text, 0o600)); err != nil {
		return err
	}

	_, err = e.root.run(e.dir, "go", "test", "-c", "-vet=off", "-overlay", overlay, "-o", e.program(), ".")
	return err
}

// run gives each function a process of its own, because a panic or a log.Fatal would hide the results of the later ones.
func (e examples) run(names []string) (failures []change) {
	for _, name := range names {
		if _, err := e.root.run(e.dir, e.program(), "-test.run=^"+name+"$", "-test.timeout=5m"); err != nil {
			failures = append(failures, change{e.dir, name, err.Error()})
		}
	}
	return failures
}
