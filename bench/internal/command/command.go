// Package command is the command line of the benchmark programs. It selects sections, runs them and publishes them.
package command

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/pprof"
	"slices"
	"strings"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
)

// Program is a benchmark program.
type Program struct {
	Root     string // The path from the program's folder to the root of the repository.
	Sections []suite.Section
}

// settings are the values of the flags.
type settings struct {
	program Program

	suite.Filter
	suite.Config
	dir, profile  string
	write, asJSON bool
	duration      time.Duration
}

// Main runs the program with the arguments of the process, and exits if it fails.
func (p Program) Main() {
	log.SetFlags(0)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := p.Run(ctx, os.Stdout, os.Args[1:]...); err != nil {
		log.Fatal(err)
	}
}

// Run measures what args select.
func (p Program) Run(ctx context.Context, stdout io.Writer, args ...string) error {
	o, err := p.parse(args)
	if err != nil {
		return err
	}
	return o.run(ctx, stdout)
}

func (p Program) parse(args []string) (o settings, err error) {
	o.program = p
	flags := flag.NewFlagSet("bench", flag.ExitOnError)
	list := func(names *[]string, flag, usage string) {
		flags.Func(flag, usage, func(value string) error {
			*names = strings.FieldsFunc(value, func(r rune) bool { return r == ',' })
			return nil
		})
	}
	var names []string
	for _, s := range p.Sections {
		names = append(names, s.Name)
	}
	list(&o.Sections, "section", "run these `sections`, of "+strings.Join(names, ","))
	list(&o.Databases, "only", "use these `databases`, of sqlite,postgres,postgres-1ms,postgres-tuned,etcd,etcd1,memory")
	list(&o.Workloads, "cells", "run these `workloads`, such as 'seq1,one hot key'")
	list(&o.Contenders, "contenders", "run these `contenders`, such as 'transaction,goferry service'")
	flags.IntVar(&o.Rounds, "rounds", 0, "the number of interleaved rounds; 0 is the section's default")
	flags.DurationVar(&o.duration, "measure", 0, "how long a round measures; 0 is the section's default")
	flags.IntVar(&o.Accounts, "accounts", 0, "postings: the number of accounts; 0 is the section's default")
	flags.BoolVar(&o.Quick, "quick", false, "one short round, to see that everything runs")
	flags.BoolVar(&o.write, "write", false, "update the published tables")
	flags.BoolVar(&o.asJSON, "json", false, "write every sample to standard output as JSON, and the tables to standard error")
	flags.StringVar(&o.dir, "dir", os.TempDir(), "keep the databases in this `folder`, whose disk is measured with them")
	flags.StringVar(&o.profile, "cpuprofile", "", "write a CPU profile to this `file`; rounds have the label contender")
	_ = flags.Parse(args) // It exits on an error.
	partial := ""
	flags.Visit(func(f *flag.Flag) {
		if !slices.Contains([]string{"write", "section", "rounds", "json", "dir", "cpuprofile"}, f.Name) {
			partial = f.Name
		}
	})
	switch {
	case flags.NArg() > 0:
		return o, fmt.Errorf("unexpected argument %q: select with -section", flags.Arg(0))
	case o.Accounts < 0 || o.Accounts == 1:
		return o, fmt.Errorf("-accounts %d: want at least 2", o.Accounts)
	case o.Rounds < 0:
		return o, errors.New("-rounds must not be negative")
	case o.write && partial != "":
		return o, fmt.Errorf("-write needs a complete run, so it excludes -%s", partial)
	}
	return o, nil
}

func (o settings) run(ctx context.Context, stdout io.Writer) (err error) {
	if o.dir, err = suite.Folder(o.dir); err != nil {
		return err
	}
	defer os.RemoveAll(o.dir)
	chosen, err := o.Apply(o.program.Sections)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(chosen, func(s suite.Section) bool { return o.Rounds > 0 && o.Rounds < s.Rounds }); i >= 0 && o.write {
		return fmt.Errorf("-write needs at least %d rounds of %s", chosen[i].Rounds, chosen[i].Name)
	}
	if o.profile != "" {
		file, err := os.Create(o.profile)
		if err != nil {
			return err
		}
		defer file.Close()
		if err := pprof.StartCPUProfile(file); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
	}
	show, all := stdout, map[string][]suite.Result{}
	if o.asJSON {
		show = os.Stderr
		defer func() { err = errors.Join(err, json.NewEncoder(stdout).Encode(all)) }()
	}
	for _, section := range chosen {
		var failed error
		all[section.Name], failed = o.measure(ctx, show, section)
		err = errors.Join(err, failed)
	}
	return err
}

// measure runs a section and prints its summary. If a database fails, the others still run, and
// the page is left as it is.
func (o settings) measure(ctx context.Context, show io.Writer, section suite.Section) (results []suite.Result, err error) {
	o.Window = section.Window
	if o.Quick {
		section.Rounds, o.Window = 1, load.Window{Warm: 20 * time.Millisecond, Measure: 100 * time.Millisecond}
	}
	if o.duration > 0 {
		o.Window.Measure = o.duration
	}
	o.Rounds = cmp.Or(o.Rounds, section.Rounds)
	origin, err := report.Origin(o.dir)
	if err != nil || ctx.Err() != nil {
		return nil, cmp.Or(err, ctx.Err())
	}
	fmt.Fprintf(show, "## %s\n\n", section.Name)
	for _, s := range section.Suites {
		more, failed := s.Run(ctx, show, o.dir, o.Config)
		if results = append(results, more...); failed != nil {
			err = errors.Join(err, fmt.Errorf("%s on %s: %w", section.Name, s.Name, failed))
		}
	}
	var tables report.Tables
	for _, r := range results {
		section.Summary(&tables, r)
	}
	measured := origin()
	if section.Virtual {
		measured = "Measured at " + report.Commit() + " in virtual time."
	}
	summary := tables.String() + "\n" + measured
	fmt.Fprintf(show, "### Summary\n\n%s\n\n", summary)
	if err != nil || !o.write || section.Unpublished {
		return results, err
	}
	if section.Chart != nil {
		err = os.WriteFile(filepath.Join(o.program.Root, "docs", "benchmarks-"+section.Name+".svg"), section.Chart(results), 0o644)
	}
	return results, errors.Join(err, report.Publish(o.program.Page(section), section.Name, summary))
}

// Page returns the path of the page that has the tables of a section.
func (p Program) Page(section suite.Section) string {
	return filepath.Join(p.Root, cmp.Or(section.Page, report.Page))
}
