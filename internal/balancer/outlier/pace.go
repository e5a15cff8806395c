package outlier

import (
	"math"
	"sync/atomic"
	"time"
)

// The constants of pace.
const (
	paceFollows = .2               // of the difference to each answer
	paceMost    = 4.               // times the pace that a single answer counts for at most, and times the usual one that a pace may be when it is compared first
	paceForgets = 5.               // seconds in which what is known of an endpoint is forgotten
	paceIdle    = .5               // seconds in which it is forgotten at least, if the endpoint gets no calls while its siblings do
	paceMisses  = 10               // calls that each sibling gets in the time in which it is then forgotten
	paceLeast   = time.Millisecond // less is no reason to prefer an endpoint: how quick answers differ is mostly chance
	paceRelief  = .7               // how far an endpoint is then taken to be as slow as its relief says
	longTimes   = 4.               // times the usual pace from which an answer took long
	longLeast   = 5 * time.Millisecond
)

// pace is how long the attempts of this process at an endpoint take, on average over the last few. It is what one
// process knows soonest of an endpoint that has more to do than its siblings. A single long answer changes it
// little, since some requests take long wherever they go.
//
// It is read by every call, and changes with each. A change that is lost because two attempts end at the same moment
// does no harm.
type pace struct {
	seconds atomic.Uint64 // a float64; 0: unknown; negative until it has been compared with the siblings'
	long    atomic.Int64  // the time from which an answer took long, as a time.Duration; 0: unknown
}

func (p *pace) read() float64 { return math.Float64frombits(p.seconds.Load()) }

func (p *pace) write(seconds float64) { p.seconds.Store(math.Float64bits(seconds)) }

// follow takes in an attempt, and reports whether it took long.
func (p *pace) follow(took time.Duration) (long bool) {
	is, was := max(took, time.Microsecond).Seconds(), p.read()
	switch {
	case was == 0:
		p.write(-is)
	case was < 0:
		p.write(was - paceFollows*(is+was))
	default:
		p.write(was + paceFollows*(min(is, paceMost*was)-was))
	}
	limit := p.long.Load()
	return limit > 0 && int64(took) > limit
}

// settle compares the paces of siblings after dt seconds. Those that get no calls go towards the others', so that they
// soon get some again, or towards what the cluster knows of them: a member of a large fleet makes few calls itself.
//
// An endpoint that the others' calls pass by is forgotten sooner. It was left when it looked slow, and only a call can show
// that it no longer is. If it still is, that call alone is slow.
func settle(siblings []Sibling, dt float64) {
	sum, n, ended, all := 0., 0., 0., 0.
	for _, s := range siblings {
		if !s.Away {
			ended += s.Calls.ended
			all++
		}
		if is := math.Abs(s.Calls.pace.read()); is > 0 && !s.Away {
			sum += math.Log(is)
			n++
		}
	}
	if n == 0 || dt == 0 {
		return
	}
	usual := math.Exp(sum / n)
	idle := min(max(paceIdle, paceMisses*dt*all/ended), paceForgets)
	for _, s := range siblings {
		p := &s.Calls.pace
		if s.Away {
			continue
		}
		if is := p.read(); is < 0 {
			p.write(min(-is, paceMost*usual))
		} else if is > 0 {
			over := paceForgets
			if s.Calls.ended == 0 {
				over = idle
			}
			p.write(is * math.Pow(usual/(1-paceRelief*s.Relief.Float())/is, dt/(dt+over)))
		}
		p.long.Store(int64(longTimes*usual*float64(time.Second)) + int64(longLeast))
	}
}

// Pace returns how long the attempts of this process at the endpoint take, in seconds, but at least paceLeast. It is 0 if
// that is unknown, and on a nil Calls.
func (c *Calls) Pace() float64 {
	if c == nil {
		return 0
	}
	if is := c.pace.read(); is > 0 {
		return max(is, paceLeast.Seconds())
	}
	return 0
}
