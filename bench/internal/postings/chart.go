package postings

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/goferry/goferry/bench/internal/suite"
)

// The layout of the chart, in pixels.
const (
	margin     = 16
	plotTop    = 56
	panelWidth = 290
	labelWidth = 68
	longestBar = 155
	rowHeight  = 21
)

// panelsPerRow is the number of workloads on each network.
const panelsPerRow = 3

// chart is a grid with a panel of bars for each workload.
type chart struct{ bytes.Buffer }

// drawChart returns an SVG of the throughput of goferry and its peers.
func drawChart(results []suite.Result) []byte {
	results = slices.DeleteFunc(slices.Clone(results), func(r suite.Result) bool { return r.Workload == idle })
	panelHeight := (len(results[0].Contenders) + 2) * rowHeight
	rows := (len(results) + panelsPerRow - 1) / panelsPerRow

	var c chart
	c.frame(2*margin+panelsPerRow*panelWidth, plotTop+rows*panelHeight-margin)
	for i, r := range results {
		c.panel(r, margin+i%panelsPerRow*panelWidth, plotTop+i/panelsPerRow*panelHeight)
	}
	return append(c.Bytes(), "</svg>\n"...)
}

func (c *chart) add(format string, args ...any) { fmt.Fprintf(c, format+"\n", args...) }

func (c *chart) text(x, y int, attributes, text string) {
	c.add(`<text x="%d" y="%d" %s>%s</text>`, x, y+4, attributes, text)
}

func (c *chart) frame(width, height int) {
	c.add(`<svg xmlns="http://www.w3.org/2000/svg" width="%[1]d" height="%[2]d" viewBox="0 0 %[1]d %[2]d" font-family="Helvetica, Arial, sans-serif" font-size="13" fill="#1f2328">`, width, height)
	c.add(`<rect width="%d" height="%d" rx="6" fill="#fff"/>`, width, height)
	c.text(margin, 22, `font-size="16" font-weight="bold"`, "Postings per second on PostgreSQL, including their side effects")
	c.text(width-margin, 22, `text-anchor="end" fill="#59636e"`, "Each panel has its own scale.")
}

func (c *chart) panel(r suite.Result, x, y int) {
	workload, network := splitNetwork(r.Workload)
	c.text(x, y, `font-weight="bold"`, workload+network)

	for _, name := range r.Contenders {
		y += rowHeight
		length := int(longestBar * r.Rate(name).Median() / highestRate(r))
		colour := "#8c959f"
		if name == ours {
			colour = "#0969da"
		}

		c.text(x, y, "", name)
		c.add(`<rect x="%d" y="%d" width="%d" height="14" fill="%s"/>`, x+labelWidth, y-7, max(length, 1), colour)
		c.text(x+labelWidth+length+6, y, "", r.Rate(name).String())
	}
}
