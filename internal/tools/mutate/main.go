// Mutate makes mutants of packages by general rules, and reports those that no test notices:
//
//	make mutants-all                    of all packages in the list below
//	make mutants-all PKG=". fold"       of these; . is the root package
//	make mutants-sample                 of one package, as many as fit into two minutes
//	make mutants-sample DAY=2026-03-01  those of this day
//
// A mutant is the code with one slip: a condition is negated or off by one, a statement or a branch
// is left out, a zero value is returned, two operands or arguments are swapped, or a constant is
// changed. The targeted mutants, each of which switches one rule off, are in ../mutants.
//
// All mutants of a package are in one test binary, and an environment variable switches one of them
// on. Each test runs once without a mutant, to learn which places it reaches. Then a mutant is
// judged by the tests that reach it, the quickest first. A test that needs the processors for more than
// five times its time and three seconds has noticed it too, and is counted as timed out.
//
// Results are kept in .cache/mutants. A mutant is tested again if its function has changed, or the
// tests that decided about it. Remove that folder to test all of them.
//
// A mutant that changes nothing that a test could notice is listed in equivalent.txt, with the
// reason.
//
// A sample is the same for everybody on a day. It fails if fewer than seven in ten of its mutants are
// noticed, which is not by chance, as the scores in docs/verification.md are far higher. A
// single new survivor is printed and does not fail it: otherwise the next contributor would have to
// write the test that somebody else forgot.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
)

// sampled are the packages that samples are taken from: their own tests notice most mutants, and soon.
var sampled = []string{"schedule", "failure", "fold", "projected", "ferry", "backends/codec", "backends/memory", "backends/durable"}

// mutated are the packages that are mutated if none are named: code that runs in users' programs.
// The simulators can still be named.
var mutated = slices.Concat(
	[]string{".", "internal/service", "internal/service/relay", "backends/durable/group", "internal/stable/share", "audit", "backends"},
	sampled,
	[]string{"backends/sqlite", "backends/postgres", "backends/mongodb", "observe/otelferry", "backends/sheets"},
)

// options are what the command line chooses.
type options struct {
	root     string
	out      io.Writer
	parallel int
	quick    bool
	day      time.Time     // of a sample, or zero
	limit    time.Duration // for the mutants of a package, or zero
}

func main() {
	parallel := flag.Int("p", 2, "the number of mutants to test at the same time")
	quick := flag.Bool("quick", false, "use only short tests that take up to two seconds, and draw few values for properties")
	day := flag.String("sample", "", "test a sample that this `date` chooses, of the first package or of one that it chooses too")
	limit := flag.Duration("for", 0, "how long to test mutants of each package; a sample takes two minutes in all by default, and others as long as they need")
	flag.Parse()
	if flag.NArg() == 0 {
		fmt.Fprintln(os.Stderr, "usage: mutate [-p N] [-quick] [-sample DATE] [-for TIME] ROOT [PACKAGE]...")
		os.Exit(2)
	}
	o := options{root: flag.Arg(0), out: os.Stdout, parallel: *parallel, quick: *quick, limit: *limit}
	chosen := flag.Args()[1:]
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var err error
	if *day != "" {
		o.limit = cmp.Or(*limit, 2*time.Minute)
		err = o.sample(ctx, *day, chosen)
	} else {
		if len(chosen) == 0 {
			chosen = mutated
		}
		err = o.all(ctx, chosen)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// all judges all mutants of the packages.
func (o options) all(ctx context.Context, pkgs []string) error {
	var problems []error
	var reports []report
	for _, pkg := range pkgs {
		r, err := o.mutate(ctx, filepath.ToSlash(filepath.Clean(pkg)))
		if err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", pkg, err))
		}
		reports = append(reports, r)
	}
	fmt.Fprintf(o.out, "\n| package | mutants | judged | equivalent | noticed | of these timed out | rate |\n| --- | --- | --- | --- | --- | --- | --- |\n")
	for _, r := range reports {
		fmt.Fprintln(o.out, r)
	}
	return errors.Join(problems...)
}

// sample judges mutants that the day chooses.
func (o options) sample(ctx context.Context, day string, pkgs []string) (err error) {
	if o.day, err = time.Parse(time.DateOnly, day); err != nil {
		return err
	}
	o.quick = true
	if len(pkgs) == 0 {
		n := int(o.day.Unix()/(24*60*60)) % len(sampled)
		pkgs = sampled[n : n+1]
	}
	pkg := filepath.ToSlash(filepath.Clean(pkgs[0]))
	fmt.Fprintf(o.out, "the sample of %s is from %s\n", day, pkg)
	r, err := o.mutate(ctx, pkg)
	if err != nil {
		return err
	}
	fmt.Fprintf(o.out, "%d of %d mutants were noticed\n", r.noticed, r.judged-r.equivalent)
	if r.rate() < 70 {
		return errors.New("the tests notice too few mutants: see the survivors above")
	}
	return nil
}

// mutate judges the mutants of a package, and prints those that survive.
func (o options) mutate(ctx context.Context, pkg string) (report, error) {
	total := report{pkg: pkg}
	list, err := readEquivalents(filepath.Join(o.root, "internal/tools/mutate/equivalent.txt"))
	if err != nil {
		return total, err
	}
	files, goVersion, err := load(o.root, pkg)
	if err != nil {
		return total, err
	}
	var mutants []*mutant
	for _, src := range files {
		mutants = append(mutants, findMutants(src)...)
	}
	texts, mutants, err := compilable(files, mutants, goVersion)
	if err != nil {
		return total, err
	}
	judged, err := o.judgeAll(ctx, pkg, texts, mutants)
	total.all = len(mutants)
	total.count(o.out, mutants, judged, list) // Also if it was interrupted.
	return total, errors.Join(err, stale(list, pkg, mutants, judged))
}

// judgeAll returns what the tests do with the mutants, as far as it was known, or found out now.
func (o options) judgeAll(ctx context.Context, pkg string, texts map[string]string, mutants []*mutant) (map[*mutant]verdict, error) {
	begun := time.Now()
	suites := append([]suite{{pkg: pkg}}, elsewhere[pkg]...)
	if !o.day.IsZero() {
		suites = suites[:1]
	}
	// In a random order, so that those that a short run gets to are a fair sample.
	mutants = slices.Clone(mutants)
	random := rand.New(rand.NewPCG(uint64(o.day.Unix()), 0))
	random.Shuffle(len(mutants), func(i, j int) { mutants[i], mutants[j] = mutants[j], mutants[i] })
	known, err := openResults(filepath.Join(o.root, ".cache/mutants"), o.root, pkg, suites)
	if err != nil {
		return nil, err
	}
	defer known.file.Close()
	judged := map[*mutant]verdict{}
	var open []*mutant
	for _, m := range mutants {
		if r, ok := known.find(m); ok {
			judged[m] = r.Verdict
		} else {
			open = append(open, m)
		}
	}
	if len(open) == 0 {
		return judged, nil
	}
	temp, err := os.MkdirTemp("", "mutants")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(temp)
	tests, err := o.prepare(ctx, temp, texts, mutants, suites)
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(o.out, "%s: %d mutants, %d of them to be judged by %d tests\n", pkg, len(mutants), len(open), len(tests))
	if o.day.IsZero() {
		begun = time.Now() // The tests of some packages take minutes, and would leave no time for mutants.
	}
	var (
		all errgroup.Group
		mu  sync.Mutex // guards judged and known
	)
	all.SetLimit(o.parallel)
	var later []*mutant
	for _, m := range open {
		if ctx.Err() != nil || o.limit > 0 && time.Since(begun) > o.limit {
			later = mutants[slices.Index(mutants, m):]
			break
		}
		all.Go(func() error {
			v, by, err := judge(ctx, m, tests)
			if err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			judged[m] = v
			if o.quick && !v.noticed() {
				return nil // A slower test may still notice it.
			}
			return known.add(m, v, by)
		})
	}
	err = all.Wait()
	for _, m := range later { // Of these only some are known, which is no fair sample.
		delete(judged, m)
	}
	return judged, err
}

// prepare builds the suites with all mutants, and runs their tests without any.
func (o options) prepare(ctx context.Context, temp string, texts map[string]string, mutants []*mutant, suites []suite) ([]test, error) {
	file := mutants[0].source
	texts[filepath.Join(filepath.Dir(file.path), "mutated_helper.go")] = fmt.Sprintf(helper, file.pkg.Name(), len(mutants)+1)
	overlay, err := writeOverlay(temp, texts)
	if err != nil {
		return nil, err
	}
	limit, env := 20*time.Second, []string(nil)
	if o.quick {
		limit, env = 2*time.Second, []string{"RAPID_CHECKS=20"}
	}
	var all []test
	for _, s := range suites {
		if o.quick {
			s.args = append([]string{"-test.short"}, s.args...)
		}
		b, err := build(ctx, o.root, temp, s, overlay)
		if err != nil {
			return nil, err
		}
		b.env = env
		passing, failing, err := b.tests(ctx, temp, limit)
		if err != nil {
			return nil, err
		}
		if len(failing) > 0 {
			fmt.Fprintf(o.out, "%s: these tests fail with the code for mutants, and judge none: %v\n", s.pkg, failing)
		}
		all = append(all, passing...)
	}
	return all, nil
}

// report is how many mutants of a package were judged, and how many of them were noticed.
type report struct {
	pkg                                   string
	all                                   int // judged or not
	judged, equivalent, noticed, timedOut int
}

// count counts the mutants that were judged, and prints those that should have been noticed.
func (r *report) count(out io.Writer, mutants []*mutant, judged map[*mutant]verdict, list []equivalent) {
	for _, m := range mutants {
		v, ok := judged[m]
		if !ok {
			continue
		}
		r.judged++
		switch {
		case v.noticed():
			r.noticed++
			if v == timedOut {
				r.timedOut++
			}
		case slices.ContainsFunc(list, func(e equivalent) bool { return e.mutant == m.name() }):
			r.equivalent++
		default:
			fmt.Fprintf(out, "%s:%d: %s\n%s\n", m.source.name, m.line(), v, m.name())
		}
	}
}

// rate returns the percentage of the mutants that were noticed, of those that can be.
func (r report) rate() float64 {
	return 100 * float64(r.noticed) / float64(max(1, r.judged-r.equivalent))
}

func (r report) String() string {
	return fmt.Sprintf("| %s | %d | %d | %d | %d | %d | %.0f %% |", r.pkg, r.all, r.judged, r.equivalent, r.noticed, r.timedOut, r.rate())
}
