package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
)

// report counts the chosen mutants of a package by their verdicts.
type report struct {
	pkg                                   string
	all                                   int // judged or not
	judged, equivalent, noticed, timedOut int
}

// summarize prints the survivors and a table, and returns the report of each target.
func summarize(out io.Writer, targets []*target, verdicts map[*mutant]verdict, list []equivalent) []report {
	var reports []report
	for _, t := range targets {
		r := report{pkg: t.pkg, all: len(t.chosen)}
		r.count(out, t.chosen, verdicts, list)
		reports = append(reports, r)
	}

	fmt.Fprintln(out, "\n| package | mutants | judged | survived | equivalent | noticed | of these timed out | rate |")
	fmt.Fprintln(out, "| --- | --- | --- | --- | --- | --- | --- | --- |")
	for _, r := range reports {
		fmt.Fprintln(out, r)
	}

	sum := total(reports)
	fmt.Fprintln(out, sum)
	if sum.judged < sum.all {
		fmt.Fprintf(out, "\n%d of %d mutants are left: run the same command again to continue\n", sum.all-sum.judged, sum.all)
	}
	return reports
}

// problems returns an error for each target that cannot be judged, and for each stale entry of list.
func problems(targets []*target, list []equivalent, verdicts map[*mutant]verdict) error {
	var errs []error
	for _, t := range targets {
		if t.problem != nil {
			errs = append(errs, fmt.Errorf("cannot judge %s: %w", t.pkg, t.problem))
			continue
		}
		errs = append(errs, stale(list, t.pkg, t.all, verdicts))
	}
	return errors.Join(errs...)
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

// total adds up reports.
func total(reports []report) report {
	sum := report{pkg: "total"}
	for _, r := range reports {
		sum.all += r.all
		sum.judged += r.judged
		sum.equivalent += r.equivalent
		sum.noticed += r.noticed
		sum.timedOut += r.timedOut
	}
	return sum
}

// survivors returns how many of the judged mutants are neither noticed nor explained.
func (r report) survivors() int {
	return r.judged - r.equivalent - r.noticed
}

// check returns an error if no mutant was judged, or if less than minRate percent were noticed of
// those that can be.
func (r report) check(minRate int) error {
	if r.judged == 0 {
		return errors.New("no mutant was judged")
	}
	if 100*r.noticed < minRate*(r.judged-r.equivalent) {
		return fmt.Errorf("the tests notice less than %d %% of the mutants: see the survivors above", minRate)
	}
	return nil
}

func (r report) String() string {
	rate := "-"
	if noticeable := r.judged - r.equivalent; noticeable > 0 {
		rate = fmt.Sprintf("%d %%", 100*r.noticed/noticeable)
	}
	return fmt.Sprintf("| %s | %d | %d | %d | %d | %d | %d | %s |", r.pkg, r.all, r.judged, r.survivors(), r.equivalent, r.noticed, r.timedOut, rate)
}
