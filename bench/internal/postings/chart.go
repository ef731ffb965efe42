package postings

import (
	"bytes"
	"fmt"
	"math"
	"slices"

	"github.com/goferry/goferry/bench/internal/suite"
)

// The layout of the chart, in pixels.
const chartWidth, plotLeft, plotRight, plotTop, rowHeight = 900, 270, 755, 84, 23

// series are the contenders in the chart. Their shapes differ, so it can be read without colour.
var series = []struct {
	name, marker string
	legendAt     float64
}{
	{groupCommit, `path d="M-5 -5h10v10h-10z" fill="#8c959f"`, 490},
	{oneStatement, `path d="M0 -6l6 11h-12z" fill="#d4760a"`, 340},
	{pipeline, `circle r="6" fill="none" stroke="#0969da" stroke-width="2"`, 180},
	{service, `circle r="4.5" fill="#0969da"`, 24},
}

// chart is a dot plot on a logarithmic axis.
type chart struct {
	bytes.Buffer
	least, most float64
}

// Chart returns an SVG of the throughput relative to one transaction per request.
func Chart(tables []suite.Result) []byte {
	tables = slices.DeleteFunc(slices.Clone(tables), func(t suite.Result) bool { return t.Samples[transaction] == nil })
	for i, t := range tables {
		workload, network := splitNetwork(t.Workload)
		tables[i].Database = t.Database + network
		tables[i].Workload = workload
	}

	c, rows := &chart{least: 0.4, most: 2}, len(tables)
	for i, t := range tables {
		if i == 0 || t.Database != tables[i-1].Database {
			rows++
		}
		for _, s := range series {
			if r := ratioOf(t, s.name); drawable(r) {
				c.least, c.most = min(c.least, r/1.2), max(c.most, r*1.2)
			}
		}
	}
	c.frame(plotTop + rows*rowHeight)
	y := plotTop + rowHeight/2
	for i, t := range tables {
		if i == 0 || t.Database != tables[i-1].Database {
			c.text(16, y, `font-weight="bold"`, t.Database)
			y += rowHeight
		}
		c.row(t, y)
		y += rowHeight
	}
	return append(c.Bytes(), "</svg>\n"...)
}

// ratioOf returns 0 for a contender that did not run.
func ratioOf(t suite.Result, contender string) float64 {
	if t.Samples[contender] == nil {
		return 0
	}
	return t.Ratio(contender).Median()
}

func drawable(ratio float64) bool { return ratio > 0 && !math.IsInf(ratio, 0) }

func (c *chart) x(ratio float64) float64 {
	return plotLeft + (plotRight-plotLeft)*math.Log(ratio/c.least)/math.Log(c.most/c.least)
}

func (c *chart) add(format string, args ...any) { fmt.Fprintf(c, format+"\n", args...) }

func (c *chart) text(x float64, y int, attributes, text string) {
	c.add(`<text x="%.0f" y="%d" %s>%s</text>`, x, y+4, attributes, text)
}

func (c *chart) mark(marker string, x float64, y int) {
	c.add(`<%s transform="translate(%.1f,%d)"/>`, marker, x, y)
}

func (c *chart) frame(bottom int) {
	c.add(`<svg xmlns="http://www.w3.org/2000/svg" width="%[1]d" height="%[2]d" viewBox="0 0 %[1]d %[2]d" font-family="Helvetica, Arial, sans-serif" font-size="13" fill="#1f2328">`, chartWidth, bottom+32)
	c.add(`<rect width="%d" height="%d" rx="6" fill="#fff"/>`, chartWidth, bottom+32)
	c.text(16, 20, `font-size="16" font-weight="bold"`, "Throughput relative to one transaction per request (log scale)")
	for _, s := range series {
		c.mark(s.marker, s.legendAt, 47)
		c.text(s.legendAt+12, 47, "", s.name)
	}
	c.add(`<path d="M%d %dH%.1fV%dH%[1]dz" fill="#ffebe9"/>`, plotLeft, plotTop, c.x(1), bottom)
	for _, tick := range []float64{0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 50, 100, 200, 500} {
		if tick >= c.least && tick <= c.most {
			c.add(`<path d="M%.1f %dV%d" stroke="#d0d7de"/>`, c.x(tick), plotTop, bottom)
			c.text(c.x(tick), bottom+14, `text-anchor="middle"`, fmt.Sprint(tick, "×"))
		}
	}
	c.add(`<path d="M%.1f %dV%d" stroke="#1f2328"/>`, c.x(1), plotTop, bottom)
	c.text(c.x(1)-8, plotTop-10, `text-anchor="end" fill="#cf222e"`, "slower")
	c.text(c.x(1)+8, plotTop-10, "", "faster")
	c.text(plotLeft-12, plotTop-10, `text-anchor="end"`, "1× in requests/s")
	c.text(chartWidth-84, plotTop-10, `text-anchor="end"`, "service")
	c.text(chartWidth-16, plotTop-10, `text-anchor="end"`, "pipeline")
}

func (c *chart) row(t suite.Result, y int) {
	c.text(26, y, "", t.Workload)
	c.text(plotLeft-12, y, `text-anchor="end" fill="#59636e"`, fmt.Sprintf("%.0f", t.Rate(transaction).Median()))
	c.add(`<path d="M%d %dH%d" stroke="#eaeef2"/>`, plotLeft, y, plotRight)
	for _, s := range series {
		r := ratioOf(t, s.name)
		if !drawable(r) {
			continue
		}
		c.mark(s.marker, c.x(r), y)
		if x, ok := map[string]float64{service: chartWidth - 84, pipeline: chartWidth - 16}[s.name]; ok && r < 1 {
			c.text(x, y, `text-anchor="end" fill="#cf222e"`, fmt.Sprintf("%.2f×", r))
		} else if ok {
			c.text(x, y, `text-anchor="end"`, fmt.Sprintf("%.1f×", r))
		}
	}
}
