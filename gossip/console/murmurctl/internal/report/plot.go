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
	Throttled string    // polygon of the throttled share, which is 1 minus the admit ratio; "" if that is always 0
	Rates     []string  // labels of the vertical axis in attempts per second, from the top down
	Middle    time.Time // of the horizontal axis
	Members   int       // members with a time series; records relayed by other members have none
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
	step := roundStep(most / 2)
	most = float64(2 * step)
	p := &Plot{Rates: []string{number(2 * step), number(step), "0"}, Middle: x.Began.Add(lasted / 2), Members: members}
	for q, line := range [...]Line{
		{Class: "attempts", Name: "attempts"}, {Class: "failed", Name: "failed"},
		{Class: "refused", Name: "rejected"}, {Class: "spared", Name: "attempts that would have been rejected"},
	} {
		line.Points = points(rates[q][:], most)
		if line.Points != "" {
			p.Lines = append(p.Lines, line)
		}
	}
	var throttled [plotBuckets]float64
	for i := range throttled {
		if weight[i] > 0 {
			throttled[i] = 1 - admitRatio[i]/weight[i]
		}
	}
	if outline := points(throttled[:], 1); outline != "" {
		p.Throttled = fmt.Sprintf("0,%d %s %d,%d", plotHeight, outline, plotWidth, plotHeight)
	}
	return p
}

// roundStep returns the smallest round number that is at least the given one.
func roundStep(least float64) uint64 {
	const largest = 1e18 // A damaged record can have any rate, and the power must not overflow.
	if !(least < largest) {
		return largest
	}
	for power := uint64(1); ; power *= 10 {
		for _, digit := range []uint64{1, 2, 3, 5} {
			if float64(digit*power) >= least {
				return digit * power
			}
		}
	}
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
