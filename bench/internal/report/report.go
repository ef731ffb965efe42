// Package report formats figures and tables, and publishes them on the page of results.
package report

import (
	"fmt"
	"math"
	"strings"
	"time"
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

// Number returns a figure with three significant digits.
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
	default:
		return fmt.Sprintf("%.2f", f)
	}
}

// Times returns a ratio as text.
func Times(f float64) string { return Number(f) + "x" }

// Duration returns a time with three significant digits.
func Duration(d time.Duration) string {
	switch {
	case d >= time.Second:
		return Number(d.Seconds()) + " s"
	case d >= time.Millisecond:
		return Number(float64(d)/1e6) + " ms"
	case d >= time.Microsecond:
		return Number(float64(d)/1e3) + " µs"
	}
	return fmt.Sprintf("%d ns", d)
}
