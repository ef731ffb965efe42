package postings

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
)

// A run fails if any contender gives a wrong answer or stores a wrong statement.
func TestContendersDoTheJob(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a server")
	}
	config := suite.Config{Accounts: 50, Rounds: 1, Window: load.Window{Measure: 50 * time.Millisecond}}
	if _, err := onPostgres.suite(0, zipf, transfers).Run(t.Context(), io.Discard, "", config); err != nil {
		t.Error(err)
	}
}

func TestVerify(t *testing.T) {
	t.Parallel()
	a, b, stale := row{posting{"a", "k", 5, ""}, result{0, 5}}, row{posting{"b", "k", 0, ""}, result{1, 5}}, row{posting{"b", "k", 2, ""}, result{1, 2}}
	sent, debit, credit := row{posting{"b", "k", -5, "l"}, result{1, 0}}, row{posting{"b", "k", -5, ""}, result{1, 0}}, row{posting{creditPrefix, "l", 5, ""}, result{0, 5}}
	tests := map[string]struct {
		acked, stored []row
		want          error
	}{
		"complete":    {[]row{b, a}, []row{a, b}, nil},
		"transfer":    {[]row{a, sent}, []row{a, debit, credit}, nil},
		"lost credit": {[]row{a, sent}, []row{a, debit}, errStatement},
		"lost":        {[]row{a, b}, []row{a}, errStatement},
		"duplicated":  {[]row{a, b}, []row{a, b, b}, errStatement},
		"lost update": {[]row{a, stale}, []row{a, stale}, errStatement},
	}
	for name, tt := range tests {
		r := run{acked: map[string]*checksum{name: {}}, server: &server{statement: func(_ context.Context, _ string, each func(row)) error {
			for _, stored := range tt.stored {
				each(stored)
			}
			return nil
		}}}
		for _, acked := range tt.acked {
			r.acked[name].add(acked)
		}
		if err := r.verify(t.Context()); !errors.Is(err, tt.want) {
			t.Errorf("%s: got %v, want %v", name, err, tt.want)
		}
	}
}

func TestSummary(t *testing.T) {
	t.Parallel()
	r := suite.Result{Database: "DB", Workload: "load", Contenders: []string{transaction, pipeline, service}, Samples: map[string][]load.Sample{
		transaction: {{PerSecond: 400, P99: time.Second}},
		pipeline:    {{PerSecond: 1200, P99: time.Millisecond}},
		service:     {{PerSecond: 100, P99: 2 * time.Millisecond, Errors: 7}},
	}}
	var summary report.Tables
	summarizePostgres(&summary, r)
	const want = "| load | 400 (1000) | 3.00x (1.00) | 0.25x (2.00), 7 errors |"
	if got := strings.Join(strings.Fields(summary.String()), " "); !strings.HasSuffix(got, want) {
		t.Errorf("got %s, want the row %s", got, want)
	}
}

func TestTheSummarySeparatesTheNetworks(t *testing.T) {
	t.Parallel()
	var throughput report.Tables
	for i, w := range remoteThenLocal(workload{name: "load"}) {
		ms := time.Duration(2-i) * time.Millisecond
		r := suite.Result{Database: "DB", Workload: w.name, Contenders: []string{service}, Samples: map[string][]load.Sample{
			service: {{PerSecond: 100, P99: 3 * ms, Errors: i}},
		}}
		summarizePostgres(&throughput, r)
	}

	words := strings.FieldsFunc(throughput.String(), func(r rune) bool { return strings.ContainsRune("|-: \n", r) })
	const want = "DB at 1 ms service load 100 (6.00) DB on loopback service load 100 (3.00), 1 errors"
	if got := strings.Join(words, " "); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
