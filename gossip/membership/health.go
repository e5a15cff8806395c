package membership

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/monitor"
)

// Health is the state of the coordination itself, not of the services that are called. When
// something is wrong with the coordination, it shows here long before calls fail. Counters start
// at Join.
type Health struct {
	Mode   Mode      `json:"mode"`
	Reason string    `json:"reason"`          // why the member is in this mode, in words
	Since  time.Time `json:"since,omitzero"`  // when the mode began
	Name   string    `json:"name,omitempty"`  // name of this member
	Seeds  []Seed    `json:"seeds,omitempty"` // result of the last round of joining, for each seed
	// SeedError says why the last round of joining found nobody. It is empty if the round found
	// somebody or if there was nobody to join.
	SeedError string `json:"seed_error,omitempty"`

	// Shadow says why this process follows local rules only, for all services, although it hears
	// the cluster: because of Suspend, Config.Shadow or an operator's order. It is empty if it
	// follows. Endpoint.Shadow tells of single services.
	Shadow string `json:"shadow,omitempty"`

	// Troubles has the services whose calls fail in this process, with what the log says of each: what is wrong, since when, and
	// which service to look at.
	Troubles []Trouble `json:"troubles,omitempty"`

	Members int `json:"members"` // live members, including this one

	// Key is the fingerprint, in hex, of the key in Config.Keys that this member encrypts with.
	// It is empty without Keys. While a key is being replaced, it stays that of the old key until
	// all live members hold the new one.
	Key string `json:"key,omitempty"`

	// Coverage is how many of the expected verdicts are fresh, from 0 to 1, over all endpoints in
	// use. Three verdicts are expected for each endpoint, or as many as there are members if that
	// is less. Coverage is 1 if no endpoint is in use, and 0 if the member is alone.
	Coverage  float64 `json:"coverage"`
	Endpoints int     `json:"endpoints"` // endpoints in use: with traffic in the last 2 s
	Services  int     `json:"services"`

	// VerdictAgeP50 and VerdictAgeP99 are percentiles of the age of the verdicts that this member
	// holds about endpoints in use, including verdicts that have expired. They are 0 if it holds
	// none. Stewards repeat a verdict every 5 s while all is well, and every second while there is
	// trouble.
	VerdictAgeP50 time.Duration `json:"verdict_age_p50"`
	VerdictAgeP99 time.Duration `json:"verdict_age_p99"`

	// Disagreements are fresh verdicts about endpoints in use that differ from what two
	// aggregators agree on, so unanimous verdicts never count. At most 64 are listed; Disagree is
	// how many there are. They are normal for about a second whenever verdicts change.
	Disagreements []Disagreement `json:"disagreements,omitempty"`
	Disagree      int            `json:"disagree"`

	// PolicyDrift lists the services for which not all replicas of this member's program have the same
	// policy, according to two stewards. The stewards of a service list other programs, too. At most 64
	// are listed, sorted by name, and first those for which this member itself differs from most.
	// Drifting is how many there are.
	PolicyDrift []Drift `json:"policy_drift,omitempty"`
	Drifting    int     `json:"drifting"`

	// TimeoutFaults lists the services whose AttemptTimeout does not suit this member's callers or the service, at
	// most 64, by the order in which they came into use.
	TimeoutFaults []TimeoutFault `json:"timeout_faults,omitempty"`

	// Strangers are the programs of other members that have nothing to do with this one, by the services and quotas that they use. That
	// is normal where an environment shares a cluster. Otherwise two applications have the same Config.Cluster by mistake.
	Strangers []string `json:"strangers,omitempty"`

	// Missing is how many members were found dead within the last five minutes, without having
	// left and without a replacement. SplitSuspected says that at least two are missing, and at
	// least a quarter of all members: the network may be split, and each side may be deciding for
	// itself.
	Missing        int  `json:"missing"`
	SplitSuspected bool `json:"split_suspected"`

	// Unreachable lists the paths between this member and others that do not work, at most 64.
	// Reason says which port to open.
	Unreachable []Unreachable `json:"unreachable,omitempty"`

	// MixedEndpoints are the endpoints in use, as service/endpoint, under whose name members of
	// this cluster call different servers. Most likely two environments share the cluster's name
	// and key. The stewards then decide about the server that most members call, and the other
	// members use local rules.
	MixedEndpoints []string `json:"mixed_endpoints,omitempty"`

	// OwnPaths lists the endpoints, as service/endpoint, that this member fails to reach although
	// the cluster finds nothing wrong with them. So this member's own path to them is broken, and
	// its calls go to other endpoints.
	OwnPaths []string `json:"own_paths,omitempty"`

	// ClockBehind is how far this host's clock is behind most other members' clocks, or ahead of
	// them if it is negative. Beyond a minute operators' orders are refused or last too long.
	ClockBehind time.Duration `json:"clock_behind"`

	// Trust is how far this member trusts its own view. It is 1 while the member's ticks are at
	// most 100 ms late, and falls to 0 at 1 s.
	Trust     float64       `json:"trust"`
	TickDelay time.Duration `json:"tick_delay"` // the longest delay of a tick in the last 2 s
	LateTicks uint64        `json:"late_ticks"` // ticks that were over 100 ms late
	LostTicks uint64        `json:"lost_ticks"` // ticks that were skipped because the next one was due

	Received   uint64 `json:"received"` // coordination messages received, including dropped ones
	Sent       uint64 `json:"sent"`     // coordination messages sent to a single member
	Cast       uint64 `json:"cast"`     // coordination messages sent to all members, including those passed on
	SendErrors uint64 `json:"send_errors"`

	// These are always 0. Members of earlier releases lent each other tokens for retries.
	LoanAsks      uint64 `json:"loan_asks"`
	LoanAnswers   uint64 `json:"loan_answers"`
	LoansLent     uint64 `json:"loans_lent"`
	LoansBorrowed uint64 `json:"loans_borrowed"`

	PacketsIn  uint64 `json:"packets_in"` // all traffic, including memberlist's own
	PacketsOut uint64 `json:"packets_out"`
	BytesIn    uint64 `json:"bytes_in"`
	BytesOut   uint64 `json:"bytes_out"`

	// Repeated counts verdicts that this member knew already. That is no trouble: gossip brings
	// each verdict several times.
	Repeated uint64 `json:"repeated"`

	// Malformed counts messages that could not be decoded, by what was wrong with them. Dropped
	// counts messages, and other things listed by name, that were ignored for another reason, by
	// that reason. Both maps always have all their keys.
	Malformed map[string]uint64 `json:"malformed,omitempty"`
	Dropped   map[string]uint64 `json:"dropped,omitempty"`

	// Overrides is how many operators' orders are in force and obeyed by this member. Orders of a
	// Kind that it does not know are left out. OverridesRefused counts the orders that were
	// refused, by reason; it always has all its keys.
	Overrides        int               `json:"overrides"`
	OverridesRefused map[string]uint64 `json:"overrides_refused,omitempty"`

	// DecryptFailures counts packets and connections that none of the keys could decrypt, or of
	// which only one side encrypts. LabelMismatches counts those that name another cluster or
	// none.
	DecryptFailures uint64 `json:"decrypt_failures"`
	LabelMismatches uint64 `json:"label_mismatches"`
}

// Trouble is what is wrong with a service whose calls fail.
//
//	Service string
//	Says    string // a sentence or two for people
type Trouble = monitor.Trouble

// Seed is the result of the last round of joining for one entry of Config.Seeds.
type Seed struct {
	Seed      string `json:"seed"`
	Addresses int    `json:"addresses"`       // addresses found, without this member's own
	Error     string `json:"error,omitempty"` // why the lookup failed
}

// Disagreement is a fresh verdict about an endpoint that differs from InForce, which is what two
// aggregators agree on.
type Disagreement struct {
	Service  string  `json:"service"`
	Endpoint string  `json:"endpoint"`
	Steward  string  `json:"steward"`  // name of the member that gave the verdict
	Says     Opinion `json:"says"`     // what the verdict asks for
	InForce  Opinion `json:"in_force"` // what the cluster has decided, even if an operator overrules it
}

// Drift is a service for which not all replicas of one program have the same policy. A policy is the
// endpoints of the failover.Group and the numbers in the configuration of its retries, budget and
// breakers, including defaults. Functions, URLs and the member's zone are not part of it.
//
// Different programs may have different policies for the same service. Members of earlier releases do
// not tell their program, so they are compared with each other, and with nobody else.
//
// Drift is normal during a rollout and ends with it. That includes a rollout of a version of this
// library with other defaults. If drift lasts longer, some replica was left behind or is configured
// differently: compare its configuration with that of another one.
//
// Members of the first release report their policies in a form that cannot be compared with this
// one. They are not counted at all.
type Drift struct {
	Service string `json:"service"`

	// Program is the Config.Program of the replicas. It is empty for members of earlier releases.
	Program string `json:"program,omitempty"`

	// Own says that this member is one of those that differ: OwnPolicy is not Policy, which most
	// replicas have. If two policies are equally common, it is arbitrary which one counts as that of
	// most replicas.
	Own     bool `json:"own"`
	Members int  `json:"members"` // how many replicas differ from most

	// Odd are the names of replicas that differ. In Health there are at most 16, and only the three
	// stewards of the service know them; at other members Odd is empty.
	Odd []string `json:"odd,omitempty"`

	// Settings are the fields of failover.Config that may differ. Only Probe finds them out.
	Settings []string `json:"settings,omitempty"`

	// Policy and OwnPolicy are hashes of policies, in hexadecimal. They only show whether two
	// policies are the same. OwnPolicy is empty if this member is a steward of the service but does
	// not use it itself, or runs another program.
	Policy    string `json:"policy"`
	OwnPolicy string `json:"own_policy,omitempty"`
}

// TimeoutFault is a service whose AttemptTimeout does not suit. It does no harm while the service is well.
type TimeoutFault struct {
	Service        string        `json:"service"`
	AttemptTimeout time.Duration `json:"attempt_timeout"`

	// CallersWait is set if the timeout is too long for the callers: half of them leave less time than that for an
	// attempt. If one hangs, no time is left for another.
	CallersWait time.Duration `json:"callers_wait,omitempty"`

	// AnswersTake is set if the timeout is too short for the service: one answer in twenty takes longer than that, so
	// about one in a hundred is cut off that would have come.
	AnswersTake time.Duration `json:"answers_take,omitempty"`
}

func (f *TimeoutFault) String() string { return monitor.Misfit(f.AnswersTake, f.CallersWait) }

// Unreachable is a path between this member and another one that does not work. Most likely a
// firewall or a network policy blocks a port.
type Unreachable struct {
	Member   string `json:"member"`
	Addr     string `json:"addr"`
	Protocol string `json:"protocol"` // "udp" or "tcp"

	// Inbound says that packets or connections from the other member do not arrive here. If it is
	// false, those from here do not arrive there.
	Inbound bool   `json:"inbound"`
	Error   string `json:"error,omitempty"` // for TCP: why the last connection failed

	// To is the name of another member on this host, if the path leads there and not to this one. Only
	// Probe finds that out.
	To string `json:"to,omitempty"`

	// OthersReach says that another member reaches this one, so that the fault lies between the two hosts.
	// Only Probe finds that out.
	OthersReach bool `json:"others_reach,omitempty"`

	// Bytes is set if datagrams of that size get lost between the members, although small ones
	// arrive. Only Probe lists all such paths.
	Bytes int `json:"bytes,omitempty"`
}

// Probed is what Probe has found out.
type Probed struct {
	Unreachable []Unreachable // the paths to members that do not work, by protocol and name

	// Seeds lists the addresses among Config.Seeds at which no member of this cluster answers. Their
	// Error says what happened instead.
	Seeds []Unreachable

	// PolicyDrift lists the services for which not all replicas of some program have the same policy, by
	// name. It rests on what every member itself says, whether or not it is making calls.
	PolicyDrift []Drift

	// Ahead says how far the clock of each member, by name, is ahead of this host's.
	Ahead map[string]time.Duration

	// FirstRelease has the names of the members that run the first release. They tell neither their
	// policies nor their clocks.
	FirstRelease []string
}
