// Package membership defines [Cluster], the handle that gossip.Join returns. [Cluster.Members]
// lists the replicas, [Cluster.Health] reports the state of the coordination, and [Cluster.Leave]
// begins a graceful shutdown.
//
// Package gossip has an alias for each type, so programs need not import this package. Config, Join
// and the override kinds that the comments mention are in package gossip.
//
// This package contains no networking code. Package otel can therefore accept a Cluster, and a
// program with telemetry but no cluster links neither package gossip nor memberlist.
package membership

import (
	"context"
	"crypto/ed25519"
	"errors"
	"time"

	"github.com/murmuration-go/murmuration/internal/balancer/subset"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// Cluster is this process's membership of a cluster. Its methods are safe for concurrent use. A nil
// or zero Cluster means "no cluster", and all methods work on it.
type Cluster struct{ member member }

// self returns the implementation, which is noMember for a nil or zero Cluster.
func (c *Cluster) self() member {
	if c == nil || c.member == nil {
		return noMember{}
	}
	return c.member
}

// open is like self, but also returns noMember if the member is closed.
func (c *Cluster) open() member {
	if c.self().Closed() {
		return noMember{}
	}
	return c.self()
}

// The other packages reach the member through coord.As. The assertion is for a method and not for
// *Cluster, so that it also holds for a program's type that embeds a Cluster.
func init() {
	coord.Unwrap = func(c coord.Cluster) any {
		if handle, ok := c.(interface{ self() member }); ok {
			return handle.self()
		}
		return c
	}
}

// member is the implementation behind a Cluster. The methods are documented on Cluster.
type member interface {
	Closed() bool
	Leave(ctx context.Context) error
	Close() error
	Name() string
	Addr() string
	Zone() string
	Members() []Member
	Health() Health
	Probe(ctx context.Context) Probed
	Endpoints() []Endpoint
	Decisions(n int) []Decision
	Budgets() []Budget
	History(service string, since time.Time) History
	Verdicts() []Verdict
	Incidents() []Incident
	Suspend()
	Resume()
	SetKeys(keys [][]byte) error
	SetOperators(operators []ed25519.PublicKey) error
	PlaceOverride(signed []byte) (Override, error)
	Overrides() []Override
	HoldService(name string) (s *upstream.Service, done func())
	CoordMembers() (self string, all []subset.Member)
	CoordSubset() subset.Rule
	HoldQuota(name string, create func() limits.Quota) (q limits.Quota, done func())
	CoordQuotas() []limits.Quota
}

// Of wraps the implementation in package gossip. It is for the library's own use; programs call
// gossip.Join.
func Of(m member) *Cluster { return &Cluster{m} }

// Member is a live member of the cluster.
type Member struct {
	Name string `json:"name"` // unique to this start of the process
	Addr string `json:"addr"` // "host:port", as used in Config.Seeds
	Zone string `json:"zone,omitempty"`
	Self bool   `json:"self,omitempty"`

	// Version is the version of this module in the member's program. It is empty if the member's
	// release does not announce it, or if the program was built from a checkout.
	Version string `json:"version,omitempty"`

	// Program is the member's Config.Program. It is empty if the member's release does not announce
	// it.
	Program string `json:"program,omitempty"`

	// ActivePassive is true if the member's release takes part in active/passive failover. Members
	// of earlier releases choose their endpoints independently.
	ActivePassive bool `json:"active_passive,omitempty"`

	// Heard is when the local member last received a message from this member. Trust is the
	// confidence, from 0 to 1, that this member reported in that message; see Health.Trust.
	//
	// Both are recorded from the first call of History on. They are set only for members that send
	// messages to the local one: a member reports only to the aggregators of the services that it
	// calls.
	Heard time.Time `json:"heard,omitzero"`
	Trust *float64  `json:"trust,omitempty"`
}

// Leave announces to the other members that this one is leaving, and waits until the announcement
// has been sent. That takes a few tenths of a second, or over a second if all members leave at
// once. Leave returns an error after 5 s or when ctx ends; Close then waits up to a second for the
// announcement.
//
// After Leave the process follows local rules. The member cannot join again, so call Close next. A
// second call of Leave does nothing.
func (c *Cluster) Leave(ctx context.Context) error { return c.self().Leave(ctx) }

// Close closes the sockets and waits until every goroutine has ended. From then on this process
// follows local rules. Closing twice does nothing.
//
// Close does not notify the other members, so call Leave first in a graceful shutdown. Otherwise
// the others notice only after several seconds and treat this member as crashed. If several members
// close without leaving, the others suspect a network partition.
//
// Close usually takes a few milliseconds. If the member is probing an unresponsive peer, Close
// waits until the probe times out: about a second, and at most ten.
func (c *Cluster) Close() error { return c.self().Close() }

// Name returns Config.Cluster. The name of this member is in Health.
func (c *Cluster) Name() string { return c.self().Name() }

// Addr returns this member's address. Other members put it into Config.Seeds to find this one.
func (c *Cluster) Addr() string { return c.self().Addr() }

// Zone returns Config.Zone. Package failover prefers endpoints in this zone.
func (c *Cluster) Zone() string { return c.self().Zone() }

// Members returns the live members, including this one, sorted by name.
func (c *Cluster) Members() []Member { return c.self().Members() }

// Health returns the state of the coordination. It is at most one tick (250 ms) old.
func (c *Cluster) Health() Health { return c.self().Health() }

// Probe actively diagnoses connectivity and configuration problems between members. It
//
//   - tries to join the seeds that are not members
//   - contacts every other member by TCP and by UDP, including with full-size gossip datagrams
//   - asks every other member to connect back, and to report its clock and its policies
//   - asks members on other hosts whether they can reach the other members on this host, and the
//     members that this one cannot reach
//
// Probe takes up to ten seconds for every 16 unresponsive members, and returns early when ctx ends.
// Health.Unreachable lists the faults that the member detects passively, which takes half a minute
// or more.
func (c *Cluster) Probe(ctx context.Context) Probed { return c.open().Probe(ctx) }

// Services returns what the callers of each service experience in this process, sorted by service.
// There are none if the cluster is closed or nil.
func (c *Cluster) Services() []ServiceStatus {
	if m, ok := c.self().(interface{ Services() []ServiceStatus }); ok {
		return m.Services()
	}
	return nil
}

// Endpoints returns the endpoints that this process uses, sorted by service and name. There are
// none if the cluster is closed or nil.
func (c *Cluster) Endpoints() []Endpoint { return c.self().Endpoints() }

// Decisions returns this process's latest n decisions about all services, newest first. The last
// 256 are kept for each service. While an endpoint is ejected, decisions that restrict only its
// retries are omitted, because they may change with every probe. There are none if the cluster is
// closed or nil.
func (c *Cluster) Decisions(n int) []Decision { return c.self().Decisions(n) }

// Budgets returns the retry budgets of this process that take part in the cluster, sorted by
// service. There are none if the cluster is closed or nil.
func (c *Cluster) Budgets() []Budget { return c.self().Budgets() }

// Queues describes the calls that are waiting in the queues of this process, sorted by service.
// Services without a waiting call are left out. Members do not exchange this information, so it
// says nothing about other members. There are none if the cluster is closed or nil.
func (c *Cluster) Queues() []Queue {
	if m, ok := c.self().(interface{ Queues() []Queue }); ok {
		return m.Queues()
	}
	return nil
}

// Active says which endpoint of an active/passive group is in use, since when, and why. See
// failover.Active for its fields.
//
//	Service   string
//	Endpoint  string                // the configured entry that receives all calls
//	Previous  string                // the entry that was active before the last switch
//	Endpoints []string              // all entries, in order of preference
//	Epoch     uint64                // increases with each switch
//	Since     time.Time             // when the switch was decided
//	Reason    failover.SwitchReason // why the switch was made
//	Source    breaker.Source        // who decided the switch
//	Pinned    bool                  // an operator's override forbids a switch
//	Blocked   failover.SwitchBlock  // why there is no switch although calls fail
//	Deposed   []string              // the entries to which a one-way group does not return
type Active = model.Active

// Active returns the state of the active/passive groups of this process, sorted by service.
func (c *Cluster) Active() []Active {
	if m, ok := c.self().(interface{ Active() []Active }); ok {
		return m.Active()
	}
	return nil
}

// History returns what has happened after since at the endpoints of a service, or at all endpoints
// if service is empty. Recording begins with the first call of History. It covers at most 256
// endpoints of services that are in use, and the last 15 minutes of each, in 36 kB. A nil Cluster
// has no history.
func (c *Cluster) History(service string, since time.Time) History {
	return c.self().History(service, since)
}

// Verdicts returns the aggregators' verdicts about the endpoints that History covers, as of at most
// a second ago. They are recorded from the first call of History on, and listed in the order in
// which the endpoints were first seen.
func (c *Cluster) Verdicts() []Verdict { return c.self().Verdicts() }

// Incidents returns the last 100 completed incidents, newest first. They include incidents of other
// members that this member received when it joined; Incident.Member names the origin. The caller
// must not modify their Course.
func (c *Cluster) Incidents() []Incident { return c.self().Incidents() }

// OngoingIncidents returns interim records of at most 100 of this member's incidents that are not
// over, the newest first. They are at most a second old, and recorded from the first call of
// History on. The final record of an incident has another ID. Do not change their Course.
func (c *Cluster) OngoingIncidents() []Incident {
	if m, ok := c.open().(interface{ OngoingIncidents() []Incident }); ok {
		return m.OngoingIncidents()
	}
	return nil
}

// Suspend makes this process follow only its local rules, as without a cluster, for all services
// and with immediate effect, until Resume is called. It is the kill switch for when the
// coordination itself does harm, so it neither blocks nor depends on other members.
//
// The member stays in the cluster in shadow mode: it sends reports and receives verdicts as before,
// and its Incidents show what the cluster would have done. Overrides have no effect on it. An
// operator can put all members into this state with a LocalRules override.
func (c *Cluster) Suspend() { c.self().Suspend() }

// Resume ends Suspend. The cluster's current advice applies immediately.
func (c *Cluster) Resume() { c.self().Resume() }

// SetKeys replaces Config.Keys while the member runs, for example after a mounted Secret has
// changed. Setting the same keys again does nothing, so a program may simply do so every few seconds.
//
// The members need not get the new keys at the same time. Each member keeps using a removed key
// until all live members hold a new one, for at most ten minutes. Members that have no new key by
// then are cut off.
//
// The error is a *ConfigError for each fault, as from Validate. Encryption cannot be turned on or off
// while a member runs.
func (c *Cluster) SetKeys(keys [][]byte) error { return c.self().SetKeys(keys) }

// SetOperators replaces Config.Operators while the member runs. Overrides signed with a removed key
// end immediately on this member. Give all members the same keys.
func (c *Cluster) SetOperators(operators []ed25519.PublicKey) error {
	return c.self().SetOperators(operators)
}

// PlaceOverride puts a signed override in force and sends it to all members. If the override is
// already known, it does nothing. The error is an *OverrideError, unless the cluster is nil or
// closed.
func (c *Cluster) PlaceOverride(signed []byte) (Override, error) {
	return c.open().PlaceOverride(signed)
}

// Overrides returns the overrides in force, most recently issued first. Some may be of a kind that
// only a later release knows, for which Kind.Known is false. This member forwards those but does
// not apply them.
func (c *Cluster) Overrides() []Override { return c.self().Overrides() }

// CoordService returns the state that this process shares for a service that it calls. The same
// name gives the same pointer, and the state is kept until the cluster is closed.
//
// It returns nil, which stands for "no cluster", if the Cluster is nil or closed, if the name is
// empty, longer than 64 bytes or not UTF-8, and if 256 other services are in use.
func (c *Cluster) CoordService(name string) coord.Service {
	s, _ := c.self().HoldService(name)
	return s
}

// noMember is the null implementation of member, which stands for "no cluster".
type noMember struct{}

func (noMember) Closed() bool                                   { return true }
func (noMember) Leave(context.Context) error                    { return nil }
func (noMember) Close() error                                   { return nil }
func (noMember) Name() string                                   { return "" }
func (noMember) Addr() string                                   { return "" }
func (noMember) Zone() string                                   { return "" }
func (noMember) Members() []Member                              { return nil }
func (noMember) Probe(context.Context) Probed                   { return Probed{} }
func (noMember) Endpoints() []Endpoint                          { return nil }
func (noMember) Decisions(int) []Decision                       { return nil }
func (noMember) Budgets() []Budget                              { return nil }
func (noMember) History(string, time.Time) History              { return History{} }
func (noMember) Verdicts() []Verdict                            { return nil }
func (noMember) Incidents() []Incident                          { return nil }
func (noMember) Suspend()                                       {}
func (noMember) Resume()                                        {}
func (noMember) SetKeys([][]byte) error                         { return nil }
func (noMember) SetOperators([]ed25519.PublicKey) error         { return nil }
func (noMember) Overrides() []Override                          { return nil }
func (noMember) HoldService(string) (*upstream.Service, func()) { return nil, func() {} }
func (noMember) CoordMembers() (string, []subset.Member)        { return "", nil }
func (noMember) CoordSubset() subset.Rule                       { return nil }
func (noMember) CoordQuotas() []limits.Quota                    { return nil }

func (noMember) HoldQuota(string, func() limits.Quota) (limits.Quota, func()) { return nil, func() {} }

func (noMember) Health() Health {
	return Health{Reason: "no cluster: gossip.Join was not called or has failed; working with local rules"}
}

func (noMember) PlaceOverride([]byte) (Override, error) {
	return Override{}, errors.New("gossip: cannot place an override: this process has not joined a cluster, or has closed its membership")
}
