package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime/pprof"
	"strings"

	"github.com/goferry/goferry/bench/internal/postings"
	"github.com/goferry/goferry/bench/internal/program"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/internal/testenv/released"
)

const postingsChart = "../docs/benchmarks-postings.svg"

var (
	accounts   = flag.Int("accounts", 0, "postings: the number of accounts; 0 is the section's default")
	rounds     = flag.Int("rounds", 0, "postings: the number of interleaved rounds; 0 is the section's default")
	contenders = flag.String("contenders", "", "postings: contenders to run, such as 'transaction,goferry service'; empty is all of them")
	against    = flag.String("against", "", "postings: compare the service with a build of this commit, c609059 or later")
	cpuProfile = flag.String("cpuprofile", "", "postings: write a CPU profile to this file; rounds have the label contender")
)

// comparePostings runs a section of the postings. Its other arguments are the values of the flags.
func comparePostings(ctx context.Context, section postings.Section, parent, only, workloads string, isQuick, write bool) (err error) {
	config := postings.Config{
		Accounts: cmp.Or(*accounts, section.Accounts), Callers: 256, Rounds: cmp.Or(*rounds, section.Rounds), Window: section.Window,
		Workloads: names(workloads), Contenders: names(*contenders),
	}
	if isQuick {
		config.Accounts, config.Rounds, config.Window = min(config.Accounts, 1000), quick.rounds, quick.window
	}
	databases := section.Databases
	switch {
	case config.Accounts < 2:
		return fmt.Errorf("-accounts %d: want at least 2", *accounts)
	case config.Rounds < 1:
		return fmt.Errorf("-rounds %d: want at least 1", *rounds)
	case section.Name == "against" && *against == "":
		return errors.New("-section against needs -against COMMIT")
	case write && (only+workloads+*contenders != "" || config.Accounts != section.Accounts || config.Rounds < section.Rounds):
		return errPartial
	case only != "":
		if databases, err = program.Chosen("-only", only, databases, func(d postings.Database) string { return d.Name }); err != nil {
			return err
		}
	}
	measure, baseline := postings.Database.Measure, ""
	if *against != "" {
		dir, remove, err := folder(parent)
		if err != nil {
			return err
		}
		defer func() { _ = remove() }()
		workers, err := buildWorkers(dir, *against)
		if err != nil {
			return err
		}
		measure, baseline = workers.Measure, fmt.Sprintf("The earlier commit is %s. ", *against)
	}
	if *cpuProfile != "" {
		file, err := os.Create(*cpuProfile)
		if err != nil {
			return err
		}
		defer file.Close()
		if err := pprof.StartCPUProfile(file); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
	}
	run := program.Begin()
	var tables []postings.Table
	for _, d := range databases {
		dir, remove, err := folder(parent)
		if err != nil {
			return err
		}
		config := config
		if strings.HasPrefix(d.Name, "mongodb") && config.Accounts == section.Accounts {
			config.Accounts /= 10 // Seeding all of them would take longer than the measurement.
		}
		more, err := measure(d, ctx, os.Stdout, dir, config)
		if err = errors.Join(err, remove()); err != nil {
			return fmt.Errorf("%s: %w", d.Name, err)
		}
		tables = append(tables, more...)
	}
	sync, err := syncTime(parent)
	summary := section.Summary(tables) + "\n" + baseline + origin(run, sync)
	if fmt.Print(summary); err != nil || !write {
		return err
	}
	if section.Name == "postings" {
		err = os.WriteFile(postingsChart, postings.Chart(tables), 0o644)
	}
	return errors.Join(err, report.Publish(report.Page, section.Name, summary))
}

// buildWorkers builds this module's worker in dir twice: with the library of commit, and with that
// of the working tree. Both therefore run the same benchmark code.
func buildWorkers(dir, commit string) (workers postings.Against, err error) {
	const worker = "./internal/postings/worker"
	hash, errHash := released.Run(".", "git", "rev-parse", "--verify", "--short", commit+"^{commit}") // The cache must not hold a branch.
	cache, errCache := released.Cache()
	mod, errMod := os.ReadFile("go.mod")
	sum, errSum := os.ReadFile("go.sum")
	if err := errors.Join(errHash, errCache, errMod, errSum); err != nil {
		return workers, err
	}
	tree, err := released.Extract("..", strings.TrimSpace(string(hash)), cache)
	if err != nil {
		return workers, err
	}
	modfile := filepath.Join(dir, "go.mod")
	mod = []byte(strings.ReplaceAll(string(mod), "=> ..", "=> "+tree))
	if err := errors.Join(os.WriteFile(modfile, mod, 0o644), os.WriteFile(filepath.Join(dir, "go.sum"), sum, 0o644)); err != nil {
		return workers, err
	}
	workers = postings.Against{filepath.Join(dir, "earlier"), filepath.Join(dir, "current")}
	if _, err = released.Run(".", "go", "build", "-buildvcs=false", "-mod=mod", "-modfile", modfile, "-o", workers[0], worker); err == nil {
		_, err = released.Run(".", "go", "build", "-buildvcs=false", "-o", workers[1], worker)
	}
	return workers, err
}

func names(list string) []string {
	if list == "" {
		return nil
	}
	return strings.Split(list, ",")
}
