package main

import (
	"fmt"
	"image/color"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/plotutil"

	"github.com/murmuration-go/murmuration/benchmarks/internal/chart"
)

// legends maps the name of each client to its entry in the legend. A chart is read without the
// text that explains the names, so each entry names the library.
var legends = map[string]string{
	"plain":           "plain calls",
	"retries":         "plain retries",
	"alone":           "Murmuration, standalone",
	"cluster":         "Murmuration, cluster",
	"alone-timeout":   "Murmuration, standalone, AttemptTimeout",
	"cluster-timeout": "Murmuration, cluster, AttemptTimeout",
	"gobreaker":       "gobreaker",
	"distributed":     "gobreaker, distributed",
}

// legendHeadroom extends the vertical axis, so that the legend is above the lines.
const legendHeadroom = 1.35

// writeChart plots the course of a section's trials with the largest fleet.
func writeChart(file string, s section) error {
	return chart.WriteSVG(file,
		panel(s, "Requests at the server", func(c course) timeline { return c.requests }),
		panel(s, "Calls that succeed, by their start", func(c course) timeline { return c.successes }))
}

func panel(s section, title string, values func(course) timeline) *plot.Plot {
	p := plot.New()
	p.X.Label.Text, p.Y.Label.Text = "seconds (the fault is shaded)", "per second"
	p.Y.Tick.Marker = plot.TickerFunc(chart.WholeTicks)
	p.Legend.Top, p.Legend.Left = true, true
	p.Legend.TextStyle.Font.Size = 10
	var lines []plot.Plotter
	highest := 1.0
	for i, series := range s.series {
		largest := series[len(series)-1]
		p.Title.Text = fmt.Sprintf("%s\n%d replicas, %g calls/s in all", title, largest.replicas, largest.rate)
		line := &plotter.Line{LineStyle: chart.Style(i)}
		line.Dashes = plotutil.Dashes(len(s.series) - 1 - i) // They keep overlapping lines visible.
		for second, value := range values(largest.course) {
			line.XYs = append(line.XYs, plotter.XY{X: float64(second) + 0.5, Y: value})
			highest = max(highest, value)
		}
		lines = append(lines, line)
		p.Legend.Add(legends[largest.client.name], line)
	}
	p.Add(faultShade(highest))
	p.Add(lines...)
	p.X.Min, p.X.Max, p.Y.Min, p.Y.Max = 0, trialEnd.Seconds(), 0, highest*legendHeadroom
	return p
}

// faultShade returns a grey area that covers the time of the fault.
func faultShade(height float64) *plotter.Line {
	return &plotter.Line{
		XYs:       plotter.XYs{{X: faultStart.Seconds(), Y: height}, {X: faultEnd.Seconds(), Y: height}},
		FillColor: color.Gray{Y: 0xee},
	}
}
