// Package chart draws the throughput of contenders as an SVG.
package chart

import (
	"bytes"
	"cmp"
	"fmt"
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

	legend = `<tspan fill="` + ourColour + `" font-weight="bold">Blue bars are goferry.</tspan> `
)

// panelsPerRow is the number of workloads on each network.
const panelsPerRow = 3

// Chart is a grid with a panel of bars for each workload.
type Chart struct {
	Title      string
	Ours       []string                  // the contenders whose bars are coloured
	Labels     map[string]string         // of the contenders that do not go by their names
	LabelWidth int                       // the room for the name of a contender, in pixels
	Heading    func(suite.Result) string // of a panel
	OneScale   bool                      // whether all panels have the same scale
}

// drawing is the SVG of a chart, as far as it has been written.
type drawing struct {
	Chart
	bytes.Buffer
	highestRate float64 // of all panels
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

	d := drawing{Chart: c}
	for _, r := range results {
		d.highestRate = max(d.highestRate, r.HighestRate())
	}

	d.frame(2*margin+panelsPerRow*panelWidth, plotTop+rows*panelHeight-margin)
	for i, r := range results {
		d.panel(r, margin+i%panelsPerRow*panelWidth, plotTop+i/panelsPerRow*panelHeight)
	}
	return append(d.Bytes(), "</svg>\n"...)
}

func (d *drawing) add(format string, args ...any) { fmt.Fprintf(d, format+"\n", args...) }

func (d *drawing) text(x, y int, attributes, text string) {
	d.add(`<text x="%d" y="%d" %s>%s</text>`, x, y+4, attributes, text)
}

func (d *drawing) frame(width, height int) {
	d.add(`<svg xmlns="http://www.w3.org/2000/svg" width="%[1]d" height="%[2]d" viewBox="0 0 %[1]d %[2]d" font-family="Helvetica, Arial, sans-serif" font-size="13" fill="#1f2328">`, width, height)
	d.add(`<rect width="%d" height="%d" rx="6" fill="#fff"/>`, width, height)
	d.text(margin, 22, `font-size="16" font-weight="bold"`, d.Title)
	d.text(margin, 44, `fill="#59636e"`, legend+d.scaleNote())
}

func (c Chart) scaleNote() string {
	if c.OneScale {
		return "All panels have the same scale."
	}
	return "Each panel has its own scale."
}

func (d *drawing) panel(r suite.Result, x, y int) {
	d.text(x, y, `font-weight="bold"`, d.Heading(r))

	highest := r.HighestRate()
	if d.OneScale {
		highest = d.highestRate
	}

	for _, name := range r.Contenders {
		y += rowHeight
		length := int(longestBar * r.Rate(name).Median() / highest)
		colour := otherColour
		if slices.Contains(d.Ours, name) {
			colour = ourColour
		}

		d.text(x, y, "", cmp.Or(d.Labels[name], name))
		d.add(`<rect x="%d" y="%d" width="%d" height="14" fill="%s"/>`, x+d.LabelWidth, y-7, max(length, 1), colour)
		d.text(x+d.LabelWidth+length+6, y, "", r.Rate(name).String())
	}
}
