// Package suite runs contenders in interleaved rounds, and compares their results.
package suite

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/pprof"
	"slices"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
)

// Section is a part of the benchmarks that is selected and published by itself.
type Section struct {
	Name   string
	Suites []Suite
	Rounds int
	Window load.Window
	// Summary adds a result to the section's tables.
	Summary func(*report.Tables, Result)
	// Chart returns an SVG, which is published with the tables. It may be nil.
	Chart func([]Result) []byte
	// Page is where the tables are published. The default is [report.Page].
	Page string
	// Unpublished sections have no place on the page, and run only when they are named.
	Unpublished bool
	// Virtual sections run in virtual time, so the machine does not affect their figures.
	Virtual bool
}

// Suite is the workloads of a section on one database.
type Suite struct {
	Name, Title string
	Optional    bool // It runs only when it is named.
	Workloads   []Workload
	// Start starts the database, with its files in dir.
	Start func(ctx context.Context, dir string, c Config) (Session, error)
}

// Workload is a pattern of requests, and the ways to serve it. The first contender is the baseline.
type Workload struct {
	Name       string
	Contenders []string

	// Pools has the sizes of the connection pool to try, by contender. The result has only the fastest.
	Pools map[string][]int
	// Pool tells [Session.Round] which of them to use. It is 0 for other contenders.
	Pool int
}

// Session is a running database.
type Session struct {
	// Round measures one contender of w once.
	Round func(ctx context.Context, w Workload, contender string) (load.Sample, error)
	// Close verifies whatever Round has not, and stops the database.
	Close func() error
}

// Config is the size of a run.
type Config struct {
	Rounds int
	Window load.Window
	Quick  bool // Sizes are just large enough to run everything.

	Accounts int // Of the postings. 0 means the suite's default.
}

// Run measures every workload, and prints each result to show. The contenders of a workload take
// turns, and each round begins with the next one, so that a slow moment affects all of them.
func (s Suite) Run(ctx context.Context, show io.Writer, parent string, c Config) (results []Result, err error) {
	dir, err := Folder(parent)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	session, err := s.Start(ctx, dir, c)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, session.Close()) }()
	for _, w := range s.Workloads {
		trials := w.trials()
		samples := map[trial][]load.Sample{}
		for round := range c.Rounds {
			for i := range trials {
				t := trials[(round+i)%len(trials)]
				sample, err := session.measure(ctx, w, t)
				if err != nil {
					return results, fmt.Errorf("%s, %s: %w", w.Name, t.contender, err)
				}
				samples[t] = append(samples[t], sample)
			}
		}

		r := Result{s.Title, w.Name, w.Contenders, withBestPools(trials, samples)}
		results = append(results, r)
		fmt.Fprintln(show, r)
	}
	return results, nil
}

func (s Session) measure(ctx context.Context, w Workload, t trial) (sample load.Sample, err error) {
	w.Pool = t.pool
	runtime.GC()
	pprof.Do(ctx, pprof.Labels("contender", t.contender), func(ctx context.Context) { sample, err = s.Round(ctx, w, t.contender) })

	if err == nil && t.pool > 0 {
		sample.Counts[PoolSize] = float64(t.pool)
	}
	return sample, err
}

// Folder makes a temporary folder for a server. Other users may pass through it, because PostgreSQL
// does not run as root. Its name is short, because the path of a socket is limited.
func Folder(parent string) (string, error) {
	dir, err := os.MkdirTemp(parent, "b")
	if err != nil {
		return "", err
	}
	return dir, os.Chmod(dir, 0o711)
}

// Filter selects parts of the benchmarks by name. An empty list selects the default.
type Filter struct{ Sections, Databases, Workloads, Contenders []string }

// Apply returns the selected parts of sections. It fails if a name selects nothing.
func (f Filter) Apply(sections []Section) (kept []Section, err error) {
	found := map[string]bool{}
	for _, section := range sections {
		suites := section.Suites
		section.Suites = nil
		for _, s := range suites {
			s.Workloads = f.workloads(s)
			if !selects(f.Sections, !section.Unpublished, section.Name) || len(s.Workloads) == 0 {
				continue
			}
			section.Suites = append(section.Suites, s)
			for _, w := range s.Workloads {
				for _, name := range append([]string{section.Name, s.Name, s.Title, w.Name}, w.Contenders...) {
					found[name] = true
				}
			}
		}
		if section.Suites != nil {
			kept = append(kept, section)
		}
	}
	if missing := slices.DeleteFunc(slices.Concat(f.Sections, f.Databases, f.Workloads, f.Contenders), func(name string) bool { return found[name] }); len(missing) > 0 {
		return nil, fmt.Errorf("nothing is selected by %q", missing)
	}
	return kept, nil
}

func (f Filter) workloads(s Suite) (kept []Workload) {
	for _, w := range s.Workloads {
		w.Contenders = slices.DeleteFunc(slices.Clone(w.Contenders), func(name string) bool { return !selects(f.Contenders, true, name) })
		if selects(f.Databases, !s.Optional, s.Name, s.Title) && selects(f.Workloads, true, w.Name) && len(w.Contenders) > 0 {
			kept = append(kept, w)
		}
	}
	return kept
}

func selects(list []string, byDefault bool, names ...string) bool {
	if len(list) == 0 {
		return byDefault
	}
	return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(list, name) })
}
