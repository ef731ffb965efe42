package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/postings"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
	"github.com/goferry/goferry/internal/testenv/released"
)

func buildsIn(dir string) (earlier, current suite.Build) {
	return suite.Build{Name: "earlier commit", Path: filepath.Join(dir, "earlier")}, suite.Build{Name: "working tree", Path: filepath.Join(dir, "current")}
}

// against returns the section that compares the programs that buildWorkers puts in dir.
func against(dir string) suite.Section {
	section := suite.Section{
		Name: "against", Rounds: 5, Window: load.Window{Warm: 250 * time.Millisecond, Measure: time.Second}, Unpublished: true,
		Summary: func(t *report.Tables, r suite.Result) {
			row := t.Row("workload", r.Title())
			for _, c := range r.Contenders {
				row.Set(c+", entries/s", r.Rate(c))
			}
			last := r.Contenders[len(r.Contenders)-1]
			row.Set("by the clock: median (range)", r.Ratio(last).WithRange())
			row.Set("by CPU: median (range)", postings.CPURatio(r, last).WithRange())
			row.Set("errors", r.Errors(last))
		},
	}
	for _, s := range postings.Compared {
		section.Suites = append(section.Suites, s.InBuilds(buildsIn(dir)))
	}
	return section
}

// buildWorkers builds this module's worker in dir twice: with the library of commit, and with that
// of the working tree. Both therefore run the same benchmark code.
func buildWorkers(dir, commit string) error {
	const worker = "./internal/postings/worker"
	hash, errHash := released.Run(".", "git", "rev-parse", "--verify", "--short", commit+"^{commit}") // The cache must not hold a branch.
	cache, errCache := released.Cache()
	mod, errMod := os.ReadFile("go.mod")
	sum, errSum := os.ReadFile("go.sum")
	if err := errors.Join(errHash, errCache, errMod, errSum); err != nil {
		return err
	}
	tree, err := released.Extract("..", strings.TrimSpace(string(hash)), cache)
	if err != nil {
		return err
	}
	modfile := filepath.Join(dir, "go.mod")
	mod = []byte(strings.ReplaceAll(string(mod), "=> ..", "=> "+tree))
	if err := errors.Join(os.WriteFile(modfile, mod, 0o644), os.WriteFile(filepath.Join(dir, "go.sum"), sum, 0o644)); err != nil {
		return err
	}
	earlier, current := buildsIn(dir)
	if _, err = released.Run(".", "go", "build", "-buildvcs=false", "-mod=mod", "-modfile", modfile, "-o", earlier.Path, worker); err == nil {
		_, err = released.Run(".", "go", "build", "-buildvcs=false", "-o", current.Path, worker)
	}
	return err
}
