package outlier

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

// Own runs a Tier on the calls of this process alone. The zero value is ready to use. Its methods and
// those of Calls are safe for concurrent use.
type Own struct {
	due  atomic.Int64
	some atomic.Bool
	mu   sync.Mutex // guards tier, and the last readings of Calls
	tier *Tier      // nil until there is something to judge
}

// Calls counts how the attempts of this process at one endpoint ended.
type Calls struct {
	ok     atomic.Uint64 // successes in the lower half, and in the upper one those of them that took long
	failed atomic.Uint64
	avoid  atomic.Pointer[avoided]
	pace   pace
	part   part

	seenOK, seenFailed uint64
	waiting            int
	ended              float64 // attempts between the last two Steps
	alone              bool    // as of the last Step this process avoids the endpoint and the cluster does not
}

// avoided says since when this process avoids an endpoint, and how.
type avoided struct {
	share model.Phi
	fault model.Fault
	since time.Duration
	last  time.Duration // when Step last found that
}

// forgets is how long a process may make no calls until what it knew about the endpoints is too old.
const forgets = time.Minute

func (a *avoided) isOld(now time.Duration) bool { return now-a.last >= forgets }

// at returns what there is to say of it at a time.
func (a *avoided) at(now time.Duration) model.Avoidance {
	return model.Avoidance{Share: a.share.Float(), Fault: a.fault, Source: model.SourceLocal, Age: max(now-a.since, 0)}
}

const longShift = 32

// Add counts an attempt that has ended. On a nil Calls it does nothing.
func (c *Calls) Add(o model.Outcome, took time.Duration) {
	switch {
	case c == nil || o == model.Neutral:
	case o == model.Success:
		if c.pace.follow(took) {
			c.ok.Add(1<<longShift + 1)
		} else {
			c.ok.Add(1)
		}
	default:
		if c.failed.Add(1); o == model.Slow {
			c.pace.follow(took)
		}
	}
}

// Avoid returns the share of the endpoint's first attempts that this process alone sends to its siblings.
// On a nil Calls it returns 0.
func (c *Calls) Avoid() model.Phi {
	if c == nil {
		return 0
	}
	if a := c.avoid.Load(); a != nil {
		return a.share
	}
	return 0
}

// Avoided returns whether, and why, this process alone avoids the endpoint.
func (c *Calls) Avoided(now time.Duration) model.Avoidance {
	if c == nil {
		return model.Avoidance{}
	}
	a := c.avoid.Load()
	if a == nil || a.isOld(now) {
		return model.Avoidance{}
	}
	return a.at(now)
}

// Sibling is one of the endpoints of a service.
type Sibling struct {
	Name     string
	Calls    *Calls
	Waiting  int           // attempts under way
	Weight   float64       // of its share of the first attempts
	Relief   model.Share   // what the cluster wants; see package relief
	Capacity float64       // requests a second; 0: unknown
	SlowFrom time.Duration // the latency above which a success is slow; 0: unknown
	Judged   bool          // the cluster or an operator restricts it, and knows more than this process
	Away     bool          // it is not as near as the others, so that it is not compared with them
	Led      bool          // the cluster has its first attempts avoid it, whatever this process finds
	Forced   bool          // an operator wants it to get its first attempts, whatever this process finds
}

// Change says that this process begins to avoid an endpoint that the cluster does not avoid, or ceases
// to. Then the Share is 0, and the Age says for how long it did.
type Change struct {
	Name    string
	Avoided model.Avoidance
}

// every is how often Own judges.
const every = 250 * time.Millisecond

// Due reports whether Step should be called. It does so once in every quarter of a second.
func (o *Own) Due(now time.Duration) bool {
	due := o.due.Load()
	wait := time.Duration(due) - now
	return (wait <= 0 || wait > every) && o.due.CompareAndSwap(due, int64(now+every)) // at first due says nothing
}

// Some reports whether this process avoids any endpoint, as of the last Step.
func (o *Own) Some() bool { return o.some.Load() }

// Step judges the siblings by what has come since the last time. It returns what that changes.
func (o *Own) Step(now time.Duration, siblings []Sibling) (changes []Change) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.tier == nil {
		o.tier = new(Tier)
	}
	all := make([]Endpoint, 0, len(siblings))
	dt := max(now-o.tier.now, 0).Seconds()
	for _, s := range siblings {
		e := s.Calls.read(s.Waiting)
		s.Calls.part.count(e.Wanted, dt)
		s.Calls.ended = e.OK + e.Failed
		e.Strained = s.SlowFrom > 0 && math.Abs(s.Calls.pace.read()) > s.SlowFrom.Seconds()
		if e.Name, e.Capacity, e.Dimmed = s.Name, s.Capacity, s.Judged; !s.Away {
			all = append(all, e)
		}
	}
	if now-o.tier.now >= forgets {
		*o.tier = Tier{}
	}
	o.tier.Step(now, all)
	settle(siblings, dt)
	share(siblings)
	some := false
	for _, s := range siblings {
		was := s.Calls.avoid.Load()
		share, fault := o.tier.Avoid(s.Name)
		if s.Forced {
			share = 0
		}
		switch {
		case share == 0:
			s.Calls.avoid.Store(nil)
		case was == nil || was.isOld(now):
			s.Calls.avoid.Store(&avoided{share, fault, now, now})
		default:
			s.Calls.avoid.Store(&avoided{share, fault, was.since, now})
		}
		some = some || share > 0
		alone := share > 0 && !s.Led
		switch {
		case alone && !s.Calls.alone:
			changes = append(changes, Change{s.Name, s.Calls.Avoided(now)})
		case s.Calls.alone && share == 0:
			until := now
			if was.isOld(now) {
				until = was.last
			}
			over := was.at(until)
			over.Share = 0
			changes = append(changes, Change{s.Name, over})
		}
		s.Calls.alone = alone // if the cluster has taken over, its own decision says so
	}
	o.some.Store(some)
	return changes
}

// read returns what is new since the last time. All attempts count as wanted, including retries, since
// only the shares of the endpoints matter.
func (c *Calls) read(waiting int) Endpoint {
	ok, failed := c.ok.Load(), c.failed.Load()
	d := ok - c.seenOK
	e := Endpoint{
		OK: float64(uint32(d)), Long: float64(d >> longShift), Failed: float64(failed - c.seenFailed), Waiting: float64(waiting),
	}
	e.Wanted = max(e.OK+e.Failed+float64(waiting-c.waiting), 0)
	c.seenOK, c.seenFailed, c.waiting = ok, failed, waiting
	return e
}
