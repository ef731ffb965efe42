// Affected prints the long checks that the changes since a commit can affect, one on each line.
//
//	go -C internal/tools run ./affected ROOT BASE
//
// The checks and their inputs are listed in .ci/checks. The reason for each choice goes to standard error.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/goferry/goferry/internal/tools/changes"
)

func main() {
	if err := run(os.Args[1:], os.Stdout, os.Stderr); err != nil {
		fmt.Fprintln(os.Stderr, "affected:", err)
		os.Exit(1)
	}
}

func run(args []string, targets, reasons io.Writer) error {
	if len(args) != 2 {
		return errors.New("usage: affected ROOT BASE")
	}

	root, err := filepath.Abs(args[0])
	if err != nil {
		return err
	}

	changed, err := changes.Since(root, args[1])
	if err != nil {
		return err
	}

	checks, err := readChecks(root)
	if err != nil {
		return err
	}

	found, err := affected(root, checks, changed.Files())
	if err != nil {
		return err
	}

	if len(found) == 0 {
		fmt.Fprintf(reasons, "The changes since %s affect no long check.\n", args[1])
	}
	for _, f := range found {
		fmt.Fprintln(targets, f.target)
		fmt.Fprintf(reasons, "%-16s %2d min, because of %s\n", f.target, f.minutes, f.file)
	}
	return nil
}

// A finding is an affected check, with the first changed file that affects it.
type finding struct {
	check
	file string
}

// affected returns the checks that depend on one of the files, in the order of the table.
func affected(root string, checks []check, files []string) ([]finding, error) {
	inputs, err := loadInputs(root, checks)
	if err != nil {
		return nil, err
	}

	var found []finding
	for _, c := range checks {
		if file, ok := firstDependency(c, inputs, files); ok {
			found = append(found, finding{c, file})
		}
	}
	return found, nil
}

func firstDependency(c check, inputs map[string]input, files []string) (string, bool) {
	for _, name := range c.inputs {
		for _, file := range files {
			if inputs[name].dependsOn(file) {
				return file, true
			}
		}
	}
	return "", false
}
