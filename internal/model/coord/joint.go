// Package coord says what a retry budget has to know of a cluster. Who has none links nothing else of it.
package coord

import (
	"reflect"
	"time"
)

// Cluster is the coordination that a member takes part in. *gossip.Cluster
// implements it. A nil Cluster, and a nil pointer stored in one, both mean "no
// cluster": every user of the interface then works from local evidence alone.
//
// Implementations must be safe for concurrent use.
type Cluster interface {
	// CoordService returns the member's shared state for one upstream
	// service, a *upstream.Service, and the same one for the same name. It returns nil when the
	// service cannot take part (no cluster, closed, or too many services);
	// callers then work locally.
	CoordService(name string) Service
}

// Service is what the members know together about a service.
type Service interface {
	// Attach returns the value kept under key, which create makes if there is none.
	Attach(key any, create func() any) any
	Company() *Company // nil if there are no others
	Mode() Mode        // which retries are allowed
	Burns() uint64     // how often the retry budget had to be emptied
	// Pushback returns how long retries must wait, and how many members are failing.
	Pushback(now time.Duration) (left time.Duration, failing int)
	Held(endpoint string)   // a retry was not made because none are allowed
	Denied(endpoint string) // the budget did not pay for one
	TellBudget(rules Values, stats func() BudgetStats)
}

// Present reports whether c is a cluster, that is, neither nil nor a nil pointer.
func Present(c Cluster) bool { return present(c) }

func present(v any) bool {
	p := reflect.ValueOf(v)
	return p.IsValid() && (p.Kind() != reflect.Pointer || !p.IsNil())
}

// Resolve returns what the cluster knows about a service, or nil if c is no cluster or the service cannot take part.
func Resolve(c Cluster, service string) Service {
	if !Present(c) {
		return nil
	}
	if s := c.CoordService(service); present(s) {
		return s
	}
	return nil
}

// Nobody is the Service of a client that has no cluster.
var Nobody Service = nobody{}

type nobody struct{}

func (nobody) Attach(_ any, create func() any) any         { return create() }
func (nobody) Company() *Company                           { return nil }
func (nobody) Mode() Mode                                  { return RetryAll }
func (nobody) Burns() uint64                               { return 0 }
func (nobody) Pushback(time.Duration) (time.Duration, int) { return 0, 0 }
func (nobody) Held(string)                                 {}
func (nobody) Denied(string)                               {}
func (nobody) TellBudget(Values, func() BudgetStats)       {}
