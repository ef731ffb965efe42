package perrow

import (
	"encoding/xml"
	"testing"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/suite"
	"github.com/goferry/goferry/internal/assert"
)

func TestTheChartHasTheRatiosOfTheTable(t *testing.T) {
	t.Parallel()

	// The median of the ratios is 4, and the ratio of the medians is 3.
	r := suite.Result{
		Database:   "PostgreSQL",
		Workload:   "64 callers on one key",
		Contenders: []string{transaction, viaOutbox, groupCommit},
		Samples: map[string][]load.Sample{
			transaction: {{PerSecond: 100}, {PerSecond: 200}, {PerSecond: 300}},
			viaOutbox:   {{PerSecond: 400}, {PerSecond: 800}, {PerSecond: 600}},
			groupCommit: {{PerSecond: 900}, {PerSecond: 900}, {PerSecond: 900}},
		},
	}

	var svg struct {
		Texts []string `xml:"text"`
	}
	assert.Must(t, xml.Unmarshal(Loads.Chart([]suite.Result{r}), &svg))
	assert.EqualSlices(t, svg.Texts[2:], []string{r.Title(), transaction, "1.00x", viaOutbox, "4.00x"})
}
