package quota

import (
	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

// State is a process's view of a quota. Its fields are:
//
//	Name        string  // of the quota
//	Limit       Limit   // zero if not known yet
//	Learned     bool    // the limit was learned from the provider
//	Rate        float64 // the limit in units per second; 0 if not known yet
//	By          By
//	Live        int           // members, this one included
//	Missing     int           // members that have recently crashed or become unreachable
//	Level       float64       // this member's allowed rate per second, or its concurrency slots
//	Wanted      float64       // its demand, in the same unit
//	Waiting     float64       // the total cost of the queued calls
//	Paused      time.Duration // the remaining time for which the provider accepts no calls
//	Sums        Sums
//	Others      float64 // estimated usage per second by clients outside the cluster
//	FleetWanted float64 // the demand per second of all members
//
// Its methods are:
//
//	Needed() float64 // the limit per second that would cover all demand
//	Part() string    // describes how much this process may use, and who decides that
//	Share() string   // describes how much it uses and wants
//	String() string  // describes the whole state
type State = limits.State

// Sums has the totals of a process's calls since it started, in units of the quota:
//
//	Used    float64 // sent
//	Refused float64 // the part of Used that the provider rejected
//	Waited  float64 // had to wait in the queue
//	Denied  float64 // not sent, because the wait would have been too long
type Sums = limits.Sums

// By identifies who decides how much a process may use.
type By = limits.By

// The values of By.
const (
	ByItself   = limits.ByItself   // the process is standalone, and has the whole limit
	ByStewards = limits.ByStewards // the aggregators have allocated its share
	ByPart     = limits.ByPart     // it has no allocation, and uses an equal share of the limit
)

// Status is the rate limit information in a provider's response. Its fields are:
//
//	Refused    bool          // the call was rejected because the quota is exhausted
//	RetryAfter time.Duration // how long the provider asks clients to wait
//	Took       time.Duration // the latency of the response; 0 if unknown
//	HasLeft    bool          // Left is set
//	Left       float64       // the remaining part of Limit
//	Limit      float64       // the size of the window or token bucket; 0 if unknown
//	Reset      time.Duration // the time until all of Limit is available again; 0 if unknown
//	Fills      bool          // the quota refills continuously; if false, it may be a window
//	Per        time.Duration // the length of the window; 0 if unknown
type Status = limits.Status
