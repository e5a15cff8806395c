// Package diagnostics defines what the console, murmurctl and the metrics read from a member, beyond the public
// methods of gossip.Cluster. The JSON keys of its types are those of the console's API.
package diagnostics

import (
	"context"
	"errors"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

// View is a member as operators see it. The names of endpoints have no secrets in it. Lists are sorted by service
// and name unless their comments say otherwise, and those about services are empty once the member is closed.
type View interface {
	coord.Member

	// These are documented on gossip.Cluster.
	Name() string
	Zone() string
	Members() []Member
	Health() Health
	Services() []inspect.Service
	Endpoints() []Endpoint
	Incidents() []inspect.Incident
	Overrides() []inspect.Override
	PlaceOverride(signed []byte) (inspect.Override, error)

	// Probe diagnoses problems of connectivity and configuration between members. It
	//
	//   - tries to join the seeds that are not members
	//   - contacts every other member by TCP and by UDP, including with full-size gossip datagrams
	//   - asks every other member to connect back, and to report its clock and its policies
	//   - asks members on other hosts whether they can reach the other members on this host, and the
	//     members that this one cannot reach
	//
	// It takes up to ten seconds for every 16 unresponsive members, and returns early when ctx ends.
	Probe(ctx context.Context) Probed

	// Decisions returns this process's latest n decisions about all services, newest first. The last 256 are
	// kept for each service. While an endpoint is ejected, decisions that restrict only its retries are
	// omitted, because they may change with every probe.
	Decisions(n int) []Decision

	Budgets() []Budget      // the retry budgets that take part in the cluster
	Queues() []Queue        // the services for which calls are waiting in this process
	Active() []model.Active // the active/passive groups

	// History returns what has happened after since at the endpoints of a service, or at all endpoints if
	// service is empty. Recording begins with its first call. It covers at most 256 endpoints of services that
	// are in use, and the last 15 minutes of each, in 36 kB.
	History(service string, since time.Time) History

	// Verdicts returns the aggregators' verdicts about the endpoints that History covers, as of at most a
	// second ago, in the order in which the endpoints were first seen.
	Verdicts() []Verdict

	// OngoingIncidents returns interim records of at most 100 of this member's incidents that are not over,
	// the newest first. They are at most a second old, and recorded from the first call of History on. The
	// final record of an incident has another ID. Do not change their Course.
	OngoingIncidents() []inspect.Incident

	CoordQuotas() []limits.Quota               // this process's shares of quotas
	QuotaHistories() map[string]limits.History // when each of them has last restricted a call
	CoordPeersCall(service string) bool        // whether any other member calls a service
}

// Of returns the view of a *gossip.Cluster. If there is no cluster, the view is empty.
func Of(c coord.Cluster) View {
	if v, ok := coord.As[View](c); ok {
		return v
	}
	return noMember{}
}

// Member is a gossip.Member, with its last message.
type Member struct {
	Name    string `json:"name"`
	Addr    string `json:"addr"`
	Zone    string `json:"zone,omitempty"`
	Self    bool   `json:"self,omitempty"`
	Version string `json:"version,omitempty"`
	Program string `json:"program,omitempty"`

	// Heard is when the local member last received a message from this member. Trust is the confidence, from 0
	// to 1, that this member reported in that message; see Health.Trust.
	//
	// Both are recorded from the first call of History on. They are set only for members that send messages to
	// the local one: a member reports only to the aggregators of the services that it calls.
	Heard time.Time `json:"heard,omitzero"`
	Trust *float64  `json:"trust,omitempty"`
}

// ErrNoMember is the error of PlaceOverride if there is no cluster, or if the member is closed.
var ErrNoMember = errors.New("gossip: cannot place an override: this process has not joined a cluster, or has closed its membership")

// noMember is the View of a process without a cluster.
type noMember struct{}

func (noMember) Closed() bool                              { return true }
func (noMember) Name() string                              { return "" }
func (noMember) Zone() string                              { return "" }
func (noMember) Members() []Member                         { return nil }
func (noMember) Services() []inspect.Service               { return nil }
func (noMember) Endpoints() []Endpoint                     { return nil }
func (noMember) Incidents() []inspect.Incident             { return nil }
func (noMember) Overrides() []inspect.Override             { return nil }
func (noMember) Probe(context.Context) Probed              { return Probed{} }
func (noMember) Decisions(int) []Decision                  { return nil }
func (noMember) Budgets() []Budget                         { return nil }
func (noMember) Queues() []Queue                           { return nil }
func (noMember) Active() []model.Active                    { return nil }
func (noMember) History(string, time.Time) History         { return History{} }
func (noMember) Verdicts() []Verdict                       { return nil }
func (noMember) OngoingIncidents() []inspect.Incident      { return nil }
func (noMember) CoordQuotas() []limits.Quota               { return nil }
func (noMember) QuotaHistories() map[string]limits.History { return nil }
func (noMember) CoordPeersCall(string) bool                { return false }

func (noMember) Health() Health {
	return Health{Reason: "no cluster: gossip.Join was not called or has failed; working with local rules"}
}

func (noMember) PlaceOverride([]byte) (inspect.Override, error) {
	return inspect.Override{}, ErrNoMember
}
