// Package membership has the Cluster that gossip.Join returns, and all that it tells. Package gossip has each of these types under
// the same name, so programs need not import this one. Config, Join and the kinds of override are those of package gossip.
//
// It knows no network. So package otel can take a Cluster, and a program with telemetry but no cluster links neither package gossip
// nor memberlist.
package membership

import (
	"context"
	"crypto/ed25519"
	"errors"
	"time"

	"github.com/murmuration-go/murmuration/internal/balancer/subset"
	"github.com/murmuration-go/murmuration/internal/cluster/switchover/peerlink"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/monitor"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// Cluster is this process's membership of a cluster. Its methods are safe for concurrent use. A
// nil *Cluster stands for "no cluster", and all methods work on it. The same holds for a zero Cluster.
type Cluster struct{ member member }

// self returns the member, which is none for a nil or zero Cluster.
func (c *Cluster) self() member {
	if c == nil || c.member == nil {
		return none{}
	}
	return c.member
}

// open is self for what a closed member cannot do.
func (c *Cluster) open() member {
	if c.self().Closed() {
		return none{}
	}
	return c.self()
}

var (
	_ upstream.Keeper = (*Cluster)(nil)
	_ subset.Cluster  = (*Cluster)(nil)
)

// member does what the methods of a Cluster say.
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

// Of is for package gossip, which has the only kind of member. Programs call gossip.Join.
func Of(m member) *Cluster { return &Cluster{m} }

// Member is a live member of the cluster.
type Member struct {
	Name string `json:"name"` // unique to this start of the process
	Addr string `json:"addr"` // "host:port", as used in Config.Seeds
	Zone string `json:"zone,omitempty"`
	Self bool   `json:"self,omitempty"`

	// Version is the version of this module in the member's program. It is empty if the member does
	// not tell it: its release does not, or its program was built from a checkout.
	Version string `json:"version,omitempty"`

	// Program is the name of the member's program: Config.Program there. It is empty if the member's
	// release does not tell it.
	Program string `json:"program,omitempty"`

	// ActivePassive says that the member's release takes part in active/passive failover. Members of
	// earlier releases choose their endpoints by themselves.
	ActivePassive bool `json:"active_passive,omitempty"`

	// Heard is when this member last sent a message to the member that was asked, and Trust how
	// far it trusted its own view then, from 0 to 1.
	//
	// They are recorded from the first call of History on. They are set only for members that
	// have a reason to send such messages: members report to the stewards of the services that
	// they use.
	Heard time.Time `json:"heard,omitzero"`
	Trust *float64  `json:"trust,omitempty"`
}

// Leave tells the other members that this one is leaving, and waits until the message is on its
// way. That takes some tenths of a second, or more than one if all leave at once. It takes 5 s at most, or until ctx ends;
// then the error says which, and Close gives the message up to a second. From then on the member follows local rules. It
// cannot join again: call Close next. Leaving twice does nothing.
func (c *Cluster) Leave(ctx context.Context) error { return c.self().Leave(ctx) }

// Close closes the sockets and waits until every goroutine has ended. From then on this process
// follows local rules. Closing twice does nothing.
//
// Close does not tell the other members. Call Leave first if the process ends in good order.
// Otherwise the others find out only after some seconds and take this member for crashed; if
// several members close without leaving, that looks like a split network.
//
// Close usually takes some milliseconds. If this member is just probing a peer that does not
// answer, Close waits until the probe times out: about a second, and at most ten.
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

// Probe finds out what keeps members from working together. It asks
//
//   - the seeds that are not members to let this one join
//   - each other member for an answer, by TCP and by UDP, there also in datagrams as large as those of
//     gossip
//   - each other member to connect to this one, and to tell its clock and its policies
//   - members on other hosts whether they reach the other members on this one, and those that this one does
//     not reach
//
// It takes up to ten seconds for each 16 members that do not answer, and ends early when ctx
// ends. Health.Unreachable has what the member notices by itself, after half a minute or more.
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

// Decisions returns the latest decisions of this process about all services, at most n, the
// newest first. The last 256 for each service are kept. While first attempts avoid an endpoint, what
// restricts only its retries is left out, since that may change with every probe. There are none if the
// cluster is closed or nil.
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
//	Endpoint  string                // the entry of the configuration that gets all calls
//	Previous  string                // the one before the last switch
//	Endpoints []string              // all entries, in the order of preference
//	Epoch     uint64                // grows with each switch
//	Since     time.Time             // when the switch was decided
//	Reason    failover.SwitchReason // for the switch
//	Source    breaker.Source        // who has decided it
//	Pinned    bool                  // an operator's override forbids a switch
//	Blocked   failover.SwitchBlock  // why there is no switch although this process's calls fail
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

// Verdicts returns the stewards' verdicts about the endpoints that History covers, as they were at
// most a second ago. They are in the order in which the endpoints were first seen, and recorded
// from the first call of History on.
func (c *Cluster) Verdicts() []Verdict { return c.self().Verdicts() }

// Incidents returns the last 100 incidents that are over, the newest first. That includes incidents
// of other members, which this one was told of when it joined; Incident.Member says whose they are.
// Do not change their Course.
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

// Suspend makes this process follow its local rules only, for all services and at once, until Resume. It
// then decides by itself, as without a cluster.
// It is the switch for when the coordination itself does harm, so it needs nothing from the other
// members and waits for nothing.
//
// The member stays in the cluster in shadow mode: it reports and hears as before, and its Incidents
// tell what the cluster would have done. Operators' orders have no effect on it. An operator can put
// all members into this state by an order of the kind LocalRules.
func (c *Cluster) Suspend() { c.self().Suspend() }

// Resume ends Suspend: what the cluster advises by now is in force at once.
func (c *Cluster) Resume() { c.self().Resume() }

// SetKeys replaces Config.Keys while the member runs, for example after a mounted Secret has
// changed. Setting the same keys again does nothing, so a program may simply do so every few seconds.
//
// The members need not get the new keys at the same time. Each of them goes on using a key that was
// left out until all live members hold a new one, and for ten minutes at most. Members that have not
// got a new key by then are cut off.
//
// The error is a *ConfigError for each fault, as from Validate. Encryption cannot be turned on or off
// while a member runs.
func (c *Cluster) SetKeys(keys [][]byte) error { return c.self().SetKeys(keys) }

// SetOperators replaces Config.Operators while the member runs. Overrides that were signed with a key
// that is not among them any more end here at once. Give all members the same keys.
func (c *Cluster) SetOperators(operators []ed25519.PublicKey) error {
	return c.self().SetOperators(operators)
}

// PlaceOverride puts a signed override in force and sends it to all members. If the override is
// already known, it does nothing. The error is an *OverrideError, unless the cluster is nil or
// closed.
func (c *Cluster) PlaceOverride(signed []byte) (Override, error) {
	return c.open().PlaceOverride(signed)
}

// Overrides returns the overrides in force, the latest issued first. Some may be of a kind that
// only a later release knows, so that their Kind.Known is false. This member passes them on but
// does not obey them.
func (c *Cluster) Overrides() []Override { return c.self().Overrides() }

// CoordService returns the state that this process shares for a service that it calls. The same
// name gives the same pointer, and the state is kept until the cluster is closed.
//
// It returns nil, which stands for "no cluster", if the Cluster is nil or closed, if the name is
// empty, longer than 64 bytes or not UTF-8, and if 256 other services are in use.
func (c *Cluster) CoordService(name string) coord.Service {
	s, _ := c.HoldService(name)
	return s
}

// HoldService is CoordService for a caller that will stop using the service, such as a
// failover.Group that is closed one day. The caller then calls done. The service is forgotten ten
// seconds after its last user has done so.
func (c *Cluster) HoldService(name string) (s *upstream.Service, done func()) {
	return c.self().HoldService(name)
}

// CoordMembers returns the name of this member, and the names and zones of all live members. A
// failover.Group calls it to work out which endpoints each member uses. If the Cluster is nil, left
// or closed, there are none.
func (c *Cluster) CoordMembers() (self string, all []subset.Member) { return c.self().CoordMembers() }

// CoordSubset returns the rule by which a failover.Group works that out. If the Cluster is nil, there is none.
func (c *Cluster) CoordSubset() subset.Rule { return c.self().CoordSubset() }

// HoldQuota returns this process's part in a quota that the members share: what create makes, or what another user in the
// process has made under that name. The caller calls done when it does not use the quota any more. The quota is forgotten ten
// seconds after its last user has done so.
//
// It returns nil, which stands for "no cluster", if the Cluster is nil or closed, if the name is empty, longer than 64 bytes
// or not UTF-8, and if 256 other quotas are in use.
func (c *Cluster) HoldQuota(name string, create func() limits.Quota) (q limits.Quota, done func()) {
	return c.self().HoldQuota(name, create)
}

// CoordSwitchover connects an active/passive group to its peers. It is for package failover.
func (c *Cluster) CoordSwitchover(service string) (peerlink.Link, error) {
	if m, ok := c.self().(peerlink.Cluster); ok {
		return m.CoordSwitchover(service)
	}
	return nil, nil
}

// CoordQuotas returns this process's parts in the quotas that it uses, by name. Package console shows them.
func (c *Cluster) CoordQuotas() []limits.Quota { return c.self().CoordQuotas() }

// CoordLookups returns the status of endpoint discovery in this process. It is for package otel.
func (c *Cluster) CoordLookups() []*upstream.Lookup {
	if m, ok := c.self().(interface{ CoordLookups() []*upstream.Lookup }); ok {
		return m.CoordLookups()
	}
	return nil
}

// CoordPeersCall reports whether another member has announced that it calls the service. Members
// announce short hashes, so there are rare false positives. It is for package console.
func (c *Cluster) CoordPeersCall(service string) bool {
	m, ok := c.self().(interface{ CoordPeersCall(string) bool })
	return ok && m.CoordPeersCall(service)
}

// CoordLogger returns the member's logger, or nil if there is no member. It is for package failover.
func (c *Cluster) CoordLogger() monitor.Logger {
	if m, ok := c.self().(interface{ CoordLogger() monitor.Logger }); ok {
		return m.CoordLogger()
	}
	return nil
}

// none is the member of "no cluster".
type none struct{}

func (none) Closed() bool                                   { return true }
func (none) Leave(context.Context) error                    { return nil }
func (none) Close() error                                   { return nil }
func (none) Name() string                                   { return "" }
func (none) Addr() string                                   { return "" }
func (none) Zone() string                                   { return "" }
func (none) Members() []Member                              { return nil }
func (none) Probe(context.Context) Probed                   { return Probed{} }
func (none) Endpoints() []Endpoint                          { return nil }
func (none) Decisions(int) []Decision                       { return nil }
func (none) Budgets() []Budget                              { return nil }
func (none) History(string, time.Time) History              { return History{} }
func (none) Verdicts() []Verdict                            { return nil }
func (none) Incidents() []Incident                          { return nil }
func (none) Suspend()                                       {}
func (none) Resume()                                        {}
func (none) SetKeys([][]byte) error                         { return nil }
func (none) SetOperators([]ed25519.PublicKey) error         { return nil }
func (none) Overrides() []Override                          { return nil }
func (none) HoldService(string) (*upstream.Service, func()) { return nil, func() {} }
func (none) CoordMembers() (string, []subset.Member)        { return "", nil }
func (none) CoordSubset() subset.Rule                       { return nil }
func (none) CoordQuotas() []limits.Quota                    { return nil }

func (none) HoldQuota(string, func() limits.Quota) (limits.Quota, func()) { return nil, func() {} }

func (none) Health() Health {
	return Health{Reason: "no cluster: gossip.Join was not called or has failed; working with local rules"}
}

func (none) PlaceOverride([]byte) (Override, error) {
	return Override{}, errors.New("gossip: cannot place an override: this process has not joined a cluster, or has closed its membership")
}
