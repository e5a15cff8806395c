package incident

import (
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

const (
	maxPoints = 60
	finest    = 250 * time.Millisecond // how long a part of the course takes at first
)

// course is what happened during an incident. When it has more than maxPoints parts, each is merged
// with its neighbour, and from then on parts take twice as long.
type course struct {
	parts []part
	width time.Duration // how long a part takes

	// kept is how many of the parts belong to the incident if it is over. It is 0, which stands for
	// all, while something restricts the endpoint.
	kept int
}

type part struct {
	took                              time.Duration
	phi                               float64 // times its duration in seconds
	attempts, failed, refused, spared uint64
}

// partOf returns what has happened between two readings of the counters. The endpoint got the attempts
// that the cluster would have spared it, but the Totals do not include them.
func partOf(took time.Duration, phi model.Phi, was, is *Counters) part {
	failed := func(c *Counters) uint64 { return c.FailSlow + c.FailFast + c.WouldRefuse.Failed + c.WouldHold.Failed }
	ok := func(c *Counters) uint64 { return c.OK + c.WouldRefuse.OK + c.WouldHold.OK }
	spared := func(c *Counters) uint64 { return total(c.WouldRefuse) + total(c.WouldHold) }
	p := part{took: took, phi: phi.Float() * took.Seconds(), failed: failed(is) - failed(was), spared: spared(is) - spared(was)}
	p.attempts = p.failed + ok(is) - ok(was)
	p.refused = is.Refused + is.ByBreaker - was.Refused - was.ByBreaker
	return p
}

func (p *part) merge(q part) {
	p.took += q.took
	p.phi += q.phi
	p.attempts += q.attempts
	p.failed += q.failed
	p.refused += q.refused
	p.spared += q.spared
}

func (c *course) add(p part) {
	c.width = max(c.width, finest)
	if n := len(c.parts); n > c.kept {
		if last := &c.parts[n-1]; last.took+p.took/2 <= c.width {
			last.merge(p)
			return
		}
	}
	if len(c.parts) == maxPoints {
		kept := halve(c.parts[:c.kept])
		c.parts = slices.Concat(kept, halve(c.parts[c.kept:]))
		c.kept = len(kept)
		c.width *= 2
	}
	c.parts = append(c.parts, p)
}

// halve merges neighbours in place.
func halve(parts []part) []part {
	for i := range parts {
		if i%2 == 0 {
			parts[i/2] = parts[i]
		} else {
			parts[i/2].merge(parts[i])
		}
	}
	return parts[:(len(parts)+1)/2]
}

// points returns the course up to the end of the incident.
func (c *course) points() []Point {
	all := make([]Point, 0, c.kept)
	at := time.Duration(0)
	for _, p := range c.parts[:c.kept] {
		at += p.took
		rate := func(n uint64) float64 { return brief(float64(n) / p.took.Seconds()) }
		all = append(all, Point{
			At: at.Round(time.Millisecond), Phi: brief(p.phi / p.took.Seconds()),
			Attempts: rate(p.attempts), Failed: rate(p.failed), Refused: rate(p.refused), Spared: rate(p.spared),
		})
	}
	return all
}
