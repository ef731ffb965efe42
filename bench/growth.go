package main

import (
	"context"
	"fmt"
	"iter"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

const (
	orderedIDs, randomIDs = "ordered IDs", "random IDs"
	shortLog, longLog     = "ten thousand entries", "a million entries"
)

// growth commits and projects one batch of 64 per round, on a short log and on a long one. Each
// log has a database of its own.
var growth = suite.Section{Name: "growth", Rounds: 200, Unpublished: true, Suites: []suite.Suite{growthOn(onSQLite), growthOn(onPostgres)},
	Summary: func(t *report.Tables, r suite.Result) {
		for _, c := range r.Contenders {
			t.Row("ms per batch", r.Title()).Set(c, r.P50(c))
		}
	},
}

func growthOn(e engine) suite.Suite {
	logs, lengths := map[[2]string]*growingLog{}, []string{shortLog, longLog}
	workloads := []suite.Workload{{Name: orderedIDs, Contenders: lengths}, {Name: randomIDs, Contenders: lengths}}
	s := e.suite(workloads, func(ctx context.Context, t trial) (s load.Sample, err error) {
		name := [2]string{t.workload, t.contender}
		if logs[name] == nil {
			if logs[name], err = grow(ctx, t); err != nil {
				return s, err
			}
		}
		took, err := logs[name].write(ctx, 64)
		return load.Sample{PerSecond: 64 / took.Seconds(), P50: took, P99: took}, err
	})
	start := s.Start
	s.Start = func(ctx context.Context, dir string, c suite.Config) (suite.Session, error) {
		clear(logs) // Those of an earlier session are closed.
		return start(ctx, dir, c)
	}
	return s
}

// posting is an input, an entry of a log, and a row of its view.
type posting struct{ ID, Text string }

func (p posting) ident() string { return p.ID }

// growingLog is the log of one key, with its rows in the same database.
type growingLog struct {
	backends.LogStore[string, int, string, string]
	rows   backends.RowStore[string, int, string, posting]
	random bool
	length int
}

var appendToLog = projected.OnLogs(posting.ident,
	func(n int, p posting, pos int64) (int, string, int64, bool) { return n + 1, p.Text, pos, true },
	func(at backends.At[string, string]) int64 { return at.Pos },
	schedule.Recurs(3), projected.Tail("rows", (*growingLog).put))

func (l *growingLog) put(ctx context.Context, key string, entries []backends.At[string, string]) []error {
	rows := make([]posting, len(entries))
	for i, at := range entries {
		rows[i] = posting{at.ID, at.Entry}
	}
	return l.rows.Put(ctx, key, rows)
}

// grow returns a log with the length and the IDs that t names.
func grow(ctx context.Context, t trial) (*growingLog, error) {
	db, err := t.open(0)
	if err != nil {
		return nil, err
	}
	kind, none := db.Kind("growth"), func(int) iter.Seq2[string, posting] { return func(func(string, posting) bool) {} }
	l := &growingLog{LogStore: durable.NewLog[string, int, string, string](kind), rows: durable.NewRows[string](kind, none, posting.ident), random: t.workload == randomIDs}
	length := map[string]int{shortLog: 10_000, longLog: 1_000_000}[t.contender]
	if t.Quick {
		length /= 1000
	}
	for l.length < length && err == nil {
		_, err = l.write(ctx, min(10_000, length-l.length))
	}
	return l, err
}

// write commits and projects n more entries, and returns how long that took.
func (l *growingLog) write(ctx context.Context, n int) (time.Duration, error) {
	batch := make([]posting, n)
	for i := range batch {
		id := uint64(l.length + i)
		if l.random {
			id = rand.Uint64()
		}
		batch[i] = posting{fmt.Sprintf("%016x", id), strings.Repeat("x", entrySize)}
	}
	begun := time.Now()
	outcomes, err := appendToLog.Provide(l).Call(ctx, "key", batch)
	took := time.Since(begun)
	for i, o := range outcomes {
		if err == nil && (o.Status != projected.Projected || o.Result != int64(l.length+i)) {
			err = fmt.Errorf("entry %d: %v at %d: %w", l.length+i, o.Status, o.Result, o.Err)
		}
	}
	l.length += n
	return took, err
}
