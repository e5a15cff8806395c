package main

import (
	"fmt"
	"strconv"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/plotutil"

	"github.com/murmuration-go/murmuration/benchmarks/internal/chart"
)

// legends maps the name of each client to its entry in the legend. A chart is read without the
// text that explains the names, so each entry names the library.
var legends = map[string]string{
	"plain":           "plain calls",
	"alone":           "Murmuration, standalone",
	"cluster":         "Murmuration, cluster",
	"alone-timeout":   "Murmuration, standalone, AttemptTimeout",
	"cluster-timeout": "Murmuration, cluster, AttemptTimeout",
	"gobreaker":       "gobreaker",
	"distributed":     "gobreaker, distributed",
}

// legendHeadroom extends the vertical axis, so that the legend is above the lines.
const legendHeadroom = 1.6

// writeChart plots the server's load in a section against the number of replicas.
func writeChart(file string, s section) error {
	return chart.WriteSVG(file,
		panel(s, fmt.Sprintf("First %.0f s of the fault", onset.Seconds()), "requests",
			func(f figures) float64 { return f.onsetRequests }),
		panel(s, "Rest of the fault", "requests per second",
			func(f figures) float64 { return f.laterRate }))
}

func panel(s section, title, unit string, value func(figures) float64) *plot.Plot {
	p := plot.New()
	p.Title.Text = fmt.Sprintf("%s\n%s; %g calls/s", title, s.title, s.series[0][0].rate)
	p.X.Label.Text, p.Y.Label.Text = "replicas (logarithmic scale)", unit
	p.Legend.Top, p.Legend.Left = true, true
	p.Legend.TextStyle.Font.Size = 10
	for i, series := range s.series {
		line := &plotter.Line{LineStyle: chart.Style(i)}
		line.Dashes = plotutil.Dashes(i) // They keep overlapping lines visible.
		for _, r := range series {
			line.XYs = append(line.XYs, plotter.XY{X: float64(r.replicas), Y: value(r.figures)})
		}
		points := &plotter.Scatter{XYs: line.XYs, GlyphStyle: plotter.DefaultGlyphStyle}
		points.Color = line.Color
		p.Add(line, points)
		p.Legend.Add(legends[series[0].client.name], line)
	}
	var sizes plot.ConstantTicks
	for _, r := range s.series[0] { // All series have the same fleet sizes.
		sizes = append(sizes, plot.Tick{Value: float64(r.replicas), Label: strconv.Itoa(r.replicas)})
	}
	p.X.Scale, p.X.Tick.Marker = plot.LogScale{}, sizes
	p.X.Min, p.X.Max, p.Y.Min, p.Y.Max = p.X.Min/1.1, p.X.Max*1.1, 0, max(p.Y.Max, 1)*legendHeadroom
	return p
}
