package incident

import (
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
)

const (
	maxPoints          = 60                     // maximum length of Record.Course
	initialBucketWidth = 250 * time.Millisecond // initial duration of a bucket
)

// timeline is the time series of an incident, in at most maxPoints buckets. When it is full,
// adjacent buckets are merged in pairs and the bucket width doubles.
type timeline struct {
	buckets []bucket
	width   time.Duration // duration of a new bucket

	// kept is the number of buckets that belong to the incident if it has ended. While the endpoint
	// is restricted it is 0, which stands for all.
	kept int
}

type bucket struct {
	took                              time.Duration
	admitRatio                        float64 // multiplied by the duration in seconds
	attempts, failed, refused, spared uint64
}

// bucketOf returns the difference between two readings of the counters. It adds the attempts that
// were sent only because of shadow mode, which the endpoint received but the Totals do not include.
func bucketOf(took time.Duration, ratio model.Ratio, was, is *Counters) bucket {
	failed := func(c *Counters) uint64 {
		return c.FailSlow + c.FailFast + c.WouldRefuse.Failed + c.WouldSuppress.Failed
	}
	ok := func(c *Counters) uint64 { return c.OK + c.WouldRefuse.OK + c.WouldSuppress.OK }
	spared := func(c *Counters) uint64 { return total(c.WouldRefuse) + total(c.WouldSuppress) }
	p := bucket{took: took, admitRatio: ratio.Float() * took.Seconds(), failed: failed(is) - failed(was), spared: spared(is) - spared(was)}
	p.attempts = p.failed + ok(is) - ok(was)
	p.refused = is.Refused + is.ByBreaker - was.Refused - was.ByBreaker
	return p
}

func (p *bucket) merge(q bucket) {
	p.took += q.took
	p.admitRatio += q.admitRatio
	p.attempts += q.attempts
	p.failed += q.failed
	p.refused += q.refused
	p.spared += q.spared
}

func (c *timeline) add(p bucket) {
	c.width = max(c.width, initialBucketWidth)
	if n := len(c.buckets); n > c.kept {
		if last := &c.buckets[n-1]; last.took+p.took/2 <= c.width {
			last.merge(p)
			return
		}
	}
	if len(c.buckets) == maxPoints {
		kept := halve(c.buckets[:c.kept])
		c.buckets = slices.Concat(kept, halve(c.buckets[c.kept:]))
		c.kept = len(kept)
		c.width *= 2
	}
	c.buckets = append(c.buckets, p)
}

// halve merges pairs of adjacent buckets in place.
func halve(buckets []bucket) []bucket {
	for i := range buckets {
		if i%2 == 0 {
			buckets[i/2] = buckets[i]
		} else {
			buckets[i/2].merge(buckets[i])
		}
	}
	return buckets[:(len(buckets)+1)/2]
}

// points returns the time series up to the end of the incident.
func (c *timeline) points() []inspect.IncidentPoint {
	all := make([]inspect.IncidentPoint, 0, c.kept)
	at := time.Duration(0)
	for _, p := range c.buckets[:c.kept] {
		at += p.took
		rate := func(n uint64) float64 { return roundSignificant(float64(n) / p.took.Seconds()) }
		all = append(all, inspect.IncidentPoint{
			At: at.Round(time.Millisecond), AdmitRatio: roundSignificant(p.admitRatio / p.took.Seconds()),
			Attempts: rate(p.attempts), Failed: rate(p.failed), Refused: rate(p.refused), Spared: rate(p.spared),
		})
	}
	return all
}
