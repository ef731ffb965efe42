// Runcheck reads the output of go test -v, and fails if the flag -run has missed. The script .ci/go-test runs it:
//
//	go test -v ARGUMENT... | runcheck ARGUMENT...
//
// Each alternative of the pattern must select a test in some package, down to the last level of subtests that it names.
// Each package must have a selected test too, unless the arguments have a wildcard such as ./... for the packages.
// A test that skips itself counts as selected.
//
// If the arguments have -v, the output is copied unchanged. Otherwise a package that passes gets one line, as from
// go test, and a package that fails gets all that its tests have printed.
//
// Asking go test -list beforehand would be simpler, but it knows no subtests, and it would link each test binary and
// start the servers of its TestMain twice.
package main

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
)

func main() {
	// These signals also reach the tests, whose last output must still be printed.
	signal.Ignore(os.Interrupt, syscall.SIGQUIT)

	c := parseCommand(os.Args[1:])
	r, err := readReport(os.Stdin, os.Stdout, c.verbose)

	// A failure may have kept tests from starting, and go test reports it by its own exit status.
	if err == nil && !r.failed {
		err = c.check(r.packages)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// command is what matters here of the arguments of go test.
type command struct {
	pattern  string // The value of -run. If it is empty, it selects all tests.
	verbose  bool
	wildcard bool // The packages are not named one by one.
}

func parseCommand(args []string) command {
	var c command
	for i, arg := range args {
		if !strings.HasPrefix(arg, "-") {
			c.wildcard = c.wildcard || strings.HasSuffix(arg, "/...")
			continue
		}

		name, value, hasValue := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		switch strings.TrimPrefix(name, "test.") {
		case "v":
			c.verbose = value != "false"
		case "run":
			if !hasValue && i+1 < len(args) {
				value = args[i+1]
			}
			c.pattern = value
		}
	}
	return c
}

// check returns an error for each alternative and each package without a selected test.
func (c command) check(packages []testedPackage) error {
	if len(packages) == 0 {
		return errors.New("go-test: no package was tested")
	}

	var errs []error
	hasSelected := map[string]bool{} // By package.
	for _, alternative := range alternatives(c.pattern) {
		s, err := compileSelector(alternative)
		if err != nil {
			return err
		}

		found := false
		for _, pkg := range packages {
			if slices.ContainsFunc(pkg.started, s.selects) {
				found = true
				hasSelected[pkg.path] = true
			}
		}
		if !found {
			errs = append(errs, fmt.Errorf("go-test: -run '%s' selects no test", alternative))
		}
	}

	for _, pkg := range packages {
		if !c.wildcard && !hasSelected[pkg.path] {
			errs = append(errs, fmt.Errorf("go-test: no test is selected in %s", pkg.path))
		}
	}
	return errors.Join(errs...)
}
