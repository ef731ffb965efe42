package postings

import (
	"context"
	"encoding/xml"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
	"github.com/goferry/goferry/internal/assert"
)

func TestSideEffectsMustMatchThePostings(t *testing.T) {
	t.Parallel()
	a, b, overdraft := posting{ID: "a", Amount: 1}, posting{ID: "b", Amount: 2}, posting{ID: "c", Amount: -1}
	tests := map[string]struct {
		delivered []posting
		settles   bool
		repeated  int
	}{
		"complete":     {[]posting{b, a}, true, 0},
		"late":         {[]posting{a, b}, true, 0},
		"repeated":     {[]posting{a, b, a}, true, 1},
		"lost":         {[]posting{a, a}, false, 1},
		"wrong amount": {[]posting{a, {ID: "b"}}, false, 0},
		"overdraft":    {[]posting{a, b, overdraft}, false, 0},
	}
	for name, tt := range tests {
		synctest.Test(t, func(t *testing.T) {
			e := newEffects()
			watched := e.watch(process{post: func(_ context.Context, p posting) (result, error) {
				return result{Balance: max(p.Amount, 0)}, nil
			}})

			e.deliver(tt.delivered[0])
			for _, p := range []posting{a, b, b, overdraft} {
				_, err := watched.post(t.Context(), p)
				assert.Must(t, err)
			}
			for _, p := range tt.delivered[1:] {
				e.deliver(p)
			}

			if err := watched.settle(t.Context()); (err == nil) != tt.settles || e.repeated() != tt.repeated {
				t.Errorf("%s: got %v and %d repeated, want settled: %v and %d", name, err, e.repeated(), tt.settles, tt.repeated)
			}
		})
	}
}

func TestTableAndChartShowAPeerThatWins(t *testing.T) {
	t.Parallel()
	r := suite.Result{Workload: "load", Contenders: []string{ours, "Other"}, Samples: map[string][]load.Sample{
		ours:    {{PerSecond: 100, P99: time.Second}},
		"Other": {{PerSecond: 500, P99: time.Millisecond}},
	}}
	section := Peers(Peer{Name: "Other"})

	var tables report.Tables
	section.Summary(&tables, r)
	if want := "| load on loopback | 100 (1000) | 500 (1.00) |"; !strings.Contains(tables.String(), want) {
		t.Errorf("got %s, want the row %s", &tables, want)
	}

	var svg struct {
		Texts []string `xml:"text"`
		Rects []struct {
			Width int `xml:"width,attr"`
		} `xml:"rect"`
	}
	assert.Must(t, xml.Unmarshal(section.Chart([]suite.Result{r, {Workload: idle}}), &svg))
	assert.Equal(t, strings.Join(svg.Texts[2:], " "), "load on loopback goferry 100 Other 500")

	const longestBar = 155
	assert.Equal(t, svg.Rects[1].Width, longestBar/5)
	assert.Equal(t, svg.Rects[2].Width, longestBar)
}
