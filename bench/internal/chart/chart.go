// Package chart draws the throughput of contenders as an SVG.
package chart

import (
	"slices"

	"github.com/goferry/goferry/bench/internal/suite"
)

// The layout of the chart, in pixels.
const (
	margin     = 16
	plotTop    = 76
	longestBar = 155
	valueWidth = 67
	rowHeight  = 21
)

const (
	ourColour   = "#0969da"
	otherColour = "#8c959f"

	legend = `<tspan fill="` + ourColour + `" font-weight="bold">Blue bars are goferry.</tspan> Each panel has its own scale.`
)

// panelsPerRow is the number of workloads on each network.
const panelsPerRow = 3

// Chart is a grid with a panel of bars for each workload.
type Chart struct {
	Title      string
	Ours       []string                  // the contenders whose bars are coloured
	LabelWidth int                       // the room for the name of a contender, in pixels
	Heading    func(suite.Result) string // of a panel
}

// Draw returns the SVG for results.
func (c Chart) Draw(results []suite.Result) []byte {
	bars := 0
	for _, r := range results {
		bars = max(bars, len(r.Contenders))
	}

	panelWidth := c.LabelWidth + longestBar + valueWidth
	panelHeight := (bars + 2) * rowHeight
	rows := (len(results) + panelsPerRow - 1) / panelsPerRow

	var s svg
	s.begin(2*margin+panelsPerRow*panelWidth, plotTop+rows*panelHeight-margin, c.Title, legend)
	for i, r := range results {
		c.panel(&s, r, margin+i%panelsPerRow*panelWidth, plotTop+i/panelsPerRow*panelHeight)
	}
	return s.end()
}

func (c Chart) panel(s *svg, r suite.Result, x, y int) {
	s.text(x, y, `font-weight="bold"`, c.Heading(r))

	for _, name := range r.Contenders {
		y += rowHeight
		length := int(longestBar * r.Rate(name).Median() / r.HighestRate())
		colour := otherColour
		if slices.Contains(c.Ours, name) {
			colour = ourColour
		}

		s.text(x, y, "", name)
		s.bar(x+c.LabelWidth, y, length, colour)
		s.text(x+c.LabelWidth+length+6, y, "", r.Rate(name).String())
	}
}
