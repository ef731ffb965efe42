package main

import (
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/postings"
	"github.com/goferry/goferry/bench/internal/suite"
	"github.com/goferry/goferry/internal/assert"
)

// A run fails if any contender gives a wrong answer, stores a wrong statement, or delivers other side
// effects than those of its acknowledged postings.
func TestContendersDoTheJob(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a server")
	}
	config := suite.Config{Accounts: 200, Rounds: 1, Window: load.Window{Measure: 200 * time.Millisecond}}

	results, err := section.Suites[0].Run(t.Context(), io.Discard, "", config)
	assert.Must(t, err)

	// Retries and repeated deliveries would be correct, but would mean that a peer is set up to do needless work.
	for _, r := range results {
		for _, peer := range r.Contenders[1:] {
			if repeated := r.Count(peer, postings.RepeatedDeliveries).Median(); r.Errors(peer) > 0 || repeated > 0 {
				t.Errorf("%s, %s: got %d errors and %v repeated deliveries, want none", r.Workload, peer, r.Errors(peer), repeated)
			}
		}
	}
}

func TestTheSectionIsOnThePage(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile(program.Page(section))
	if err != nil || !strings.Contains(string(page), "<!-- /"+section.Name+" -->") {
		t.Errorf("got no markers for %s: %v", section.Name, err)
	}
}
