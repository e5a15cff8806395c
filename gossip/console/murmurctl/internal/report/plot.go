package report

import (
	"fmt"
	"strings"
	"time"
)

// The size of a plot, in units of its own, and how many parts of equal length it has.
const (
	wide, high = 600, 100
	parts      = 120
)

// Plot is the course of an incident, all members together, as lines for an SVG.
type Plot struct {
	Lines   []Line
	Phi     string // an area: how much the cluster held back
	Most    string // attempts a second at the top
	Members int    // whose courses are known; those of members that only others have told of are not
}

// Line is a quantity over time.
type Line struct{ Class, Name, Points string }

// Plot returns the course, or nil if no record has one.
func (x *Incident) Plot() *Plot {
	lasted := x.Ended.Sub(x.Began)
	if lasted <= 0 {
		return nil
	}
	var phi, heard [parts]float64
	var rates [4][parts]float64
	members := 0
	for i := range x.Records {
		r := &x.Records[i]
		if len(r.Course) > 0 {
			members++
		}
		from := r.Began.Sub(x.Began)
		for _, p := range r.Course {
			to := r.Began.Sub(x.Began) + p.At
			each(from, to, lasted, func(part int, share float64) {
				heard[part] += share
				phi[part] += share * p.Phi
				for q, rate := range [...]float64{p.Attempts, p.Failed, p.Refused, p.Spared} {
					rates[q][part] += share * rate
				}
			})
			from = to
		}
	}
	if members == 0 {
		return nil
	}
	most := 1.
	for q := range rates {
		for _, rate := range rates[q] {
			most = max(most, rate)
		}
	}
	p := &Plot{Most: number(uint64(most + .5)), Members: members}
	for q, line := range [...]Line{
		{Class: "attempts", Name: "attempts"}, {Class: "failed", Name: "failed"},
		{Class: "refused", Name: "rejected"}, {Class: "spared", Name: "attempts that would have been rejected"},
	} {
		if line.Points = points(rates[q][:], most); line.Points != "" {
			p.Lines = append(p.Lines, line)
		}
	}
	var area strings.Builder
	for i := range phi {
		if heard[i] > 0 {
			phi[i] /= heard[i]
		} else {
			phi[i] = 1
		}
		fmt.Fprintf(&area, "%d,%.1f %d,%.1f ", i*wide/parts, (1-phi[i])*high, (i+1)*wide/parts, (1-phi[i])*high)
	}
	p.Phi = fmt.Sprintf("0,0 %s%d,0", area.String(), wide)
	return p
}

// each calls f for each part of a plot that lies between two times, with the share of the part that does.
func each(from, to, lasted time.Duration, f func(part int, share float64)) {
	a, b := float64(from)/float64(lasted)*parts, float64(to)/float64(lasted)*parts
	for i := max(int(a), 0); i < parts && float64(i) < b; i++ {
		f(i, min(b, float64(i+1))-max(a, float64(i)))
	}
}

// points returns the line of a quantity, or "" if there was none of it.
func points(rates []float64, most float64) string {
	var line strings.Builder
	some := false
	for i, rate := range rates {
		some = some || rate > 0
		fmt.Fprintf(&line, "%.1f,%.1f ", (float64(i)+.5)*wide/parts, high-rate/most*high)
	}
	if !some {
		return ""
	}
	return strings.TrimSpace(line.String())
}
