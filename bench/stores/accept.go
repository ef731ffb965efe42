package main

import (
	"slices"

	"github.com/goferry/goferry/bench/internal/report"
)

// acceptance compares the figures with their goals. It is printed, and not part of the page.
func acceptance(all []measured) string {
	return acceptanceText + goalTable(all, func(_ measured, g goal) (string, bool) { return g.String(), true }) + decidedText + decided(all)
}

// disturbances returns a table of the figures that belong to no cell.
func disturbances(all []measured) string {
	return goalTable(all, func(m measured, g goal) (string, bool) {
		_, ok := m.Others[g.What]
		if g.Skipped != "" {
			return "skipped: " + g.Skipped, ok
		}
		return g.show(g.Got), ok
	})
}

// goalTable has a column per engine, and a row per goal that format accepts.
func goalTable(all []measured, format func(measured, goal) (text string, ok bool)) string {
	header, table := []string{""}, [][]string(nil)
	for column, m := range all {
		header = append(header, m.title)
		for _, g := range m.Goals {
			text, ok := format(m, g)
			if !ok {
				continue
			}
			at := slices.IndexFunc(table, func(row []string) bool { return row[0] == g.What })
			if at < 0 {
				at = len(table)
				table = append(table, append([]string{g.What}, make([]string, len(all))...))
			}
			table[at][1+column] = text
		}
	}
	return report.Table(header, table)
}

const acceptanceText = `
## Acceptance

The goals are in brackets. Goals for entries/s and for times are for two cores and a disk that syncs in 0.13 ms, and a busy machine
misses them. Goals for ratios hold for any disk, and goals for counts on any machine: the program fails if a count is missed.

`

const decidedText = `
Tests in the modules of the stores check the rest:

`

// tests has the names of the tests that check something, by engine.
var tests = []struct {
	what string
	by   map[string]string
}{
	{"every rule of the contract", map[string]string{"sqlite": "TestKit", "postgres": "TestKit, TestModes", "etcd": "TestKit, TestKitWithoutOneNode"}},
	{"several writers of the same data", map[string]string{
		"sqlite": "TestProcesses", "postgres": "TestGroupsDoNotDeadlock, TestKit", "etcd": "TestHistory, TestFleet"}},
	{"writing processes are killed", map[string]string{"sqlite": "TestKit", "postgres": "TestKit", "etcd": "TestKit, TestFleet"}},
	{"servers are killed", map[string]string{"postgres": "TestKit", "etcd": "TestKit, TestNodesKilled"}},
	{"a reply is lost, or a request", map[string]string{"postgres": "TestKit, TestLostOnTheWay", "etcd": "TestKit, TestOutcomes"}},
	{"a connection goes silent", map[string]string{"postgres": "TestBlackHole", "etcd": "TestBlackHole, TestDeadConnectionIsClosed"}},
	{"the power of the disk is cut", map[string]string{"sqlite": "TestKit", "postgres": "TestKit", "etcd": "TestKit"}},
	{"5,000 commits are cancelled at random", map[string]string{
		"sqlite": "TestCancelledCommits", "postgres": "TestCancelledCommits", "etcd": "TestCancelledCommits"}},
	{"a disk is full", map[string]string{"sqlite": "TestDiskFull, TestFullFile", "postgres": "TestDiskFull", "etcd": "TestNoSpace"}},
	{"20,000 rows in a projection; etcd: 1,000", map[string]string{
		"sqlite": "TestManyRows", "postgres": "TestManyRows", "etcd": "TestTransactions, TestTooLarge"}},
}

func decided(all []measured) string {
	header, table := []string{""}, [][]string(nil)
	for _, m := range all {
		header = append(header, m.title)
	}
	for _, t := range tests {
		row := []string{t.what}
		for _, m := range all {
			row = append(row, t.by[m.Engine])
		}
		table = append(table, row)
	}
	return report.Table(header, table)
}

// String returns the figure and, in brackets, the goal.
func (g goal) String() string {
	relation := " (<= "
	if g.Least {
		relation = " (>= "
	}
	want := relation + g.show(g.Want) + ")"
	switch {
	case g.Skipped != "":
		return "skipped: " + g.Skipped + want
	case !g.Met:
		return "**missed** " + g.show(g.Got) + want
	}
	return g.show(g.Got) + want
}
