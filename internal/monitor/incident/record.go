// Package incident turns what a member sees of an endpoint, tick by tick, into one record for each
// incident: what was decided, on what evidence, and what that meant for the calls of this process.
//
// The package is pure: values and the time go in, records come out.
package incident

import (
	"encoding/json"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// Version is the version of the format of a Record. It grows only when a field changes its meaning.
// Readers ignore fields that they do not know.
const Version = 1

// Record is what one process saw of an incident of one endpoint. All members that call the endpoint
// have a record of their own, with the same Service and Endpoint and about the same times.
//
// An incident begins when the cluster, an operator or the process itself restricts the endpoint, or has
// first attempts avoid it, and is over when that has not been so for 10 seconds.
type Record struct {
	Version  int    `json:"version"`        // of the format: 1
	ID       string `json:"id"`             // unique: the member's name and a number
	Member   string `json:"member"`         // whose record it is
	Zone     string `json:"zone,omitempty"` // the member's
	Service  string `json:"service"`
	Endpoint string `json:"endpoint"`

	Alone  bool      `json:"alone,omitempty"` // the process had no cluster, and decided by itself
	Shadow bool      `json:"shadow"`          // the process was in shadow mode, at least for a part of the time; see Would
	Began  time.Time `json:"began"`           // when something first restricted the endpoint, to a quarter of a second
	Ended  time.Time `json:"ended"`           // when nothing did any more
	Cut    bool      `json:"cut"`             // it was not over when the process stopped using the endpoint or the cluster

	Ongoing bool `json:"ongoing,omitzero"` // it is not over: Ended is the time of this interim record

	// Summary says in one sentence what was wrong and what callers experienced, such as "eu is
	// unresponsive; calls go to us and succeed". Records of earlier releases lack these four fields.
	Summary   string       `json:"summary,omitempty"`
	Cause     model.Cause  `json:"cause,omitempty"`     // what was wrong with the endpoint for the longest time
	DecidedBy model.Source `json:"decided_by,omitzero"` // who restricted it for the longest time; left out if local
	Callers   Callers      `json:"callers,omitzero"`

	FoundBy  model.Source   `json:"found_by"`           // who restricted it first; local is the process itself
	Decided  time.Time      `json:"decided,omitzero"`   // when the cluster or an operator first did; zero if neither has
	Evidence model.Evidence `json:"evidence,omitzero"`  // for the first decision to dim or avoid it or to limit retries, or else for the own breaker's
	Override string         `json:"override,omitempty"` // the last operator's order, in words

	LowestPhi   float64       `json:"lowest_phi"`   // smallest fraction of first tries that could go, the own breaker aside
	Dimmed      time.Duration `json:"dimmed"`       // for how long that fraction was below 1
	Recovery    time.Duration `json:"recovery"`     // from the last time at about LowestPhi until it was 1 again; 0 if it never was
	Retries     coord.Mode    `json:"retries"`      // the most restrictive mode for retries
	BreakerOpen time.Duration `json:"breaker_open"` // for how long the process's own breaker was not closed

	Avoided time.Duration `json:"avoided,omitzero"` // for how long first attempts avoided it, because others that are as near did much better
	Fault   model.Fault   `json:"fault,omitzero"`   // what was wrong with it then

	Because  []model.Blame `json:"because,omitempty"` // what failed answers said about whose call failed, the most frequent first, four at most
	Calls    Calls         `json:"calls"`
	Would    Would         `json:"would,omitzero"`
	Borrowed float64       `json:"borrowed"`         // tokens for retries, for the whole service
	Course   []Point       `json:"course,omitempty"` // at most 60 points; none in a record that came from another member
}

// MaxHanded is the size of the largest record that members hand to each other, in bytes.
const MaxHanded = 4 << 10

// Hand returns the record for another member, without its course, or nil if it is too large.
func (r *Record) Hand() []byte {
	brief := *r
	brief.Course = nil
	b, err := json.Marshal(&brief)
	if err != nil || len(b) > MaxHanded {
		return nil
	}
	return b
}

// Calls counts what became of the process's calls to the endpoint during an incident. Attempts count
// when they end; those that the caller cancelled are left out.
type Calls struct {
	Wanted    uint64 `json:"wanted"`     // first tries that callers wanted to send
	Attempts  uint64 `json:"attempts"`   // that the endpoint got, retries included
	Failed    uint64 `json:"failed"`     // of Attempts
	Retries   uint64 `json:"retries"`    // of Attempts
	Refused   uint64 `json:"refused"`    // first tries that were not sent
	ByBreaker uint64 `json:"by_breaker"` // of Refused, by the process's own breaker
	Held      uint64 `json:"held"`       // retries that were not made, because none were allowed
	Denied    uint64 `json:"denied"`     // retries that were not made, because the budget had no token
	Diverted  uint64 `json:"diverted"`   // calls that made their last attempt at another endpoint

	ByClass model.ClassCounts `json:"by_class,omitzero"` // of the others of Refused; zero if all of these were critical
}

// Callers says what became of the process's calls to the whole service during an incident. Incidents
// of several endpoints that overlap count the same calls.
type Callers struct {
	Impact    model.Impact `json:"impact"`
	Succeeded uint64       `json:"succeeded"`
	Failed    uint64       `json:"failed"`              // after all retries, waiting and failover
	Rejected  uint64       `json:"rejected"`            // of Failed, those of which no attempt was sent
	Waited    uint64       `json:"waited"`              // calls that joined the wait queue
	ServedBy  []string     `json:"served_by,omitempty"` // other endpoints that served calls meanwhile, at most three
}

// Counts returns the numbers of calls.
func (c *Callers) Counts() model.CallCounts {
	return model.CallCounts{Succeeded: c.Succeeded, Failed: c.Failed, Rejected: c.Rejected, Waited: c.Waited}
}

// Would counts what would have become of calls that were made in shadow mode.
type Would struct {
	Refuse model.Spared `json:"refuse"`        // first tries
	Hold   model.Spared `json:"hold"`          // retries
	Divert uint64       `json:"divert"`        // of the calls in Refuse, those that another endpoint would have taken
	Miss   model.Missed `json:"miss,omitzero"` // first tries that the process itself sent to another endpoint

	ByClass model.ClassCounts `json:"by_class,omitzero"` // of Refuse; zero if all were critical
}

// Point is a part of the course of an incident: the time since the point before it.
type Point struct {
	At       time.Duration `json:"at"`       // when it ended, since Began
	Phi      float64       `json:"phi"`      // the fraction of first tries that could go, the own breaker aside, on average
	Attempts float64       `json:"attempts"` // a second, as are the next three
	Failed   float64       `json:"failed"`
	Refused  float64       `json:"refused"`
	Spared   float64       `json:"spared"` // attempts that would have been refused or held back, in shadow mode
}
