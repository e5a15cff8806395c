// Package chart renders the line charts of the benchmarks.
package chart

import (
	"bytes"
	"image/color"
	"os"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgsvg"
)

// colors are from the Okabe-Ito palette for color-blind readers.
var colors = []color.RGBA{
	{0x00, 0x00, 0x00, 0xff}, {0xd5, 0x5e, 0x00, 0xff}, {0xe6, 0x9f, 0x00, 0xff},
	{0x00, 0x72, 0xb2, 0xff}, {0xcc, 0x79, 0xa7, 0xff}, {0x00, 0x9e, 0x73, 0xff},
	{0x56, 0xb4, 0xe9, 0xff}, {0x99, 0x99, 0x99, 0xff},
}

// Style returns the style of a chart's i-th line.
func Style(i int) draw.LineStyle {
	return draw.LineStyle{Color: colors[i%len(colors)], Width: vg.Points(1.2)}
}

// WriteSVG draws the panels side by side. The background is white, so that the image is also
// readable on a dark page.
func WriteSVG(file string, panels ...*plot.Plot) error {
	const margin = vg.Inch / 8
	image := vgsvg.New(8*vg.Inch, 4*vg.Inch)
	canvas := draw.New(image)
	canvas.SetColor(color.White)
	canvas.Fill(canvas.Path())
	tiles := draw.Tiles{Rows: 1, Cols: len(panels), PadX: 2 * margin, PadLeft: margin, PadRight: margin, PadTop: margin, PadBottom: margin}
	for i, p := range panels {
		p.Draw(tiles.At(canvas, i, 0))
	}
	var svg bytes.Buffer
	if _, err := image.WriteTo(&svg); err != nil {
		return err
	}
	return os.WriteFile(file, svg.Bytes(), 0o644)
}
