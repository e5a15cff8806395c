package main

import (
	"bytes"
	"fmt"
	"image/color"
	"os"
	"strings"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgsvg"
)

// lineColors are from the Okabe-Ito palette for color-blind readers.
var lineColors = []color.RGBA{
	{0x00, 0x00, 0x00, 0xff}, {0xd5, 0x5e, 0x00, 0xff}, {0xe6, 0x9f, 0x00, 0xff},
	{0x00, 0x72, 0xb2, 0xff}, {0xcc, 0x79, 0xa7, 0xff}, {0x00, 0x9e, 0x73, 0xff},
}

// plotLoad writes an SVG image of the server's load over time, with a line for each client.
func plotLoad(file string, s scenario, results []loadResult) error {
	p := plot.New()
	p.Title.Text = fmt.Sprintf("A server with %d workers is down for %g s, at %g calls a second", s.workers(), s.Down.Seconds(), s.Rate)
	p.X.Label.Text, p.Y.Label.Text = "seconds", "requests in flight (logarithmic scale)"
	p.Y.Scale, p.Y.Tick.Marker = plot.LogScale{}, plot.LogTicks{Prec: -1}
	p.Legend.Top, p.Legend.Left = true, true
	for i, r := range results {
		style := draw.LineStyle{Color: lineColors[i%len(lineColors)], Width: vg.Points(1.2)}
		p.Legend.Add(strings.Trim(r.client, "*"), &plotter.Line{LineStyle: style})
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

	canvas := vgsvg.New(8*vg.Inch, 4*vg.Inch)
	p.Draw(draw.New(canvas))
	var svg bytes.Buffer
	if _, err := canvas.WriteTo(&svg); err != nil {
		return err
	}
	return os.WriteFile(file, svg.Bytes(), 0o644)
}
