// Api checks that programs written for earlier releases work with the checkout in ROOT.
//
//	go -C internal/tools run ./api ROOT
//
// It compares every public package with each release by apidiff, and runs the examples of the first
// release against the checkout. It needs the git history and PostgreSQL's programs. The releases are
// extracted into goferry-releases in the user's cache directory, which is safe to delete.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/goferry/goferry/internal/testenv/released"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "api:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 1 {
		return errors.New("usage: api ROOT")
	}
	root, err := filepath.Abs(args[0])
	if err != nil {
		return err
	}
	if !exists(filepath.Join(root, "go.mod")) {
		return fmt.Errorf("%s is not the root of the repository: it has no go.mod", root)
	}
	cache, err := released.Cache()
	if err != nil {
		return err
	}
	return check(os.Stdout, tree(root), cache, releases)
}

// check reports the problems with all releases, and writes its progress to out.
func check(out io.Writer, root tree, cache string, releases []release) error {
	current, err := root.load()
	if err != nil {
		return err
	}
	var problems []error
	for _, r := range releases {
		old, err := root.extract(r.commit, cache)
		if err != nil {
			return err
		}
		before, err := old.load()
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "== %.7s: %d packages\n", r.commit, len(before))
		err = r.exceptions.check(incompatible(before, current))
		if r.examples {
			err = errors.Join(err, runExamples(out, old, root, r.skipExamples))
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("not compatible with %.7s (see docs/upgrading.md):\n%w", r.commit, err))
		}
	}
	return errors.Join(problems...)
}
