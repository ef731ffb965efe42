package suite_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/suite"
)

// Each round begins with the next contender, ratios are taken within a round, and a failed
// verification fails the run.
func TestRun(t *testing.T) {
	t.Parallel()
	order := ""
	round := func(_ context.Context, _ suite.Workload, contender string) (load.Sample, error) {
		order += contender
		return load.Sample{PerSecond: float64(len(order))}, nil
	}
	got, err := suite.Suite{
		Workloads: []suite.Workload{{Contenders: []string{"a", "b"}}},
		Start: func(context.Context, string, suite.Config) (suite.Session, error) {
			return suite.Session{Round: round, Close: func() error { return io.EOF }}, nil
		},
	}.Run(t.Context(), io.Discard, t.TempDir(), suite.Config{Rounds: 3})
	if ratio := got[0].Ratio("b").WithRange(); order != "abbaab" || ratio != "1.20 (0.75 to 2.00)" || !errors.Is(err, io.EOF) {
		t.Errorf("got the order %s, the ratio %s and %v", order, ratio, err)
	}
}

func TestFilter(t *testing.T) {
	t.Parallel()
	type names = []string
	workloads := []suite.Workload{{Name: "v", Contenders: names{"a"}}, {Name: "w", Contenders: names{"a", "b"}}}
	suites := []suite.Suite{{Name: "db", Title: "DB", Workloads: workloads}, {Name: "rare", Optional: true, Workloads: workloads[:1]}}
	sections := []suite.Section{{Name: "s", Suites: suites}, {Name: "extra", Suites: suites, Unpublished: true}}
	for want, f := range map[string]suite.Filter{
		"s db [{v [a]} {w [a b]}] <nil>":      {},
		"s db [{w [b]}] <nil>":                {Databases: names{"DB"}, Contenders: names{"b"}},
		"extra rare [{v [a]}] <nil>":          {Sections: names{"extra"}, Databases: names{"rare"}},
		`nothing is selected by ["x"]`:        {Sections: names{"s", "x"}},
		`nothing is selected by ["rare" "w"]`: {Databases: names{"rare"}, Workloads: names{"w"}},
	} {
		kept, err := f.Apply(sections)
		got := ""
		for _, section := range kept {
			for _, s := range section.Suites {
				var workloads []string
				for _, w := range s.Workloads {
					workloads = append(workloads, fmt.Sprintf("{%s %v}", w.Name, w.Contenders))
				}
				got += fmt.Sprintf("%s %s %v ", section.Name, s.Name, workloads)
			}
		}
		if got += fmt.Sprint(err); got != want {
			t.Errorf("%+v: got %s, want %s", f, got, want)
		}
	}
}
