package postings

import (
	"context"
	"encoding/xml"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
)

// Measure fails if any contender gives a wrong answer or stores a wrong statement.
func TestContendersDoTheJob(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts servers")
	}
	config := Config{Accounts: 50, Callers: 8, Rounds: 1, Window: load.Window{Measure: 50 * time.Millisecond}, Workloads: []string{catchUp.name, zipf.name}}
	features := []workload{transfers, deposits, manyViews, subscriptions, openLoop(1000)}
	for _, w := range features {
		config.Workloads = append(config.Workloads, w.name)
	}
	for _, d := range append(Databases, onPostgres(startPostgres, features[1:]...)...) {
		tables, err := d.Measure(t.Context(), io.Discard, serverDir(t), config)
		if err != nil || slices.ContainsFunc(tables, func(table Table) bool { return len(table.Samples) < 2 }) {
			t.Errorf("%s: got %v, %v, want a comparison in each table", d.Name, tables, err)
		}
	}
}

func serverDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "postings") // A server may run as another user, who cannot enter t.TempDir.
	if err = errors.Join(err, os.Chmod(dir, 0o711)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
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

func TestChartShowsGainsAndLosses(t *testing.T) {
	t.Parallel()
	svg := Chart([]Table{{"DB", "load", map[string][]Sample{transaction: {{PerSecond: 4}}, pipeline: {{PerSecond: 12}}, service: {{PerSecond: 1}}}}})
	var got struct {
		Texts []string `xml:"text"`
	}
	if err := xml.Unmarshal(svg, &got); err != nil || !strings.HasSuffix(strings.Join(got.Texts, " "), "DB load 4 3.0× 0.25×") {
		t.Errorf("got %q, %v, want the baseline and both ratios", got.Texts, err)
	}
}

func TestSummaryShowsRatiosAndErrors(t *testing.T) {
	t.Parallel()
	page := Summary([]Table{{"DB", "load", map[string][]Sample{
		transaction: {{PerSecond: 400, P99: time.Second}},
		pipeline:    {{PerSecond: 1200, P99: time.Millisecond}},
		service:     {{PerSecond: 600, P99: 2 * time.Millisecond, Errors: 7}},
	}}})
	const want = "| DB, load | 400 (1000) | - | - | 3.00x (1.00) | 1.50x (2.00), 7 errors | - | 0.50 |"
	if got := strings.Join(strings.Fields(page), " "); !strings.HasSuffix(got, want) {
		t.Errorf("got %s, want the row %s", got, want)
	}
}

func TestSummaryShowsTheRatioBesideStuckKeys(t *testing.T) {
	t.Parallel()
	page := Summary([]Table{{"DB", besideStuck.name, map[string][]Sample{service: {{PerSecond: 400}}, serviceStuck: {{PerSecond: 300, Errors: 2}}}}})
	if want := "keeps 0.75 of its throughput for the others, with 2 errors"; !strings.Contains(page, want) {
		t.Errorf("got %s, want %q", page, want)
	}
}
