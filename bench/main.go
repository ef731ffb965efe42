// Bench measures goferry's lanes beside other batchers, and under contention, on simulated stores.
// docs/benchmarks.md has the results.
//
//	go run .                             measures everything, in about ten minutes
//	go run . -section fairness,writes    measures these sections
//	go run . -write                      also updates the page
//	go run . -quick                      measures everything for too short a time, to see that it runs
//
// It exits with 1 if a goal is missed. The contenders take turns within seconds, in several rounds,
// and the goals are for ratios within a round, because absolute figures depend on the machine.
package main

import (
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/program"
	"github.com/goferry/goferry/bench/internal/report"
)

// section is one part of the report.
type section struct {
	name  string // Selects the section.
	title string
	run   func(*results, scale) error
}

var sections = []section{
	{"throughput", "Throughput and latency", throughput},
	{"fairness", "Fairness", fairness},
	{"writes", "Contention", writes},
}

// results are what a section found.
type results struct {
	show    io.Writer          // Gets the detail.
	figures map[string]float64 // By what they compare. Some have a goal.
	summary string             // For the published page.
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
	only := flag.String("section", "", "names of the sections to run, such as fairness,writes; empty is all of them")
	isQuick := flag.Bool("quick", false, "one short round, to see that everything runs; the figures mean little")
	write := flag.Bool("write", false, "update "+report.Page)
	flag.Parse()
	s := full
	if *isQuick {
		s = quick
	}
	chosen, err := selected(*only)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("Peers:", program.Versions("google.golang.org/api", "gocloud.dev", "github.com/failsafe-go/failsafe-go"))
	missed := 0
	for _, section := range chosen {
		r, n, err := section.measure(os.Stdout, s)
		if err == nil && *write {
			err = report.Publish(report.Page, section.name, r.summary)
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
	return program.Chosen("-section", only, sections, func(s section) string { return s.name })
}

// measure runs a section, and returns what it found and the number of goals that it missed.
func (sec section) measure(show io.Writer, s scale) (r *results, missed int, err error) {
	r = &results{show: show, figures: map[string]float64{}}
	fmt.Fprintf(show, "\n## %s\n\n", sec.title)
	run := program.Begin()
	if err := sec.run(r, s); err != nil {
		return nil, 0, err
	}
	missed = r.judge(sec.name, goals)
	origin := "Measured " + run.Origin()
	if s.short {
		origin = "**A short run, whose figures mean little.** " + origin
	}
	r.summary += "\n" + origin
	fmt.Fprintln(show, r.summary)
	return r, missed, nil
}
