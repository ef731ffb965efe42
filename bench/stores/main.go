// Stores measures goferry's stores side by side, and checks every entry that it wrote.
// docs/benchmarks.md has a summary.
//
// The cells of an engine run in turns. The program fails if a count exceeds its limit, if an entry
// was lost or doubled, or if an engine cannot be started. It never fails because of a speed, except
// in the section growth, which fails if a batch costs more on a key with a long history.
//
//	go run ./stores -write               everything, in about three minutes, and updates the page
//	go run ./stores -only sqlite,etcd    some of memory, sqlite, postgres and etcd, or etcd1, which has one node
//	go run ./stores -cells seq1,proj64   some of the cells
//	go run ./stores -section growth      what a batch costs on a key with a million entries, in ten minutes
//	go run ./stores -section postings    goferry against hand-written SQL; -cells selects workloads
//	go run ./stores -section features    what messages, ten TxViews and three Subscriptions cost
//	go run ./stores -section latency     open-loop latency at 100 and 1,000 requests a second
//	go run ./stores -section sustained   the WAL per entry as indexes grow, with PostgreSQL's defaults and tuned
//	go run ./stores -against c609059     the service against a build of an earlier commit
//	go run ./stores -quick               all of it, too short to judge speed by
//	go run ./stores -dir /mnt/disk       on this disk: one in memory syncs for nothing
//	go run ./stores -json                figures on standard output, tables on standard error
//
// PostgreSQL is a private server that uses the programs of the system, and etcd is a cluster in
// this process.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"slices"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/postings"
	"github.com/goferry/goferry/bench/internal/program"
	"github.com/goferry/goferry/bench/internal/report"
)

// scale says what is run, and for how long.
type scale struct {
	rounds int
	window load.Window
	cells  []cell
}

var (
	full  = scale{rounds: 3, window: load.Window{Warm: 150 * time.Millisecond, Measure: 700 * time.Millisecond}, cells: cells}
	quick = scale{rounds: 1, window: load.Window{Warm: 20 * time.Millisecond, Measure: 100 * time.Millisecond}, cells: cells}
)

var errPartial = errors.New("-write needs a run of everything at full length")

func main() {
	log.SetFlags(0)
	only := flag.String("only", "", "engines to measure, such as sqlite,etcd; empty is all of them")
	some := flag.String("cells", "", "cells to run, such as seq1,proj64; empty is all of them")
	section := flag.String("section", "", "run only this: growth (a batch on a long log and on a short one) or one of postings, features, latency and sustained (see "+report.Page+")")
	isQuick := flag.Bool("quick", false, "one short round of the cells, to see that everything runs and counts; the speeds mean little")
	asJSON := flag.Bool("json", false, "write figures to standard output as JSON, and the tables to standard error")
	write := flag.Bool("write", false, "update "+report.Page+", if everything is measured at full length")
	dir := flag.String("dir", os.TempDir(), "where the engines keep their data; its disk is measured with them")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if *against != "" {
		*section = "against"
	}
	if at := slices.IndexFunc(postings.Sections, func(s postings.Section) bool { return s.Name == *section }); at >= 0 {
		if *asJSON {
			log.Fatalf("-section %s has no -json", *section)
		}
		if err := comparePostings(ctx, postings.Sections[at], *dir, *only, *some, *isQuick, *write); err != nil {
			log.Fatal(err)
		}
		return
	}
	chosen, err := selected(*only)
	if err != nil {
		log.Fatal(err)
	}
	s, h := full, years
	if *isQuick {
		s, h = quick, days
	}
	switch *section {
	case "":
	case "growth":
		if err := growth(ctx, os.Stdout, *dir, chosen, h); err != nil {
			log.Fatal(err)
		}
		return
	default:
		log.Fatalf("-section %s: want growth, postings, features, latency or sustained", *section)
	}
	if *some != "" {
		if s.cells, err = cellsOf(*some); err != nil {
			log.Fatal(err)
		}
	}
	if *write && (*only != "" || *some != "" || *isQuick) {
		log.Fatal(errPartial)
	}
	show := os.Stdout
	if *asJSON {
		show = os.Stderr
	}
	doc, all, failed := document(ctx, show, *dir, chosen, s)
	if *asJSON {
		failed = errors.Join(failed, json.NewEncoder(os.Stdout).Encode(all))
	}
	if *write && len(all) == len(chosen) {
		failed = errors.Join(failed, report.Publish(report.Page, "records", doc))
	}
	if failed != nil {
		log.Fatal(failed)
	}
}

// selected returns the engines with these names.
func selected(only string) ([]engine, error) {
	if only == "" {
		return engines, nil
	}
	return program.Chosen("-only", only, append(slices.Clip(engines), oneNode), func(e engine) string { return e.name })
}

func cellsOf(names string) ([]cell, error) {
	return program.Chosen("-cells", names, cells, func(c cell) string { return c.name })
}

// document measures engines, prints the detail, and returns the summary of those that could be
// measured. The error says which could not, and which counts exceed their limits.
func document(ctx context.Context, show io.Writer, dir string, chosen []engine, s scale) (doc string, all []measured, failed error) {
	run := program.Begin()
	sync, err := syncTime(dir)
	if err != nil {
		return "", nil, err
	}
	fmt.Fprintln(show, legend())
	for _, e := range chosen {
		m, err := e.measure(ctx, dir, s)
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", e.name, err))
			continue
		}
		all = append(all, m)
		fmt.Fprintln(show, m.table())
		failed = errors.Join(failed, m.wrong(e.shared))
	}
	doc = summary(all) + "\n" + origin(run, sync)
	fmt.Fprint(show, doc)
	return doc, all, failed
}

// with starts the engine in a new folder, calls f, and stops the engine.
func (e engine) with(ctx context.Context, parent string, f func(*server) error) (err error) {
	dir, remove, err := folder(parent)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()
	running, err := e.start(ctx, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, running.close()) }()
	return f(running)
}

// measure runs the cells that the engine has, in turns.
func (e engine) measure(ctx context.Context, parent string, s scale) (measured, error) {
	m := measured{Engine: e.name, title: e.title, Cells: map[string][]figures{}}
	return m, e.with(ctx, parent, func(running *server) error {
		cells := slices.DeleteFunc(slices.Clone(s.cells), func(c cell) bool { return running.of(c).store == nil })
		turn := 0
		got, err := load.Turns(s.rounds, len(cells), func(i int) (figures, error) {
			c := cells[i]
			turn++
			f, err := c.measure(ctx, fmt.Sprintf("%s/%d", c.name, turn), running.of(c), s.window)
			if err != nil {
				return f, fmt.Errorf("%s: %w", c.name, err)
			}
			return f, nil
		})
		for i, rounds := range got {
			m.Cells[cells[i].name] = rounds
		}
		return err
	})
}

// folder makes a folder for an engine. Its path is short, because that of a socket in it is
// limited. Other users may pass through it, because PostgreSQL does not run as root.
func folder(parent string) (dir string, remove func() error, err error) {
	if dir, err = os.MkdirTemp(parent, "stores"); err != nil {
		return "", nil, err
	}
	return dir, func() error { return os.RemoveAll(dir) }, os.Chmod(dir, 0o711)
}

// of returns the store that a cell writes to.
func (s *server) of(c cell) target {
	if c.ungrouped {
		return s.ungrouped
	}
	return s.grouped
}
