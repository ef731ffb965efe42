package main

import (
	"fmt"
	"math"
	"time"

	"github.com/go-analyze/charts"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/peer"
	"github.com/goferry/goferry/bench/internal/report"
)

// gain compares the contenders of a workload: a mutex per key, the best of the peers that batch, and
// goferry.
type gain struct{ perSecond, p99 [3]float64 }

func gainOf(got [][]load.Sample) gain {
	most, soonest := 0.0, math.Inf(1)
	for _, theirs := range got[peer.Batcher:peer.Mutex] {
		most, soonest = max(most, load.Median(theirs, perSecond)), min(soonest, load.Median(theirs, p99))
	}
	ours, mutex := got[peer.Goferry], got[peer.Mutex]
	return gain{
		[3]float64{load.Median(mutex, perSecond), most, load.Median(ours, perSecond)},
		[3]float64{load.Median(mutex, p99), soonest, load.Median(ours, p99)},
	}
}

func (g gain) columns() (row []string) {
	for _, f := range g.perSecond {
		row = append(row, report.Number(f))
	}
	for _, f := range g.p99 {
		row = append(row, seconds(f))
	}
	return row
}

// draw adds a chart of the throughput and one of the latency, each for light and for dark pages.
func (r *results) draw(gains []gain) error {
	for _, c := range []struct {
		name, title string
		of          func(gain) [3]float64
		show        charts.ValueFormatter
	}{
		{"throughput", "entries/s", func(g gain) [3]float64 { return g.perSecond }, func(f float64) string { return charts.FormatValueHumanizeShort(f, 0, false) }},
		{"p99", "p99", func(g gain) [3]float64 { return g.p99 }, func(f float64) string { return time.Duration(math.Round(f * 1e9)).String() }},
	} {
		for _, theme := range []string{charts.ThemeLight, charts.ThemeDark} {
			svg, err := chart(theme, c.title, gains, c.of, c.show)
			if err != nil {
				return err
			}
			r.files[fmt.Sprintf("benchmarks-%s-%s.svg", c.name, theme)] = svg
		}
		r.Text(`<picture><source media="(prefers-color-scheme: dark)" srcset="benchmarks-%[1]s-dark.svg"><img src="benchmarks-%[1]s-light.svg" alt="%[2]s by store latency, for uniform and skewed keys"></picture>
`,
			c.name, c.title)
	}
	return nil
}

// chart draws the workloads with even keys on the left and those with hot keys on the right, on the
// same logarithmic scale.
func chart(theme, title string, gains []gain, of func(gain) [3]float64, show charts.ValueFormatter) ([]byte, error) {
	colors := charts.GetTheme(theme).WithBackgroundColor(charts.ColorTransparent)
	colors = colors.WithSeriesColors([]charts.Color{colors.GetSeriesColor(0), colors.GetSeriesColor(1), colors.GetSeriesColor(3)})
	page := charts.NewPainter(charts.PainterOptions{OutputFormat: charts.ChartOutputSVG, Width: 840, Height: 320, Theme: colors})
	halves, err := page.LayoutByGrid(2, 1).CellAt("even keys", 0, 0).CellAt("hot keys", 1, 0).Build()
	if err != nil {
		return nil, err
	}
	lines := make([][]float64, 3)
	least, most := math.Inf(1), math.Inf(-1)
	for _, g := range gains {
		for i, f := range of(g) {
			power := math.Log10(f)
			lines[i] = append(lines[i], power)
			least, most = min(least, math.Floor(power)), max(most, math.Ceil(power))
		}
	}
	for i, half := range []string{"even keys", "hot keys"} {
		var some [][]float64
		for _, line := range lines {
			some = append(some, line[i*len(costs):][:len(costs)])
		}
		o := charts.NewLineChartOptionWithData(some)
		o.Theme = colors
		o.Title.Text, o.Title.FontStyle.FontSize = title+", "+half, 12
		o.Legend.SeriesNames, o.Legend.Offset.Top = []string{"mutex per key", "best peer", "goferry"}, "22"
		o.XAxis.Title = "a call of the store takes"
		for i, cost := range costs {
			o.XAxis.Labels[i] = cost.String()
		}
		y := &o.YAxis[0]
		y.Min, y.Max, y.LabelCount = &least, &most, int(most-least)+1
		y.ValueFormatter = func(power float64) string { return show(math.Pow10(int(math.Round(power)))) }
		if err := halves[half].LineChart(o); err != nil {
			return nil, err
		}
	}
	return page.Bytes()
}
