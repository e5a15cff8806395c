package quota

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

// State is a process's view of a quota.
type State struct {
	Name    string  // of the quota
	Limit   Limit   // zero if not known yet
	Learned bool    // the limit was learned from the provider
	Rate    float64 // the limit in units per second; 0 if not known yet
	By      By      // who decides Level
	Live    int     // members, this one included
	Missing int     // members that have recently crashed or become unreachable

	Level   float64       // this member's allowed rate per second, or its concurrency slots
	Wanted  float64       // its demand, in the same unit
	Waiting float64       // the total cost of the queued calls
	Paused  time.Duration // the remaining time for which the provider accepts no calls
	Sums    Sums

	Others      float64 // estimated usage per second by clients outside the cluster
	FleetWanted float64 // the demand per second of all members

	outage limits.Outage
}

func stateOf(s *limits.State) State {
	return State{
		Name: s.Name, Limit: Limit(s.Limit), Learned: s.Learned, Rate: s.Rate, By: By(s.By), Live: s.Live, Missing: s.Missing,
		Level: s.Level, Wanted: s.Wanted, Waiting: s.Waiting, Paused: s.Paused, Sums: Sums(s.Sums),
		Others: s.Others, FleetWanted: s.FleetWanted, outage: s.Outage,
	}
}

// internal is the inverse of stateOf.
func (s State) internal() *limits.State {
	return &limits.State{
		Name: s.Name, Limit: limits.Limit(s.Limit), Learned: s.Learned, Rate: s.Rate, By: limits.By(s.By), Live: s.Live, Missing: s.Missing,
		Level: s.Level, Wanted: s.Wanted, Waiting: s.Waiting, Paused: s.Paused, Sums: limits.Sums(s.Sums),
		Others: s.Others, FleetWanted: s.FleetWanted, Outage: s.outage,
	}
}

// String describes the whole state in one line.
func (s State) String() string { return s.internal().String() }

// Needed returns the limit per second that would cover all demand.
func (s State) Needed() float64 { return s.internal().Needed() }

// Sums has the totals of a process's calls since it started, in units of the quota.
type Sums struct {
	Used    float64 // sent
	Refused float64 // the part of Used that the provider rejected
	Waited  float64 // had to wait in the queue
	Denied  float64 // not sent, because the wait would have been too long
}

// By identifies who decides how much a process may use.
type By uint8

// The values of By.
const (
	ByItself      = By(limits.ByItself)      // the process is standalone, and has the whole limit
	ByAggregators = By(limits.ByAggregators) // the aggregators have allocated its share
	ByPart        = By(limits.ByPart)        // it has no allocation, and uses an equal share of the limit
)

// String returns the name that metrics and the console's JSON use.
func (b By) String() string { return limits.By(b).String() }
