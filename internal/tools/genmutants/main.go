// Genmutants makes mutants of packages by general rules, and reports those that no test notices:
//
//	genmutants ROOT                       all mutants of all shipped packages
//	genmutants ROOT . fold                those of the named packages; . is the root package
//	genmutants -base main ROOT            those on the lines that have changed since a commit
//	genmutants -n 200 -seed monday ROOT   a random sample
//	genmutants -for 15m ROOT              as many as fit into that time, in random order
//
// The options can be combined. A mutant is the code with one slip: a condition is negated or off by
// one, a statement or a branch is left out, a zero value is returned, two operands or arguments are
// swapped, or a constant is changed. The targeted mutants, each of which switches one rule off, are
// in ../mutants.
//
// # Judging
//
// All chosen mutants are compiled into the same test binaries, and an environment variable switches
// one of them on. Each test first runs without a mutant, to learn which places it reaches. A mutant
// is then judged by the tests that reach it, the quickest first. The tests of its own package come
// first. Those of other packages are built and run only if it survives these.
//
// A test also notices a mutant by timing out. The limit is on CPU time, so a busy machine does not
// affect it. A test that hangs without using the CPU counts only if it passes without the mutant and
// then hangs with it again.
//
// A mutant that changes nothing that a test could notice is listed in equivalent.txt, with the
// reason.
//
// # Resuming
//
// Each verdict is saved at once in .cache/mutants, so the same command continues an interrupted run.
// A killed mutant is judged again when the test that killed it changes, or code or test data that
// this test may use. A survivor is also judged again when any other test changes. The environment is
// not tracked: remove that folder after installing a server that tests were skipped for.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"
)

// options are what the command line chooses.
type options struct {
	root     string
	packages []string // empty for all shipped packages
	base     *string  // nil for all lines
	size     int      // of the sample, or zero for all mutants
	seed     string
	limit    time.Duration // for the whole run, or zero
	minRate  int           // in percent
	parallel int
	quick    bool
	out      io.Writer
}

func main() {
	o, err := parseOptions(os.Args[1:], os.Stderr)
	if err != nil {
		os.Exit(2)
	}
	o.out = os.Stdout

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	if _, err := o.run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// parseOptions parses the command line. It explains a mistake on stderr.
func parseOptions(args []string, stderr io.Writer) (options, error) {
	var o options
	flags := flag.NewFlagSet("genmutants", flag.ContinueOnError)
	flags.SetOutput(stderr)
	flags.Usage = func() {
		fmt.Fprintln(stderr, "usage: genmutants [OPTION]... ROOT [PACKAGE]...")
		flags.PrintDefaults()
	}

	flags.Func("base", "mutate only the lines that have changed since this `commit`", func(base string) error {
		o.base = &base
		return nil
	})
	flags.IntVar(&o.size, "n", 0, "judge a random sample of this many mutants (default all)")
	flags.StringVar(&o.seed, "seed", "1", "any `text`, which determines the sample and the order")
	flags.DurationVar(&o.limit, "for", 0, "stop after this time, which includes compiling (default no limit)")
	flags.IntVar(&o.minRate, "min", 0, "fail if the tests notice less than this `percentage` of the judged mutants")
	flags.IntVar(&o.parallel, "p", 2, "the number of mutants to judge at the same time")
	flags.BoolVar(&o.quick, "quick", false, "use only short tests that take up to two seconds, and draw few values for properties")
	if err := flags.Parse(args); err != nil {
		return options{}, err
	}

	if flags.NArg() == 0 || o.size < 0 || o.limit < 0 || o.parallel < 1 {
		flags.Usage()
		return options{}, errors.New("invalid arguments")
	}

	o.root = flags.Arg(0)
	for _, pkg := range flags.Args()[1:] {
		o.packages = append(o.packages, filepath.ToSlash(filepath.Clean(pkg)))
	}
	return o, nil
}
