package perrow

import (
	"encoding/xml"
	"testing"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
	"github.com/goferry/goferry/internal/assert"
)

func resultWithRates(database string, rates map[string]float64) suite.Result {
	r := suite.Result{Database: database, Workload: "2 processes: 64 callers on 20 keys", Samples: map[string][]load.Sample{}}
	for contender, rate := range rates {
		r.Contenders = append(r.Contenders, contender)
		r.Samples[contender] = []load.Sample{{PerSecond: rate, Counts: map[string]float64{suite.PoolSize: 4, serverTime: rate / 10}}}
	}
	return r
}

func TestTheTableHasTheFastestGroupCommit(t *testing.T) {
	t.Parallel()
	for _, rates := range []map[string]float64{
		{oneStatement: 310, opened: 900, waiting: 1000, skipping: 500},
		{oneStatement: 310, opened: 900, waiting: 500, skipping: 1000},
	} {
		var tables report.Tables
		Postgres.Summary(&tables, resultWithRates(onLoopback, rates))
		assert.Contains(t, tables.String(), "310 [4] |", "1000 |", "900 |", "31 / 100 / 90 |")
	}
}

func TestTheChartHasGainsAndLossesOnOneAxis(t *testing.T) {
	t.Parallel()
	rates := map[string]float64{oneStatement: 800, transaction: 100, opened: 400}
	results := []suite.Result{resultWithRates(onLoopback, rates), resultWithRates("PostgreSQL at 1 ms", rates)}

	type rectangle struct {
		X     int `xml:"x,attr"`
		Width int `xml:"width,attr"`
	}
	var svg struct {
		Texts      []string    `xml:"text"`
		Rectangles []rectangle `xml:"rect"`
	}
	assert.Must(t, xml.Unmarshal(Postgres.Chart(results), &svg))

	assert.EqualSlices(t, svg.Texts[2:], []string{
		"0.5x", "1x", "2x", "4x",
		"64 callers on 20 keys", "in 2 processes", "goferry vs. a transaction", "4.0x", "goferry vs. one statement", "0.50x",
	})

	gain, loss := svg.Rectangles[1], svg.Rectangles[2]
	assert.Equal(t, loss.X+loss.Width, gain.X)
	assert.Equal(t, gain.Width, 2*loss.Width)
}
