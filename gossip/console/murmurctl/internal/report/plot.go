package report

import (
	"fmt"
	"strings"
	"time"
)

// The size of a plot in SVG units, and its number of equal time buckets.
const (
	plotWidth, plotHeight = 600, 100
	plotBuckets           = 120
)

// Plot is the time series of an incident, summed over all members, as SVG shapes.
type Plot struct {
	Lines     []Line
	Throttled string // polygon of the throttled share, which is 1 minus the admit ratio
	MaxRate   string // attempts per second at the top of the axis
	Members   int    // members with a time series; records relayed by other members have none
}

// Line is a quantity over time.
type Line struct{ Class, Name, Points string }

// Plot returns the plot, or nil if no record has a time series.
func (x *Incident) Plot() *Plot {
	lasted := x.Ended.Sub(x.Began)
	if lasted <= 0 {
		return nil
	}
	var admitRatio, weight [plotBuckets]float64
	var rates [4][plotBuckets]float64
	members := 0
	for i := range x.Records {
		r := &x.Records[i]
		if len(r.Course) > 0 {
			members++
		}
		from := r.Began.Sub(x.Began)
		for _, p := range r.Course {
			to := r.Began.Sub(x.Began) + p.At
			forEachBucket(from, to, lasted, func(part int, share float64) {
				weight[part] += share
				admitRatio[part] += share * p.AdmitRatio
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
	p := &Plot{MaxRate: number(uint64(most + .5)), Members: members}
	for q, line := range [...]Line{
		{Class: "attempts", Name: "attempts"}, {Class: "failed", Name: "failed"},
		{Class: "refused", Name: "rejected"}, {Class: "spared", Name: "attempts that would have been rejected"},
	} {
		line.Points = points(rates[q][:], most)
		if line.Points != "" {
			p.Lines = append(p.Lines, line)
		}
	}
	var area strings.Builder
	for i := range admitRatio {
		if weight[i] > 0 {
			admitRatio[i] /= weight[i]
		} else {
			admitRatio[i] = 1
		}
		fmt.Fprintf(&area, "%d,%.1f %d,%.1f ", i*plotWidth/plotBuckets, (1-admitRatio[i])*plotHeight, (i+1)*plotWidth/plotBuckets, (1-admitRatio[i])*plotHeight)
	}
	p.Throttled = fmt.Sprintf("0,0 %s%d,0", area.String(), plotWidth)
	return p
}

// forEachBucket calls f for each bucket that overlaps the interval, with the fraction of the bucket
// that the interval covers.
func forEachBucket(from, to, lasted time.Duration, f func(part int, share float64)) {
	a, b := float64(from)/float64(lasted)*plotBuckets, float64(to)/float64(lasted)*plotBuckets
	for i := max(int(a), 0); i < plotBuckets && float64(i) < b; i++ {
		f(i, min(b, float64(i+1))-max(a, float64(i)))
	}
}

// points returns the SVG points of a series, or "" if all its values are zero.
func points(rates []float64, most float64) string {
	var line strings.Builder
	some := false
	for i, rate := range rates {
		some = some || rate > 0
		fmt.Fprintf(&line, "%.1f,%.1f ", (float64(i)+.5)*plotWidth/plotBuckets, plotHeight-rate/most*plotHeight)
	}
	if !some {
		return ""
	}
	return strings.TrimSpace(line.String())
}
