// Package chart renders the line charts of the benchmarks.
package chart

import (
	"bytes"
	"image/color"
	"math"
	"os"
	"strconv"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgsvg"
)

// colors are the Okabe-Ito palette for color-blind readers, with grey in place of its pale yellow.
// The most distinct ones come first, so that a chart with few lines has no two of a similar hue.
var colors = []color.RGBA{
	{0x00, 0x00, 0x00, 0xff}, // black
	{0xd5, 0x5e, 0x00, 0xff}, // vermilion
	{0x00, 0x72, 0xb2, 0xff}, // blue
	{0x00, 0x9e, 0x73, 0xff}, // bluish green
	{0xcc, 0x79, 0xa7, 0xff}, // reddish purple
	{0x56, 0xb4, 0xe9, 0xff}, // sky blue
	{0xe6, 0x9f, 0x00, 0xff}, // orange
	{0x99, 0x99, 0x99, 0xff}, // grey
}

// maxTickSteps is the most steps between ticks that fit on an axis without crowding its labels.
const maxTickSteps = 8

// Style returns the style of a chart's i-th line.
func Style(i int) draw.LineStyle {
	return draw.LineStyle{Color: colors[i%len(colors)], Width: vg.Points(1.2)}
}

// WholeTicks returns the ticks of a linear axis at whole numbers, in steps of 1, 2 or 5 times a
// power of ten. It is a [plot.TickerFunc]. Gonum's default can label an axis with only two ticks,
// and with needless decimals.
func WholeTicks(low, high float64) []plot.Tick {
	step := tickStep(high - low)
	var ticks []plot.Tick
	for value := int(math.Ceil(low/float64(step))) * step; float64(value) <= high; value += step {
		ticks = append(ticks, plot.Tick{Value: float64(value), Label: strconv.Itoa(value)})
	}
	return ticks
}

// tickStep returns the smallest round step that divides span into at most maxTickSteps.
func tickStep(span float64) int {
	for power := 1; ; power *= 10 {
		for _, step := range []int{power, 2 * power, 5 * power} {
			if span <= maxTickSteps*float64(step) {
				return step
			}
		}
	}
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
