package main

import (
	"fmt"
	"math"

	"github.com/goferry/goferry/bench/internal/report"
)

// goal is a bound for a figure.
type goal struct {
	section string
	figure  string // What is compared.
	is      relation
	bound   float64
}

type relation string

const (
	atLeast relation = ">="
	atMost  relation = "<="
)

// The peers that batch are a batcher, a bundler and a goroutine per key. "First come, first served"
// is the last of them, which serves hot keys as a queue without priorities does.
var goals = []goal{
	{"throughput", "no cost, even keys: entries/s to the best batching peer", atLeast, 0.75},
	{"throughput", "no cost, two callers: entries/s to the best batching peer", atLeast, 0.6},
	{"throughput", "no cost, two callers: allocations per entry", atMost, 2.1},
	{"throughput", "100µs, even keys: entries/s to the best batching peer", atLeast, 0.95},
	{"throughput", "100µs, even keys: p50 to the best batching peer", atMost, 0.75},
	{"throughput", "100µs, hot keys: entries/s to the best batching peer", atLeast, 1.3},
	{"throughput", "1ms, even keys: entries/s to the best batching peer", atLeast, 0.97},
	{"throughput", "1ms, hot keys: entries/s to the best batching peer", atLeast, 0.97},
	{"throughput", "5ms, even keys: entries/s to the best batching peer", atLeast, 0.97},
	{"throughput", "5ms, hot keys: entries/s to the best batching peer", atLeast, 0.97},

	{"fairness", "16 hot keys: cold p99 to the best batching peer", atMost, 1.1},
	{"fairness", "16 hot keys: share of the cold load that is served", atLeast, 0.95},
	{"fairness", "16 hot keys: hot entries/s to first come, first served", atLeast, 0.85},
	{"fairness", "16 hot keys: hot entries/s to bundler", atLeast, 1.8},
	{"fairness", "40 hot keys: cold p99 to the best batching peer", atMost, 1.1},
	{"fairness", "40 hot keys: share of the cold load that is served", atLeast, 0.95},
	{"fairness", "40 hot keys: hot entries/s to first come, first served", atLeast, 0.85},
}

// judge prints the goals of a section and returns how many were missed. They are not part of the page.
func (r *results) judge(section string, all []goal) (missed int) {
	var rows [][]string
	for _, g := range all {
		if g.section != section {
			continue
		}
		got, measured := r.figures[g.figure]
		if !measured {
			got = math.NaN()
		}
		verdict := "met"
		if g.is == atLeast && !(got >= g.bound) || g.is == atMost && !(got <= g.bound) { // Also if it is not a number.
			verdict = "**missed**"
			missed++
		}
		rows = append(rows, []string{g.figure, string(g.is) + " " + report.Number(g.bound), report.Number(got), verdict})
	}
	if len(rows) > 0 {
		fmt.Fprintln(r.show, report.Table([]string{"Goal", "", "measured", ""}, rows))
	}
	return missed
}
