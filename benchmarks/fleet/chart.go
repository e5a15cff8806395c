package main

import (
	"fmt"
	"html"
	"math"
	"strings"
)

// These dimensions are in pixels.
const (
	chartWidth, chartHeight = 760, 340
	plotWidth, plotHeight   = 290, 200
	plotTop                 = 86
	plotBottom              = plotTop + plotHeight
	plotInset               = 14 // between the sides of a plot and its outermost points
	leftPlot, rightPlot     = 70, 450
	legendSpacing           = 130
)

// lineStyles has a style for each client. The colors are from the Okabe-Ito palette for color-blind
// readers, and the dashes keep overlapping lines visible.
var lineStyles = map[string]struct{ color, dashes string }{
	"cluster":     {"#0072b2", "none"},
	"alone":       {"#009e73", "8 4"},
	"gobreaker":   {"#d55e00", "2 3"},
	"distributed": {"#cc79a7", "8 3 2 3"},
}

// A canvas accumulates SVG elements.
type canvas struct{ strings.Builder }

func (c *canvas) element(format string, args ...any) { fmt.Fprintf(c, format+"\n", args...) }

// chart renders a section as a self-contained SVG image. Its background is white, so that it is
// also readable on a dark page.
func chart(s section) string {
	var c canvas
	title := html.EscapeString(fmt.Sprintf("Load on the server during a fault (%s; %g calls/s in all)",
		s.title, s.series[0][0].rate))
	c.element(`<svg xmlns="http://www.w3.org/2000/svg" width="%[1]d" height="%[2]d" viewBox="0 0 %[1]d %[2]d" `+
		`role="img" font-family="Helvetica, Arial, sans-serif" font-size="12" fill="#24292f">`,
		chartWidth, chartHeight)
	c.element(`<title>%s</title>`, title)
	c.element(`<rect width="100%%" height="100%%" fill="#fff"/>`)
	c.element(`<text x="%d" y="24" text-anchor="middle" font-size="14" font-weight="bold">%s</text>`,
		chartWidth/2, title)
	for i, series := range s.series {
		x := (chartWidth-legendSpacing*len(s.series))/2 + legendSpacing*i + 15
		c.line(series[0].client, fmt.Sprintf("%d,44 %d,44", x, x+28))
		c.element(`<text x="%d" y="48">%s</text>`, x+34, series[0].client)
	}
	c.panel(s, leftPlot, fmt.Sprintf("First %.0f s of the fault", onset.Seconds()), "requests",
		func(r result) float64 { return float64(r.onsetRequests) })
	c.panel(s, rightPlot, "Rest of the fault", "requests per second", result.laterRate)
	c.element(`</svg>`)
	return c.String()
}

// panel plots one value against the number of replicas, with its y axis at left.
func (c *canvas) panel(s section, left int, title, unit string, value func(result) float64) {
	highest := 1.0
	for _, series := range s.series {
		for _, r := range series {
			highest = max(highest, value(r.result))
		}
	}
	step := tickStep(highest)
	ticks := int(math.Ceil(highest / step))
	y := func(v float64) float64 { return plotBottom - plotHeight*v/(step*float64(ticks)) }

	sizes := s.series[0] // All series have the same fleet sizes.
	smallest, largest := float64(sizes[0].replicas), float64(sizes[len(sizes)-1].replicas)
	x := func(replicas int) float64 {
		position := 0.5
		if largest > smallest {
			position = math.Log(float64(replicas)/smallest) / math.Log(largest/smallest)
		}
		return float64(left+plotInset) + position*(plotWidth-2*plotInset)
	}

	center := left + plotWidth/2
	c.element(`<text x="%d" y="%d" text-anchor="middle" font-weight="bold">%s</text>`, center, plotTop-12, title)
	c.element(`<text x="%d" y="%d" text-anchor="middle">replicas (logarithmic scale)</text>`, center, plotBottom+38)
	c.element(`<text transform="translate(%d %d) rotate(-90)" text-anchor="middle">%s</text>`,
		left-46, plotTop+plotHeight/2, unit)
	for i := range ticks + 1 {
		v := step * float64(i)
		c.element(`<path d="M%d %.1fh%d" stroke="#d8dee4"/>`, left, y(v), plotWidth)
		c.element(`<text x="%d" y="%.1f" text-anchor="end">%.6g</text>`, left-6, y(v)+4, v)
	}
	for _, r := range sizes {
		c.element(`<path d="M%.1f %dv5" stroke="#57606a"/>`, x(r.replicas), plotBottom)
		c.element(`<text x="%.1f" y="%d" text-anchor="middle">%d</text>`, x(r.replicas), plotBottom+19, r.replicas)
	}
	for _, series := range s.series {
		points := make([]string, len(series))
		for i, r := range series {
			px, py := x(r.replicas), y(value(r.result))
			points[i] = fmt.Sprintf("%.1f,%.1f", px, py)
			c.element(`<circle cx="%.1f" cy="%.1f" r="3" fill="%s"/>`, px, py, lineStyles[r.client.name].color)
		}
		c.line(series[0].client, strings.Join(points, " "))
	}
}

func (c *canvas) line(of client, points string) {
	style := lineStyles[of.name]
	c.element(`<polyline points="%s" fill="none" stroke="%s" stroke-width="2" stroke-dasharray="%s"/>`,
		points, style.color, style.dashes)
}

// tickStep returns the smallest step of 1, 2 or 5 times a power of ten that covers highest, which
// must be positive, in at most five steps.
func tickStep(highest float64) float64 {
	const maxSteps = 5
	power := math.Pow(10, math.Floor(math.Log10(highest/maxSteps)))
	for _, factor := range []float64{1, 2, 5} {
		if factor*power*maxSteps >= highest {
			return factor * power
		}
	}
	return 10 * power
}
