package diagnostics

import (
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/monitor"
)

// Health is the state of the coordination itself, not of the services that are called. When
// something is wrong with the coordination, it shows here long before calls fail. Counters start
// at Join.
type Health struct {
	Mode   inspect.ClusterMode `json:"mode"`
	Reason string              `json:"reason"`          // why the member is in this mode, in words
	Since  time.Time           `json:"since,omitzero"`  // when the mode began
	Name   string              `json:"name,omitempty"`  // name of this member
	Seeds  []Seed              `json:"seeds,omitempty"` // result of the last round of joining, for each seed
	// SeedError is why the last round of joining found no peer. It is empty if the round found one
	// or if there was no address to join.
	SeedError string `json:"seed_error,omitempty"`

	// Shadow is why this process follows only local rules for all services, although it receives
	// the cluster's verdicts: Suspend, Config.Shadow or an override. It is empty if the process
	// follows the cluster. For single services, see Endpoint.Shadow.
	Shadow string `json:"shadow,omitempty"`

	// Troubles lists the services whose calls fail in this process, each with the diagnosis that is
	// also logged: what is wrong, since when, and which service to investigate.
	Troubles []inspect.Trouble `json:"troubles,omitempty"`

	// RootCauses lists where the failures of the whole cluster begin, according to what all members
	// announce. Every member has the same list within a few seconds, whichever services it calls. It has
	// at most 8 entries, and those that affect the most programs come first.
	RootCauses []inspect.RootCause `json:"root_causes,omitempty"`

	Members int `json:"members"` // live members, including this one

	// Key is the fingerprint, in hex, of the key in Config.Keys that this member encrypts with.
	// It is empty without Keys. While a key is being replaced, it stays that of the old key until
	// all live members hold the new one.
	Key string `json:"key,omitempty"`

	// Coverage is the fraction of the expected verdicts that are fresh, from 0 to 1, over all
	// endpoints in use. Three verdicts are expected for each endpoint, or one for each member in a
	// smaller cluster. Coverage is 1 if no endpoint is in use, and 0 if the member is standalone.
	Coverage  float64 `json:"coverage"`
	Endpoints int     `json:"endpoints"` // endpoints in use: with traffic in the last 2 s
	Services  int     `json:"services"`

	// VerdictAgeP50 and VerdictAgeP99 are percentiles of the age of the verdicts that this member
	// holds about endpoints in use, including expired ones. They are 0 if it holds none.
	// Aggregators repeat a verdict every 5 s for a healthy endpoint, and every second otherwise.
	VerdictAgeP50 time.Duration `json:"verdict_age_p50"`
	VerdictAgeP99 time.Duration `json:"verdict_age_p99"`

	// Disagreements are fresh verdicts about endpoints in use that differ from what two
	// aggregators agree on, so unanimous verdicts never count. At most 64 are listed; Disagree is
	// how many there are. They are normal for about a second whenever verdicts change.
	Disagreements []Disagreement `json:"disagreements,omitempty"`
	Disagree      int            `json:"disagree"`

	// PolicyDrift lists the services for which the replicas of this member's program have different
	// policies, according to two aggregators. A service's aggregators also list other programs. At
	// most 64 are listed, sorted by name, beginning with those for which this member itself differs
	// from the majority. Drifting is the total number.
	PolicyDrift []Drift `json:"policy_drift,omitempty"`
	Drifting    int     `json:"drifting"`

	// TimeoutFaults lists up to 64 services whose AttemptTimeout is too long for this member's
	// callers or too short for the service, in the order in which they came into use.
	TimeoutFaults []TimeoutFault `json:"timeout_faults,omitempty"`

	// Strangers lists the unrelated programs in the cluster: those that have no service or quota in
	// common with this one. That is normal if a whole environment shares a cluster. Otherwise two
	// applications have the same Config.Cluster by mistake.
	Strangers []string `json:"strangers,omitempty"`

	// Missing is the number of members that were declared dead within the last five minutes,
	// without having left and without a replacement. SplitSuspected is true if at least two members
	// and at least a quarter of all members are missing: the network may be partitioned, with each
	// side deciding independently.
	Missing        int  `json:"missing"`
	SplitSuspected bool `json:"split_suspected"`

	// MissingMembers has the names and addresses of at most 16 of them, the latest to vanish first.
	MissingMembers []Member `json:"missing_members,omitempty"`

	// Unreachable lists the paths between this member and others that do not work, at most 64.
	// Reason says which port to open.
	Unreachable []Unreachable `json:"unreachable,omitempty"`

	// MixedEndpoints lists the endpoints in use, as service/endpoint, for which members call
	// different servers under the same name. Most likely two environments share the cluster's name
	// and key. The aggregators then decide about the server that most members call, and the other
	// members use local rules.
	MixedEndpoints []string `json:"mixed_endpoints,omitempty"`

	// OwnPaths lists the endpoints, as service/endpoint, that this member fails to reach although
	// the cluster finds nothing wrong with them. So this member's own path to them is broken, and
	// its calls go to other endpoints.
	OwnPaths []string `json:"own_paths,omitempty"`

	// ClockBehind is how far this host's clock is behind most other members' clocks, or ahead of
	// them if it is negative. With a skew of over a minute, overrides are rejected or last too
	// long.
	ClockBehind time.Duration `json:"clock_behind"`

	// Trust is this member's confidence in its own observations, which a starved process distorts.
	// It is 1 while the member's ticks are at most 100 ms late, and falls to 0 at 1 s.
	Trust     float64       `json:"trust"`
	TickDelay time.Duration `json:"tick_delay"` // the longest delay of a tick in the last 2 s
	LateTicks uint64        `json:"late_ticks"` // ticks that were over 100 ms late
	LostTicks uint64        `json:"lost_ticks"` // ticks that were skipped because the next one was due

	Received   uint64 `json:"received"` // coordination messages received, including dropped ones
	Sent       uint64 `json:"sent"`     // coordination messages sent to a single member
	Cast       uint64 `json:"cast"`     // coordination messages broadcast, including forwarded ones
	SendErrors uint64 `json:"send_errors"`

	PacketsIn  uint64 `json:"packets_in"` // all traffic, including memberlist's own
	PacketsOut uint64 `json:"packets_out"`
	BytesIn    uint64 `json:"bytes_in"`
	BytesOut   uint64 `json:"bytes_out"`

	// Repeated counts duplicate verdicts. Duplicates are normal, because gossip delivers each
	// verdict several times.
	Repeated uint64 `json:"repeated"`

	// Malformed counts messages that could not be decoded, by kind of error. Dropped counts what
	// was ignored for other reasons, by reason: mostly messages, but also members, services and
	// endpoints. Both maps always have all their keys.
	Malformed map[string]uint64 `json:"malformed,omitempty"`
	Dropped   map[string]uint64 `json:"dropped,omitempty"`

	// Overrides is the number of overrides that this member applies, which excludes those of an
	// unknown Kind. OverridesRefused counts rejected overrides by reason; it always has all its
	// keys.
	Overrides        int               `json:"overrides"`
	OverridesRefused map[string]uint64 `json:"overrides_refused,omitempty"`

	// DecryptFailures counts packets and connections that none of the keys could decrypt, or of
	// which only one side encrypts. LabelMismatches counts those that name another cluster or
	// none.
	DecryptFailures uint64 `json:"decrypt_failures"`
	LabelMismatches uint64 `json:"label_mismatches"`
}

// Seed is the result of the last round of joining for one entry of Config.Seeds.
type Seed struct {
	Seed      string `json:"seed"`
	Addresses int    `json:"addresses"`       // addresses found, without this member's own
	Error     string `json:"error,omitempty"` // why the lookup failed
}

// Disagreement is a fresh verdict about an endpoint that differs from InForce, which is what two
// aggregators agree on.
type Disagreement struct {
	Service    string  `json:"service"`
	Endpoint   string  `json:"endpoint"`
	Aggregator string  `json:"steward"`  // name of the aggregator that disagrees
	Says       Opinion `json:"says"`     // what the verdict asks for
	InForce    Opinion `json:"in_force"` // the cluster's decision, regardless of overrides
}

// Drift is a service for which not all replicas of one program have the same policy. A policy is the
// endpoints of the failover.Group and the numbers in the configuration of its retries, budget and
// breakers, including defaults. Functions, URLs and the member's zone are not part of it.
//
// Different programs may have different policies for the same service.
//
// Drift is normal during a rollout and ends with it. That includes a rollout of a version of this
// library with other defaults. If drift lasts longer, some replica was left behind or is configured
// differently: compare its configuration with that of another one.
type Drift struct {
	Service string `json:"service"`

	// Program is the Config.Program of the replicas.
	Program string `json:"program,omitempty"`

	// Own is true if this member is one of those that differ: its OwnPolicy is not the majority's
	// Policy. If two policies are equally common, an arbitrary one counts as the majority's.
	Own     bool `json:"own"`
	Members int  `json:"members"` // number of replicas that differ from the majority

	// Odd lists the names of the replicas that differ. In Health it has at most 16 entries, and is
	// set only on the service's three aggregators.
	Odd []string `json:"odd,omitempty"`

	// Settings lists the fields of failover.Config that may differ. Only Probe sets it.
	Settings []string `json:"settings,omitempty"`

	// Policy and OwnPolicy are hashes of policies, in hexadecimal. They only show whether two
	// policies are the same. OwnPolicy is empty if this member is an aggregator of the service but
	// does not call it, or runs another program.
	Policy    string `json:"policy"`
	OwnPolicy string `json:"own_policy,omitempty"`
}

// TimeoutFault is a service with an unsuitable AttemptTimeout. That does no harm while the service
// is healthy.
type TimeoutFault struct {
	Service        string        `json:"service"`
	AttemptTimeout time.Duration `json:"attempt_timeout"`

	// CallersWait is the median time that callers' deadlines leave for an attempt. It is set if the
	// timeout is too long for the callers, so that no time is left for a retry after a timeout.
	CallersWait time.Duration `json:"callers_wait,omitempty"`

	// AnswersTake is the service's 95th percentile latency. It is set if the timeout is too short
	// for the service, so that about one response in a hundred is lost to it.
	AnswersTake time.Duration `json:"answers_take,omitempty"`
}

func (f *TimeoutFault) String() string { return monitor.TimeoutAdvice(f.AnswersTake, f.CallersWait) }

// Unreachable is a path between this member and another one that does not work. Most likely a
// firewall or a network policy blocks a port.
type Unreachable struct {
	Member   string `json:"member"`
	Addr     string `json:"addr"`
	Protocol string `json:"protocol"` // "udp" or "tcp"

	// Inbound is true if packets or connections from the other member do not arrive here, and false
	// if those from this member do not arrive there.
	Inbound bool   `json:"inbound"`
	Error   string `json:"error,omitempty"` // for TCP: why the last connection failed

	// To is the name of another member on this host, if the path leads to that member instead of
	// this one. Only Probe sets it.
	To string `json:"to,omitempty"`

	// OthersReach is true if a third member can reach Member, so that the fault lies between the
	// two hosts. Only Probe sets it.
	OthersReach bool `json:"others_reach,omitempty"`

	// Bytes is set if datagrams of that size get lost between the members, although small ones
	// arrive. Only Probe lists all such paths.
	Bytes int `json:"bytes,omitempty"`
}

// Probed is the result of View.Probe.
type Probed struct {
	Unreachable []Unreachable // the paths to members that do not work, by protocol and name

	// Seeds lists the addresses from Config.Seeds at which no member of this cluster responds. The
	// Error of each gives the reason.
	Seeds []Unreachable

	// PolicyDrift lists the services for which the replicas of any program have different policies,
	// sorted by name. Probe asks each member directly, so idle members are included.
	PolicyDrift []Drift

	// Ahead is how far each member's clock is ahead of this host's, by member name.
	Ahead map[string]time.Duration

	// OtherPorts lists active/passive services for which programs switch together although they use
	// different ports of the same hosts. Each member reports at most one.
	OtherPorts []string
}
