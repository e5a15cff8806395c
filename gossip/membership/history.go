package membership

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
)

// History is what has happened at the endpoints that this process uses.
type History struct {
	Series  []Series // sorted by service and endpoint
	Without int      // number of endpoints without a history, because 256 others have one
}

// Series is the history of one endpoint, with one point for each second, the oldest first.
type Series struct {
	Service, Endpoint string
	Points            []Point
}

// Point is what happened at an endpoint within about a second. Rates are per second.
type Point struct {
	At  time.Time // end of that second
	Phi float64   // admit ratio at that time; 0 unless the local breaker is closed

	Wanted   float64 // first attempts of this process, including throttled ones
	OK       float64 // attempts of this process that succeeded
	Failed   float64 // attempts of this process that failed
	Rejected float64 // first attempts of this process that were not sent to this endpoint
	Retries  float64 // retries among the attempts of this process
	Demand   float64 // first attempts of the whole cluster; 0 while unknown
}

// Incident is one process's record of an incident at one endpoint. An incident begins when the
// cluster, an operator or the local breaker restricts the endpoint, or when the endpoint is
// ejected. It ends when none of that has applied for 10 seconds. In shadow mode, what the cluster
// would have done counts.
//
// Every member that calls the endpoint keeps its own record. The JSON, the log line and the file
// are described in docs/telemetry.md#incident-records.
//
//	Version  int    // of the format: 1
//	ID       string // unique: the member's name and a number
//	Member   string // whose record it is
//	Zone     string // the member's
//	Service  string
//	Endpoint string
//	Alone    bool      // the process had no cluster, and decided by itself
//	Shadow   bool      // the process was in shadow mode, at least for a part of the time; see Would
//	Began    time.Time // when something first restricted the endpoint, to a quarter of a second
//	Ended    time.Time // when nothing did any more
//	Cut      bool      // it was not over when the process stopped using the endpoint or the cluster
//	Ongoing  bool      // it is not over: Ended is the time of this interim record
//	// Summary says in one sentence what was wrong and what callers experienced, such as "eu is
//	// unresponsive; calls go to us and succeed". Records of earlier releases lack these four fields.
//	Summary     string
//	Cause       Cause          // what was wrong with the endpoint for the longest time
//	DecidedBy   breaker.Source // who restricted it for the longest time; left out if local
//	Callers     IncidentCallers
//	FoundBy     breaker.Source // who restricted it first; local is the process itself
//	Decided     time.Time      // when the cluster or an operator first did; zero if neither has
//	Evidence    Evidence       // for the first decision to dim or avoid it or to limit retries, or else for the own breaker's
//	Override    string         // the last operator's order, in words
//	LowestPhi   float64        // smallest fraction of first tries that could go, the own breaker aside
//	Dimmed      time.Duration  // for how long that fraction was below 1
//	Recovery    time.Duration  // from the last time at about LowestPhi until it was 1 again; 0 if it never was
//	Retries     breaker.Mode   // the most restrictive mode for retries
//	BreakerOpen time.Duration  // for how long the process's own breaker was not closed
//	Avoided     time.Duration  // for how long first attempts avoided it, because others that are as near did much better
//	Fault       breaker.Fault  // what was wrong with it then
//	Because     []Blame        // what failed answers said about whose call failed, the most frequent first, four at most
//	Calls       IncidentCalls
//	Would       IncidentWould
//	Borrowed    float64         // tokens for retries, for the whole service
//	Course      []IncidentPoint // at most 60 points; none in a record that came from another member
type Incident = incident.Record

// Blame counts the failed responses that carried the same cause chain. Internal servers send these
// chains; see retryhttp.Internal. String names the dependency and the number of responses.
//
//	Services []string // the one that the endpoint called, then the one that that called; none: no call of the endpoint's own failed
//	Answers  uint64
type Blame = model.Blame

// IncidentCalls counts the outcomes of a process's calls to an endpoint during an incident. An
// attempt is counted when it ends, unless the caller cancelled it.
//
//	Wanted    uint64      // first tries that callers wanted to send
//	Attempts  uint64      // that the endpoint got, retries included
//	Failed    uint64      // of Attempts
//	Retries   uint64      // of Attempts
//	Refused   uint64      // first tries that were not sent
//	ByBreaker uint64      // of Refused, by the process's own breaker
//	Held      uint64      // retries that were not made, because none were allowed
//	Denied    uint64      // retries that were not made, because the budget had no token
//	Diverted  uint64      // calls that made their last attempt at another endpoint
//	ByClass   ClassCounts // of the others of Refused; zero if all of these were critical
type IncidentCalls = incident.Calls

// IncidentCallers says what the callers of the whole service experienced during an incident, after
// retries, waiting and failover. Overlapping records of one member count the same calls.
//
//	Impact    failover.Impact
//	Succeeded uint64
//	Failed    uint64   // after all retries, waiting and failover
//	Rejected  uint64   // of Failed, those of which no attempt was sent
//	Waited    uint64   // calls that joined the wait queue
//	ServedBy  []string // other endpoints that served calls meanwhile, at most three
type IncidentCallers = incident.Callers

// IncidentWould counts what the cluster would have done with calls made in shadow mode.
//
//	Refuse  Spared      // first tries
//	Hold    Spared      // retries
//	Divert  uint64      // of the calls in Refuse, those that another endpoint would have taken
//	Miss    Missed      // first tries that the process itself sent to another endpoint
//	ByClass ClassCounts // of Refuse; zero if all were critical
type IncidentWould = incident.Would

// IncidentPoint is one interval of an incident's timeline, which begins at the previous point.
//
//	At       time.Duration // when it ended, since Began
//	Phi      float64       // the fraction of first tries that could go, the own breaker aside, on average
//	Attempts float64       // a second, as are the next three
//	Failed   float64
//	Refused  float64
//	Spared   float64 // attempts that would have been refused or held back, in shadow mode
type IncidentPoint = incident.Point

// Missed counts calls that a process diverted to another endpoint by its local rules, and that
// might have failed if it had followed the cluster.
//
//	Sent uint64 // the cluster would have sent them to this endpoint
//	Lost uint64 // it would have refused them, and no other endpoint would have taken them
type Missed = model.Missed

// Spared counts the attempts that the cluster would have refused, by outcome.
//
//	OK     uint64 // wrong to refuse, unless that had left room for others
//	Failed uint64
type Spared = model.Spared

// ClassCounts counts calls by criticality class; see package retry/priority. The zero value means
// that all calls were critical, or that there were none.
//
//	CriticalPlus  uint64
//	Critical      uint64
//	SheddablePlus uint64
//	Sheddable     uint64
type ClassCounts = model.ClassCounts
