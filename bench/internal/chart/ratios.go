package chart

import (
	"fmt"
	"math"
)

// The layout of [Ratios], in pixels.
const (
	labelsLeft  = 210
	axisLeft    = 430
	perDoubling = 72
	groupGap    = 12
)

const (
	lossColour = "#bc4c00"
	gridColour = "#e6eaef"
)

// Group is the bars of one workload.
type Group struct {
	Heading, Detail string
	Bars            [2]Bar
}

// Bar is goferry's throughput, relative to that of a baseline.
type Bar struct {
	Label string
	Ratio float64
}

// Ratios returns an SVG in which all bars start from 1 on one axis. That is logarithmic, so that a loss is as long as a gain
// by the same factor, and one large gain does not dwarf the rest.
func Ratios(title string, groups []Group) []byte {
	const groupHeight = 2*rowHeight + groupGap
	bottom := plotTop + groupGap + len(groups)*groupHeight

	p := ratioPlot{lowest: 1, highest: 1}
	for _, group := range groups {
		for _, bar := range group.Bars {
			p.include(bar.Ratio)
		}
	}

	p.begin(p.x(p.highest)+valueWidth, bottom+margin, title, "goferry is faster to the right of 1x, and slower to the left. The axis is logarithmic.")
	p.grid(bottom)
	for i, group := range groups {
		p.group(group, plotTop+groupGap+margin+i*groupHeight)
	}
	p.verticalLine(p.x(1), plotTop+groupGap, bottom, otherColour)
	return p.end()
}

// ratioPlot is the SVG of [Ratios].
type ratioPlot struct {
	svg
	lowest, highest float64 // The ends of the axis, which are powers of two.
}

// include extends the axis to ratio.
func (p *ratioPlot) include(ratio float64) {
	doublings := math.Log2(ratio)
	p.lowest = min(p.lowest, math.Exp2(math.Floor(doublings)))
	p.highest = max(p.highest, math.Exp2(math.Ceil(doublings)))
}

func (p *ratioPlot) x(ratio float64) int {
	return axisLeft + int(math.Round(perDoubling*math.Log2(ratio/p.lowest)))
}

func (p *ratioPlot) grid(bottom int) {
	for n := range (p.x(p.highest)-axisLeft)/perDoubling + 1 {
		ratio := math.Ldexp(p.lowest, n)
		p.text(p.x(ratio), plotTop, `text-anchor="middle"`, fmt.Sprint(ratio, "x"))
		p.verticalLine(p.x(ratio), plotTop+groupGap, bottom, gridColour)
	}
}

func (p *ratioPlot) group(group Group, y int) {
	p.text(margin, y, `font-weight="bold"`, group.Heading)
	p.text(margin, y+rowHeight, "", group.Detail)

	for _, bar := range group.Bars {
		p.text(labelsLeft, y, "", bar.Label)

		start, end := p.x(1), p.x(bar.Ratio)
		if bar.Ratio >= 1 {
			p.bar(start, y, end-start, ourColour)
			p.text(end+6, y, "", fmt.Sprintf("%.1fx", bar.Ratio))
		} else {
			p.bar(end, y, start-end, lossColour)
			p.text(end-6, y, `text-anchor="end"`, fmt.Sprintf("%.2fx", bar.Ratio))
		}
		y += rowHeight
	}
}
