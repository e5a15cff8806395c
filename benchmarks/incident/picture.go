package main

import (
	"fmt"
	"image/color"
	"io"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgsvg"
)

var (
	ink  = color.RGBA{0x33, 0x33, 0x33, 0xff}
	band = color.RGBA{0xf3, 0xe3, 0xdf, 0xff} // shades the fault
)

// picture draws the only run as an SVG for a README, unless the run was interrupted. It plots the
// success rate and the load on the server: the healthy zone if there are two, or the bad pod.
func picture(w io.Writer, reports []Report) error {
	if len(reports) == 0 {
		return nil
	}
	r := &reports[0]
	plot.DefaultFont = font.Font{Typeface: "Liberation", Variant: "Sans"}
	zone, where := 0, ""
	switch {
	case r.Zoned:
		zone, where = 1, " in zone B"
	case r.Pods > 0:
		where = " at the bad pod"
	}
	ok, load := r.panel("calls that succeed, %"), r.panel("attempts per second"+where)
	ok.Y.Max, load.Y.Max = 100, 3.5*r.Capacity[zone] // Higher loads are clipped.
	load.X.Label.Text = "seconds"
	names := plot.NewLegend()
	names.Top, names.Left, names.Padding = true, true, vg.Points(5)
	var err error
	line := func(p *plot.Plot, values func(i int) (float64, bool), style draw.LineStyle) *plotter.Line {
		var l plotter.XYs
		for i := range r.Offered {
			if y, ok := values(i); ok {
				l = append(l, plotter.XY{X: (float64(i) + .5) * r.Step, Y: min(y, p.Y.Max)})
			}
		}
		drawn, e := plotter.NewLine(l)
		if e != nil {
			err = fmt.Errorf("drawing %s: %w", r.Scenario, e)
			return nil
		}
		drawn.LineStyle = style
		p.Add(drawn)
		return drawn
	}
	capacity := line(load, func(i int) (float64, bool) { return r.Current[zone][i], true },
		draw.LineStyle{Color: ink, Width: vg.Points(1), Dashes: []vg.Length{vg.Points(5), vg.Points(3)}})
	for i := range r.Results {
		x := &r.Results[i]
		style := draw.LineStyle{Color: colour(x.Strategy), Width: vg.Points(1.2)}
		if isOurs(x.Strategy) {
			style.Width = vg.Points(3)
		}
		line(load, func(i int) (float64, bool) { return x.Arrived[zone][i], true }, style)
		l := line(ok, func(i int) (float64, bool) {
			if x.Succeeded[i] == nil {
				return 0, false
			}
			return 100 * *x.Succeeded[i], true
		}, style)
		if err != nil {
			return err
		}
		names.Add(x.Strategy, l)
	}
	names.Add("capacity", capacity)

	const width, height, right = 9 * vg.Inch, 5 * vg.Inch, 1.5 * vg.Inch
	svg := vgsvg.New(width, height)
	all := draw.New(svg)
	all.SetColor(color.White)
	all.Fill(all.Rectangle.Path())
	plots := [][]*plot.Plot{{ok}, {load}}
	for i, c := range plot.Align(plots, draw.Tiles{Rows: 2, Cols: 1, PadY: vg.Points(8), PadTop: vg.Points(6), PadLeft: vg.Points(4)}, draw.Crop(all, 0, -right, 0, 0)) {
		plots[i][0].Draw(c[0])
	}
	names.Draw(draw.Crop(all, width-right+vg.Points(10), 0, 0, -vg.Points(8)))
	_, err = svg.WriteTo(w)
	return err
}

func colour(strategy string) color.Color {
	c := color.RGBA{A: 0xff}
	_, _ = fmt.Sscanf(colours[strategy], "#%02x%02x%02x", &c.R, &c.G, &c.B)
	return c
}

// panel returns an empty plot over the time of the run, with the fault shaded.
func (r *Report) panel(y string) *plot.Plot {
	p := plot.New()
	p.Y.Label.Text = y
	p.X.Min, p.X.Max, p.Y.Min = 0, r.Traffic, 0
	p.BackgroundColor = nil
	p.Add(&shade{r.Onset, r.End})
	return p
}

// shade is a band from one time to another.
type shade struct{ from, to float64 }

func (s *shade) Plot(c draw.Canvas, p *plot.Plot) {
	x, _ := p.Transforms(&c)
	c.SetColor(band)
	c.Fill(vg.Rectangle{Min: vg.Point{X: x(s.from), Y: c.Min.Y}, Max: vg.Point{X: x(s.to), Y: c.Max.Y}}.Path())
}
