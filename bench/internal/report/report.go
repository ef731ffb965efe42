// Package report formats figures and tables, and publishes them on the page of results.
package report

import (
	"fmt"
	"math"
	"strings"
	"unicode/utf8"
)

// Table returns a table in Markdown, padded so that it is also readable as text.
func Table(header []string, rows [][]string) string {
	widths := make([]int, len(header))
	for _, row := range append([][]string{header}, rows...) {
		for i, cell := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(cell))
		}
	}
	var b strings.Builder
	line := func(row []string) {
		for i, cell := range row {
			pad := strings.Repeat(" ", widths[i]-utf8.RuneCountInString(cell))
			if i == 0 {
				fmt.Fprintf(&b, "| %s%s |", cell, pad)
			} else {
				fmt.Fprintf(&b, " %s%s |", pad, cell)
			}
		}
		b.WriteByte('\n')
	}
	line(header)
	for i, width := range widths {
		if i == 0 {
			fmt.Fprintf(&b, "|%s|", strings.Repeat("-", width+2))
		} else {
			fmt.Fprintf(&b, "%s:|", strings.Repeat("-", width+1))
		}
	}
	b.WriteByte('\n')
	for _, row := range rows {
		line(row)
	}
	return b.String()
}

// Number returns a figure with about three significant digits.
func Number(f float64) string {
	switch abs := math.Abs(f); {
	case math.IsNaN(f) || math.IsInf(f, 0):
		return "-"
	case abs >= 1e6:
		return fmt.Sprintf("%.2f M", f/1e6)
	case abs >= 100:
		return fmt.Sprintf("%.0f", f)
	case abs >= 10:
		return fmt.Sprintf("%.1f", f)
	case abs > 0 && abs < 0.1:
		return fmt.Sprintf("%.2g", f)
	default:
		return fmt.Sprintf("%.2f", f)
	}
}
