package main

import (
	"fmt"
	"strings"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"

	"github.com/murmuration-go/murmuration/benchmarks/internal/chart"
)

// markup removes the Markdown from the name of a client.
var markup = strings.NewReplacer("*", "", "`", "")

// plotLoad writes an SVG image of the server's load over time, with a line for each client.
func plotLoad(file string, s scenario, results []loadResult) error {
	p := plot.New()
	p.Title.Text = fmt.Sprintf("A server with %d workers is down for %g s, at %g calls a second", s.workers(), s.Down.Seconds(), s.Rate)
	p.X.Label.Text, p.Y.Label.Text = "seconds", "requests in flight (logarithmic scale)"
	p.Y.Scale, p.Y.Tick.Marker = plot.LogScale{}, plot.LogTicks{Prec: -1}
	p.Legend.Top, p.Legend.Left = true, true
	for i, r := range results {
		style := chart.Style(i)
		p.Legend.Add(markup.Replace(r.client), &plotter.Line{LineStyle: style})
		for _, samples := range [][]loadSample{r.before, r.after} {
			line := &plotter.Line{LineStyle: style}
			for _, sample := range samples {
				if sample.At >= sampleInterval && sample.At <= s.length() {
					line.XYs = append(line.XYs, plotter.XY{X: sample.At.Seconds(), Y: float64(max(sample.Peak, 1))})
				}
			}
			p.Add(line)
		}
	}
	p.X.Min, p.Y.Min, p.Y.Max = 0, 1, 2*max(p.Y.Max, 1)
	return chart.WriteSVG(file, p)
}
