// Bench measures goferry beside other ways to do the same. docs/benchmarks.md has the results.
//
//	go run .                           measures everything, in about eight minutes
//	go run . -section goals            measures what has goals, in about four minutes
//	go run . -section outage,writes    measures these sections
//	go run . -write                    also puts the results into the document: other sections stay as they are
//	go run . -quick                    measures everything for too short a time, to see that it runs
//
// It exits with 1 if a goal is missed. The contenders take turns within seconds, in several rounds,
// and the goals are for ratios within a round, because absolute figures depend on the machine.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"log"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/program"
	"github.com/goferry/goferry/bench/internal/report"
)

// docs is relative to the folder of the module, in which `go run .` runs.
const docs = "../docs"

// section is one part of the document.
type section struct {
	name  string // Selects the section.
	title string
	run   func(*results, scale) error
}

var sections = []section{
	{"throughput", "Throughput and latency", throughput},
	{"fairness", "Fairness", fairness},
	{"outage", "Outages", outage},
	{"writes", "Projected writes", writes},
	{"pipelines", "Pipelines", pipelines},
	{"operations", "Single operations", operations},
	{"memory", "Memory", footprint},
}

// judged are the sections that -section goals runs. They take less than five minutes.
const judged = "throughput,fairness,pipelines"

// results are what a section found.
type results struct {
	report.Report
	figures map[string]float64 // By what they compare. Some have a goal.
	files   map[string][]byte  // Charts, by their names.
}

// scale says how much is run.
type scale struct {
	rounds int
	window load.Window
	fewer  int  // The numbers of callers and keys are divided by this.
	short  bool // The figures mean little.
}

var (
	// The queue of a hot key takes about a second to reach its length.
	full  = scale{rounds: 5, window: load.Window{Warm: time.Second, Measure: 400 * time.Millisecond}, fewer: 1}
	quick = scale{rounds: 1, window: load.Window{Warm: 300 * time.Millisecond, Measure: 150 * time.Millisecond}, fewer: 1, short: true}
)

func (s scale) some(n int) int { return max(n/s.fewer, 1) }

func main() {
	log.SetFlags(0)
	only := flag.String("section", "", "names of the sections to run, such as fairness,outage; goals is "+judged+"; empty is all of them")
	isQuick := flag.Bool("quick", false, "one short round, to see that everything runs; the figures mean little")
	write := flag.Bool("write", false, "put the results into "+docs)
	flag.Parse()
	s := full
	if *isQuick {
		s = quick
	}
	chosen, err := selected(*only)
	if err != nil {
		log.Fatal(err)
	}
	missed := 0
	for _, section := range chosen {
		r, n, err := section.measure(os.Stdout, s)
		if err == nil && *write {
			err = r.keep(docs)
		}
		if err != nil {
			log.Fatalf("section %s: %v", section.name, err)
		}
		missed += n
	}
	if missed > 0 {
		log.Fatalf("%d goals were missed.", missed)
	}
}

// selected returns the sections with these names.
func selected(only string) ([]section, error) {
	if only == "" {
		return sections, nil
	}
	only = strings.ReplaceAll(only, "goals", judged)
	return program.Chosen("-section", only, sections, func(s section) string { return s.name })
}

// measure runs a section, and returns what it found and the number of goals that it missed.
func (sec section) measure(show io.Writer, s scale) (r *results, missed int, err error) {
	r = &results{figures: map[string]float64{}, files: map[string][]byte{}}
	r.Show = show
	r.Text("\n## %s\n", sec.title)
	run := program.Begin()
	if err := sec.run(r, s); err != nil {
		return nil, 0, err
	}
	missed = r.judge(sec.name, goals)
	if s.short {
		r.Text("**A short run, whose figures mean little.**")
	}
	r.Text("Measured %s", run.Origin())
	return r, missed, nil
}

// keep puts the results of a section into the document, and its charts beside it.
func (r *results) keep(dir string) error {
	path := filepath.Join(dir, "benchmarks.md")
	old, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	err = os.WriteFile(path, []byte(merged(string(old), r.Body())), 0o644)
	for name, content := range r.files {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), content, 0o644))
	}
	return err
}

// merged returns the document with a new text for a section. It leaves out sections that no longer exist.
func merged(old, text string) string {
	texts := map[string]string{}
	for _, part := range strings.Split(old+text, "\n## ")[1:] {
		its, _, _ := strings.Cut(part, "\n")
		texts[its] = "\n## " + strings.TrimSpace(part) + "\n"
	}
	doc := head()
	for _, s := range sections {
		doc += texts[s.title]
	}
	return doc
}

// head returns the beginning of the document.
func head() string {
	return fmt.Sprintf(`# Benchmarks

goferry and its alternatives, run alternately in one process; figures are medians over rounds. The stores only sleep: see also
[plain SQL](benchmarks-postings.md), [records on real stores](benchmarks-stores.md) and [Sheets](benchmarks-sheets.md).
goferry runs with cancellable contexts, an observer and
queue limits. The peers are in bench/internal/peer, with %s.
%[2]smake bench%[2]s writes this page.
`, program.Versions("google.golang.org/api", "gocloud.dev", "github.com/failsafe-go/failsafe-go"), "`")
}
