package main

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
)

// measured is what was measured for an engine.
type measured struct {
	Engine string
	title  string
	Cells  map[string][]figures // By name, with an element for each round. An engine may lack some cells.
	Others map[string]other     // Figures that do not belong to a cell, by their names.
	Goals  []goal
}

// other is a figure that does not belong to a cell, or the reason why it was not measured.
type other struct {
	Got     float64
	Skipped string
}

const (
	slowRatio    = "64 keys to seq1, a sync takes 5 ms more"
	syncsAlone   = "syncs per commit, seq1"
	syncsShared  = "syncs per commit, 64 keys"
	slowestInput = "slowest input while connections are cut"
)

// goal is a figure, and what it should be. Times are in seconds.
type goal struct {
	What    string
	Least   bool // Got should be at least Want. Otherwise at most.
	Want    float64
	Got     float64
	Skipped string // Why there is no figure.
	Met     bool
	Count   bool // The goal holds on any machine, so the program fails if it is missed.
	show    func(float64) string
}

// aims has the goals of an engine. Rates and p50 are for two cores and a disk that syncs in 0.13
// ms. 0 means no goal.
type aims struct {
	batch   float64 // The ratio of writes with 64 entries to writes with one.
	grouped float64 // The ratio of grouped to ungrouped writes to 64 keys.
	shared  float64 // Transactions per commit with 64 keys, at most.

	seq1, seq64, keys, proj64 float64       // Entries per second.
	p50                       time.Duration // Of a commit, at most.

	slow               float64       // The ratio of 64 writers to one on a slow disk.
	syncs, sharedSyncs float64       // Per commit of one writer and of 64, at most.
	slowest            time.Duration // The slowest entry while connections are cut, at most.
}

func (a aims) judge(m measured) []goal {
	goals := m.counts(a.shared)
	add := func(g goal) {
		if _, tried := m.Others[g.What]; g.Want > 0 && (g.Got > 0 || tried) {
			g.Met = g.Skipped == "" && (g.Got == g.Want || g.Got > g.Want == g.Least)
			goals = append(goals, g)
		}
	}
	least := func(what string, got, want float64, show func(float64) string) {
		add(goal{What: what, Least: true, Want: want, Got: got, show: show})
	}
	other := func(what string, want float64, least bool, show func(float64) string) {
		add(goal{What: what, Least: least, Want: want, Got: m.Others[what].Got, Skipped: m.Others[what].Skipped, show: show})
	}
	least("entries/s, seq1", m.rate("seq1"), a.seq1, report.Number)
	add(goal{What: "commit p50, seq1", Want: a.p50.Seconds(), Got: m.middle("seq1", p50), show: seconds})
	least("entries/s, seq64", m.rate("seq64"), a.seq64, report.Number)
	least("seq64 to seq1", m.ratio("seq64", "seq1"), a.batch, report.Times)
	least("entries/s, 64 keys", m.rate("64 keys"), a.keys, report.Number)
	least("64 keys to 64 keys ungrouped", m.ratio("64 keys", "64 keys ungrouped"), a.grouped, report.Times)
	least("entries/s, proj64", m.rate("proj64"), a.proj64, report.Number)
	other(slowRatio, a.slow, true, report.Times)
	other(syncsAlone, a.syncs, false, report.Number)
	other(syncsShared, a.sharedSyncs, false, report.Number)
	other(slowestInput, a.slowest.Seconds(), false, seconds)
	return goals
}

func seconds(f float64) string { return report.Duration(time.Duration(f * float64(time.Second))) }

// counts returns the goals that hold on any machine.
func (m measured) counts(shared float64) (goals []goal) {
	most := func(what string, got, want float64) {
		if math.IsNaN(got) { // The cell did not run.
			return
		}
		goals = append(goals, goal{What: what, Want: want, Got: got, Met: got <= want, Count: true, show: report.Number})
	}
	var absent, extra float64
	for name := range m.Cells {
		absent, extra = absent+m.total(name, lost), extra+m.total(name, doubled)
	}
	most("lost", absent, 0)
	most("doubled", extra, 0)
	if m.total("seq1", operations) == 0 { // Memory counts nothing.
		return goals
	}
	most("writes done per write asked for, worst cell", m.worst(operations, writes), 1)
	most("transactions per commit, seq1", m.per("seq1", transactions, commits), 1)
	most("transactions per commit, 64 keys", m.per("64 keys", transactions, commits), shared)
	most("transactions per commit and projection, proj64", m.per("proj64", transactions, commits), 2)
	if m.total("seq1", statements) > 0 {
		most("statements per commit, seq1", m.per("seq1", statements, commits), 1)
		most("statements per commit, 64 keys", m.per("64 keys", statements, commits), 1)
		most("statements per commit and projection, proj64", m.per("proj64", statements, commits), 3)
	}
	return goals
}

// The values that the tables and goals take from figures.
func speed(f figures) float64        { return f.PerSecond }
func p50(f figures) float64          { return f.P50.Seconds() }
func p99(f figures) float64          { return f.P99.Seconds() }
func lost(f figures) float64         { return float64(f.Lost) }
func doubled(f figures) float64      { return float64(f.Doubled) }
func commits(f figures) float64      { return float64(f.Commits) }
func writes(f figures) float64       { return float64(f.Commits + f.Projections) }
func refused(f figures) float64      { return float64(f.Refused) }
func operations(f figures) float64   { return float64(f.Work.Operations) }
func transactions(f figures) float64 { return float64(f.Work.Transactions) }
func statements(f figures) float64   { return float64(f.Work.Statements) }

func (m measured) total(cell string, of func(figures) float64) (sum float64) {
	for _, f := range m.Cells[cell] {
		sum += of(f)
	}
	return sum
}

func (m measured) per(cell string, of, per func(figures) float64) float64 {
	return m.total(cell, of) / m.total(cell, per)
}

// worst returns the highest ratio of all cells.
func (m measured) worst(of, per func(figures) float64) (highest float64) {
	for name := range m.Cells {
		if m.total(name, per) > 0 {
			highest = max(highest, m.per(name, of, per))
		}
	}
	return highest
}

func (m measured) rate(cell string) float64 { return m.middle(cell, speed) }

func (m measured) middle(cell string, of func(figures) float64) float64 {
	return load.Median(m.Cells[cell], of)
}

// ratio returns the median of the ratios within a round, or 0 if a cell was not measured.
func (m measured) ratio(a, b string) float64 {
	if len(m.Cells[a]) == 0 || m.total(b, speed) == 0 {
		return 0
	}
	return load.Ratio(m.Cells[a], m.Cells[b], speed)
}

// wrong returns an error for each count that misses its goal.
func (m measured) wrong() (err error) {
	for _, g := range m.Goals {
		if g.Count && !g.Met {
			err = errors.Join(err, fmt.Errorf("%s: %s: got %v, want at most %v", m.Engine, g.What, g.Got, g.Want))
		}
	}
	return err
}

// tell adds the table of an engine to the report.
func (m measured) tell(r *report.Report) {
	var table [][]string
	for _, c := range cells {
		if len(m.Cells[c.name]) > 0 {
			table = append(table, m.row(c.name))
		}
	}
	r.Table("**"+m.title+"**", []string{"", "entries/s", "to seq1", "commit p50", "p99", "refused", "transactions", "statements", "lost", "doubled"}, table)
}

func (m measured) row(cell string) []string {
	return []string{
		cell, report.Number(m.rate(cell)), orNone(m.ratio(cell, "seq1"), report.Times),
		seconds(m.middle(cell, p50)), seconds(m.middle(cell, p99)),
		fmt.Sprintf("%.0f %%", 100*m.per(cell, refused, commits)),
		orNone(m.per(cell, transactions, commits), report.Number),
		orNone(m.per(cell, statements, commits), report.Number),
		fmt.Sprint(m.total(cell, lost)), fmt.Sprint(m.total(cell, doubled)),
	}
}

// orNone returns a blank for 0, which means that the engine does not have or count this.
func orNone(f float64, show func(float64) string) string {
	if f == 0 {
		return ""
	}
	return show(f)
}

// compare adds a table that compares the engines.
func compare(r *report.Report, all []measured) {
	header := []string{""}
	for _, m := range all {
		header = append(header, m.title)
	}
	ratios := []struct{ what, a, b string }{
		{"seq64 to seq1: 64 entries a write", "seq64", "seq1"},
		{"64x64 to 64 keys: the same, with 64 writers", "64x64", "64 keys"},
		{"64 keys to seq1: 64 writers", "64 keys", "seq1"},
		{"64 keys to ungrouped: writes that share a transaction", "64 keys", "64 keys ungrouped"},
		{"many64 to seq1: one write to each of 64 keys at once", "many64", "seq1"},
		{"proj64 to proj1: 64 rows a projection", "proj64", "proj1"},
		{"seq1 to proj1: what a view costs", "seq1", "proj1"},
		{"hot8 with lanes to without: 8 writers on one key", "hot8 lanes", "hot8"},
	}
	var table [][]string
	for _, ratio := range ratios {
		row := []string{ratio.what}
		for _, m := range all {
			row = append(row, orNone(m.ratio(ratio.a, ratio.b), report.Times))
		}
		table = append(table, row)
	}
	r.Table("**Side by side**", header, table)
}
