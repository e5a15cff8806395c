package aggregator

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

// Compared is how the endpoint did in the last tick, for package avoid, which compares it with its
// siblings. Of the failures, and of the attempts under way, no reporter counts for more than the one
// that has the second most. So what only one member sees does not count unless it is the only one.
type Compared struct {
	OK, Failed float64
	Slow       float64 // of Failed, those that took long
	Long       float64 // successes that took longer than when all is well
	Waiting    float64 // attempts under way
}

// blameCounts is for how long a member counts as having seen failures.
const blameCounts = 10 * time.Second

// compare works out Compared for the present tick. Call it before clamps change the reporters' counts.
func (s *Steward) compare(t *Pool) (c Compared) {
	defer func() { c.Slow = min(c.Slow, c.Failed) }()
	var failed, waiting quorum.Largest[float64]
	for r := range t.all {
		if !r.present(t.now) {
			continue
		}
		c.OK += r.ok
		c.Long += min(r.strained, r.ok)
		if n := r.slow + r.fast; n > 0 {
			if s.blamed == nil {
				s.blamed = new(quorum.Voices)
			}
			s.blamed.Hear(t.now, r.Name())
			c.Failed += n
			c.Slow += r.slow
			failed.Add(n)
		}
		n := float64(r.waiting)
		c.Waiting += n
		waiting.Add(n)
	}
	if s.last.reporters < 2 {
		return c
	}
	c.Waiting -= waiting.First - waiting.Second
	if s.blamed == nil || s.blamed.Since(t.now-blameCounts) < 2 {
		c.Failed = 0
	} else if most := max(failed.Second, 1); failed.First > most {
		c.Failed -= failed.First - most
	}
	return c
}
