package limits

import "time"

// Sums has the totals of a process's calls since it started, in units of the quota.
type Sums struct {
	Used    float64 // sent
	Refused float64 // the part of Used that the provider rejected
	Waited  float64 // had to wait in the queue
	Denied  float64 // not sent, because the wait would have been too long
}

// History has the times at which a quota has last restricted a call. A time is zero if that has never
// happened.
type History struct {
	DeniedAt time.Time // when Sums.Denied has last grown
	WaitedAt time.Time // when a call has last waited
}

// By identifies who decides how much a member may send.
type By uint8

// The values of By.
const (
	ByItself      By = iota // the member is standalone, and has the whole limit
	ByAggregators           // two aggregators agree on its level
	ByPart                  // it has no allocation, and uses an equal share of the limit
)

func (b By) String() string {
	switch b {
	case ByItself:
		return "itself"
	case ByAggregators:
		return "stewards"
	case ByPart:
		return "part"
	}
	return "unknown"
}

// Quota is this process's state for a quota, which a cluster holds for all Limiters of the same
// name.
type Quota interface {
	Name() string
	Explain(now time.Duration) State
}

// State is a member's view of its quota.
type State struct {
	Name    string  // of the quota
	Limit   Limit   // zero if not known yet
	Learned bool    // the limit was learned from the provider
	Rate    float64 // the limit in units per second; 0 if not known yet
	By      By
	Live    int // members, this one included
	Missing int // members that have recently crashed or become unreachable

	Level   float64       // this member's allowed rate per second, or its concurrency slots
	Wanted  float64       // its demand, in the same unit
	Waiting float64       // the total cost of the queued calls
	Paused  time.Duration // the remaining time for which the provider accepts no calls
	Sums    Sums

	Others      float64 // estimated usage per second by clients outside the cluster
	FleetWanted float64 // the demand per second of all members

	Outage Outage // only selects the text for ByPart
}

// Outage describes the aggregators' failure to respond to a member.
type Outage uint8

// The values of Outage.
const (
	NoOutage     Outage = iota // they respond, have not been asked, or may still respond in time
	OneResponds                // an allocation needs two
	NoneResponds               // the responses of all are overdue
)

// Needed returns the limit per second that would cover all demand.
func (s *State) Needed() float64 { return s.FleetWanted + s.Others }

// Status is the rate limit information in a provider's response.
type Status struct {
	Refused    bool          // the call was rejected because the quota is exhausted
	RetryAfter time.Duration // how long the provider asks clients to wait
	Took       time.Duration // the latency of the response; 0 if unknown

	HasLeft bool          // Left is set
	Left    float64       // the remaining part of Limit
	Limit   float64       // the size of the window or token bucket; 0 if unknown
	Reset   time.Duration // the time until all of Limit is available again; 0 if unknown
	Fills   bool          // the quota refills continuously; if false, it may be a window
	Per     time.Duration // the length of the window; 0 if unknown
}
