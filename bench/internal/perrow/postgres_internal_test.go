package perrow

import (
	"encoding/xml"
	"testing"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
	"github.com/goferry/goferry/internal/assert"
)

func resultWithRates(database string, l replicaLoad, ofStatement, ofSharedKeys float64) suite.Result {
	return suite.Result{
		Database:   database,
		Workload:   l.name,
		Contenders: []string{oneStatement, sharedKeys},
		Samples: map[string][]load.Sample{
			oneStatement: {{PerSecond: ofStatement, Counts: map[string]float64{suite.PoolSize: 4}}},
			sharedKeys:   {{PerSecond: ofSharedKeys}},
		},
	}
}

func TestTheChartHasTheRatesOfTheTableOnOneScale(t *testing.T) {
	t.Parallel()
	fast := resultWithRates(onLoopback, chartedLoads[0], 310, 1550)
	slow := resultWithRates(onLoopback, chartedLoads[1], 310, 100)
	remote := resultWithRates("PostgreSQL at 1 ms", chartedLoads[0], 9000, 9000)

	var tables report.Tables
	Postgres.Summary(&tables, fast)
	assert.Contains(t, tables.String(), "310 [4] |", "1550 |")

	type rectangle struct {
		Width int `xml:"width,attr"`
	}
	var svg struct {
		Texts      []string    `xml:"text"`
		Rectangles []rectangle `xml:"rect"`
	}
	assert.Must(t, xml.Unmarshal(Postgres.Chart([]suite.Result{fast, slow, remote}), &svg))

	assert.EqualSlices(t, svg.Texts[2:], []string{
		fast.Workload, "one statement", "310", sharedKeys, "1550",
		slow.Workload, "one statement", "310", sharedKeys, "100",
	})
	assert.EqualSlices(t, svg.Rectangles[1:], []rectangle{{31}, {155}, {31}, {10}})
}
