package limits

import "time"

// Sums says what has become of a member's calls since the process began, in units of the quota.
type Sums struct {
	Used    float64 // sent
	Refused float64 // of these, what the vendor has refused
	Waited  float64 // what had to wait in line
	Denied  float64 // not sent, since its turn would have come too late
}

// By says who decides how much a member may send.
type By uint8

// The values of By.
const (
	ByItself   By = iota // it is alone, and has the whole limit
	ByStewards           // two stewards agree that it may send so much
	ByPart               // it hears no stewards, and keeps to its part of the limit
)

func (b By) String() string {
	switch b {
	case ByItself:
		return "itself"
	case ByStewards:
		return "stewards"
	case ByPart:
		return "part"
	}
	return "unknown"
}

// Quota is this process's part in a quota, which a cluster holds for all Limiters of the same name.
type Quota interface {
	Name() string
	Explain(now time.Duration) State
}

// State is what a member knows about its quota.
type State struct {
	Name    string  // of the quota
	Limit   Limit   // the zero Limit: not known yet
	Learned bool    // from the vendor
	Rate    float64 // that the limit allows a second; 0: not known yet
	By      By
	Live    int // members, this one included
	Missing int // members that crashed or were cut off lately

	Level   float64       // how much this member may send a second; for calls at the same time: how many it may have
	Wanted  float64       // how much it would send
	Waiting float64       // what waits in line
	Paused  time.Duration // for how long the vendor still wants no calls
	Sums    Sums

	Others      float64 // a second, that others than the members seem to use
	FleetWanted float64 // a second, that all members would send
}

// Needed is how large the limit would have to be for all to send what they want, a second.
func (s *State) Needed() float64 { return s.FleetWanted + s.Others }

// Status is what a vendor says about a quota with an answer.
type Status struct {
	Refused    bool          // the call was refused, since too much has been used
	RetryAfter time.Duration // for how long the vendor wants no calls
	Took       time.Duration // how long the answer took; 0: not known

	HasLeft bool          // the vendor has said what is left; so much of Limit:
	Left    float64       //
	Limit   float64       // in a window, or that its bucket holds; 0: it did not say
	Reset   time.Duration // until all of Limit is there again; 0: it did not say
	Fills   bool          // until then it grows all the time, as a bucket fills; false: it may as well be a window
	Per     time.Duration // length of the window; 0: it did not say
}
