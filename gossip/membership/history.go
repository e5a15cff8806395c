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

// Incident is one process's record of an incident, which is the history of a root cause. The JSON, the
// log line and the file are described in docs/telemetry.md#incident-records.
//
//	Version  int    // version of the format: 1
//	ID       string // unique: the member's name and a number
//	Member   string // the member that made the record
//	Zone     string // the member's zone
//	Service  string
//	Endpoint string
//	// Program and Addr are the member's Config.Program and gossip address. They are empty without a
//	// cluster, and in records of earlier releases.
//	Program string
//	Addr    string
//	Alone   bool      // standalone: the process had no cluster
//	Shadow  bool      // in shadow mode for at least part of the time; see Would
//	Began   time.Time // when the fault began; without a RootCause, the restriction
//	Ended   time.Time // when it ended
//	Cut     bool      // cut short: the process stopped using the endpoint or the cluster
//	// Ongoing marks an interim record. Unless Recovered is set, Ended is the time at which it was made.
//	Ongoing bool
//	// Recovered is when calls were back to normal. It is zero if they are not yet, or without a RootCause.
//	Recovered time.Time
//	// RootCause has the culprit, and all programs that were affected at any time.
//	RootCause RootCause
//	// Details has the records of up to 11 further endpoints, without their Course. The counts of any others are
//	// added to the last ones. It is empty in a record that was received from another member.
//	Details []Incident
//	// Summary states in one sentence what was wrong and what callers experienced, such as "eu is
//	// unresponsive; calls go to us and succeed". Records of earlier releases lack this field and
//	// the next three.
//	Summary   string
//	Cause     Cause           // the cause that lasted longest
//	DecidedBy breaker.Source  // who restricted it longest; omitted if local
//	Callers   IncidentCallers // the effect on calls to the whole service
//	// Culprit is the one that the status of the service has named for the longest time. It is zero if
//	// there was none, and in records of earlier releases.
//	Culprit failover.Culprit
//	// FoundBy is who restricted the endpoint first. Local means the process itself.
//	FoundBy breaker.Source
//	// Decided is when the cluster or an operator first restricted the endpoint, or zero if neither
//	// did.
//	Decided time.Time
//	// Evidence is the basis of the first decision to throttle or eject the endpoint or to limit its
//	// retries. If there was no such decision, it is the evidence of the local breaker.
//	Evidence Evidence
//	// Override describes the last override that applied to the endpoint.
//	Override string
//	// LowestPhi is the lowest admit ratio: the smallest fraction of first attempts that could be
//	// sent, disregarding the local breaker.
//	LowestPhi float64
//	// Dimmed is the time for which the endpoint was throttled: its admit ratio was below 1.
//	Dimmed time.Duration
//	// Recovery is the time that the admit ratio took to return to 1 after it was last near
//	// LowestPhi. It is 0 if the ratio did not return.
//	Recovery time.Duration
//	// Retries is the most restrictive retry mode that applied.
//	Retries breaker.Mode
//	// BreakerOpen is the time for which the local breaker was open or half-open.
//	BreakerOpen time.Duration
//	Avoided     time.Duration // time for which outlier detection ejected the endpoint
//	Fault       breaker.Fault // why it was ejected
//	// Because lists up to four cause chains that failed responses reported, the most frequent
//	// first.
//	Because []Blame
//	// Calls counts this process's calls to the endpoint.
//	Calls IncidentCalls
//	// Would counts what the cluster would have done to calls made in shadow mode.
//	Would IncidentWould
//	// Borrowed is the number of retry tokens borrowed for the whole service.
//	Borrowed float64
//	// Course is the time series of the incident, in at most 61 points. It is empty in a record that
//	// was received from another member.
//	Course []IncidentPoint
type Incident = incident.Record

// Blame counts the failed responses that carried the same cause chain. Internal servers send these
// chains; see retryhttp.Internal. String names the dependency and the number of responses.
//
//	// Services is the cause chain: the service that the endpoint called, then the service that that
//	// one called, and so on. It is empty if none of the endpoint's own calls failed.
//	Services []string
//	// Answers is the number of failed responses that report this chain.
//	Answers uint64
type Blame = model.Blame

// IncidentCalls counts the outcomes of a process's calls to an endpoint during an incident. An
// attempt is counted when it ends, unless the caller cancelled it.
//
//	Wanted    uint64 // first attempts offered by callers
//	Attempts  uint64 // attempts sent to the endpoint, including retries
//	Failed    uint64 // of Attempts, those that failed
//	Retries   uint64 // of Attempts, those that were retries
//	Refused   uint64 // first attempts that were not sent
//	ByBreaker uint64 // of Refused, those that the local breaker refused
//	Held      uint64 // retries suppressed because none were allowed
//	Denied    uint64 // retries denied because the budget had no token
//	Diverted  uint64 // calls that made their last attempt at another endpoint
//	// ByClass divides Refused, excluding ByBreaker, by criticality class. It is zero if all of
//	// these calls were critical.
//	ByClass ClassCounts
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
//	Refuse  Spared      // first attempts that would have been refused
//	Hold    Spared      // retries that would have been suppressed
//	Divert  uint64      // of Refuse, calls that another endpoint would have taken
//	Miss    Missed      // first attempts that the process itself diverted
//	ByClass ClassCounts // Refuse by class; zero if all were critical
type IncidentWould = incident.Would

// IncidentPoint is one interval of an incident's timeline, which begins at the previous point.
//
//	At       time.Duration // end of the interval, relative to the record's Began
//	Phi      float64       // mean admit ratio, disregarding the local breaker
//	Attempts float64       // attempts per second
//	Failed   float64       // failed attempts per second
//	Refused  float64       // refused first attempts per second
//	Spared   float64       // in shadow mode, attempts per second that would not have been sent
type IncidentPoint = incident.Point

// Missed counts calls that a process diverted to another endpoint by its local rules, and that
// might have failed if it had followed the cluster.
//
//	Sent uint64 // calls that the cluster would have sent to this endpoint
//	Lost uint64 // calls that it would have refused, with no other endpoint to take them
type Missed = model.Missed

// Spared counts the attempts that the cluster would have refused, by outcome.
//
//	// OK counts the attempts that succeeded. Refusing them would have been a loss, unless it had
//	// freed capacity for other calls.
//	OK uint64
//	// Failed counts the attempts that failed.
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
