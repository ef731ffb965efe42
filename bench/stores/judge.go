package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
)

// measured is what was measured for an engine.
type measured struct {
	Engine string
	title  string
	Cells  map[string][]figures // By name, with an element for each round. An engine may lack some cells.
}

// wrong returns an error for each count that exceeds its limit. The limits hold on any machine.
// shared is the limit for transactions per commit when 64 keys are written at once.
func (m measured) wrong(shared float64) (err error) {
	most := func(what string, got, want float64) {
		if got > want { // got is NaN if the cell did not run.
			err = errors.Join(err, fmt.Errorf("%s: %s: got %v, want at most %v", m.Engine, what, got, want))
		}
	}
	var absent, extra float64
	for name := range m.Cells {
		absent, extra = absent+m.total(name, lost), extra+m.total(name, doubled)
		most("writes done per write asked for, "+name, m.per(name, operations, writes), 1)
	}
	most("lost", absent, 0)
	most("doubled", extra, 0)
	most("transactions per commit, seq1", m.per("seq1", transactions, commits), 1)
	most("transactions per commit, 64 keys", m.per("64 keys", transactions, commits), shared)
	most("transactions per commit and projection, proj64", m.per("proj64", transactions, commits), 2)
	most("statements per commit, seq1", m.per("seq1", statements, commits), 1)
	most("statements per commit, 64 keys", m.per("64 keys", statements, commits), 1)
	most("statements per commit and projection, proj64", m.per("proj64", statements, commits), 3)
	return err
}

// The values that the tables and limits take from figures.
func speed(f figures) float64        { return f.PerSecond }
func p50(f figures) time.Duration    { return f.P50 }
func p99(f figures) time.Duration    { return f.P99 }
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

func (m measured) rate(cell string) float64 { return load.Median(m.Cells[cell], speed) }

// ratio returns the median of the ratios within a round, or 0 if a cell was not measured.
func (m measured) ratio(a, b string) float64 {
	if len(m.Cells[a]) == 0 || m.total(b, speed) == 0 {
		return 0
	}
	return load.Ratio(m.Cells[a], m.Cells[b], speed)
}

// table returns the detail of an engine.
func (m measured) table() string {
	var table [][]string
	for _, c := range cells {
		if len(m.Cells[c.name]) > 0 {
			table = append(table, m.row(c.name))
		}
	}
	return report.Table([]string{m.title, "entries/s", "to seq1", "commit p50", "p99", "refused", "transactions", "statements", "lost", "doubled"}, table)
}

func (m measured) row(cell string) []string {
	return []string{
		cell, report.Number(m.rate(cell)), orNone(m.ratio(cell, "seq1"), report.Times),
		report.Duration(load.Median(m.Cells[cell], p50)), report.Duration(load.Median(m.Cells[cell], p99)),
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
