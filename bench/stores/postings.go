package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/postings"
	"github.com/goferry/goferry/bench/internal/program"
	"github.com/goferry/goferry/bench/internal/report"
)

const (
	postingsChart   = "../docs/benchmarks-postings.svg"
	defaultAccounts = 100_000
	defaultRounds   = 5
)

var (
	accounts   = flag.Int("accounts", defaultAccounts, "postings: the number of accounts")
	rounds     = flag.Int("rounds", defaultRounds, "postings: the number of interleaved rounds")
	contenders = flag.String("contenders", "", "postings: contenders to run, such as 'transaction,goferry service'; empty is all of them")
)

// comparePostings runs the section postings. Its arguments are the values of the flags.
func comparePostings(ctx context.Context, parent, only, workloads string, isQuick, write bool) (err error) {
	config := postings.Config{
		Accounts: *accounts, Callers: 256, Rounds: *rounds, Window: load.Window{Warm: 250 * time.Millisecond, Measure: time.Second},
		Workloads: names(workloads), Contenders: names(*contenders),
	}
	if isQuick {
		config.Accounts, config.Rounds, config.Window = min(*accounts, 1000), quick.rounds, quick.window
	}
	databases := postings.Databases
	switch {
	case *accounts < 1:
		return fmt.Errorf("-accounts %d: want at least 1", *accounts)
	case *rounds < 1:
		return fmt.Errorf("-rounds %d: want at least 1", *rounds)
	case write && (only+workloads+*contenders != "" || config.Accounts != defaultAccounts || config.Rounds != defaultRounds):
		return errPartial
	case only != "":
		if databases, err = program.Chosen("-only", only, databases, func(d postings.Database) string { return d.Name }); err != nil {
			return err
		}
	}
	run := program.Begin()
	var tables []postings.Table
	for _, d := range databases {
		dir, remove, err := folder(parent)
		if err != nil {
			return err
		}
		config := config
		if strings.HasPrefix(d.Name, "mongodb") && config.Accounts == defaultAccounts {
			config.Accounts /= 10 // Seeding all of them would take longer than the measurement.
		}
		more, err := d.Measure(ctx, os.Stdout, dir, config)
		if err = errors.Join(err, remove()); err != nil {
			return fmt.Errorf("%s: %w", d.Name, err)
		}
		tables = append(tables, more...)
	}
	sync, err := syncTime(parent)
	measured := origin(run, sync)
	if fmt.Print(measured); err != nil || !write {
		return err
	}
	return errors.Join(
		report.Publish(report.Page, "postings", postings.Summary(tables)+"\n"+measured),
		os.WriteFile(postingsChart, postings.Chart(tables), 0o644))
}

func names(list string) []string {
	if list == "" {
		return nil
	}
	return strings.Split(list, ",")
}
