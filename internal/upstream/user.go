package upstream

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/upstream/evidence"
)

// User is a component of this process that uses an endpoint, such as a breaker, with the properties
// that it reports for the endpoint. For each property, the most recently joined user that reports
// it wins. When the last user leaves, its properties stay in effect at the endpoint, but no longer
// count towards the settings of the service; see Service.derive.
type User struct {
	endpoint *Endpoint // nil if there is no shared state to report to
	own      LocalBreaker
	evidence atomic.Pointer[evidence.Record]
	place    atomic.Pointer[model.Place]
	ejection atomic.Pointer[func(now time.Duration) model.Avoidance]
	weight   atomic.Pointer[func() model.Part]
	tolerant atomic.Bool

	// Service.mu guards the fields below; see BreakerSettings.
	policy  uint64
	timeout time.Duration
}

// BreakerSettings are the settings of a breaker that affect the state that it shares.
type BreakerSettings struct {
	// Policy is compared with that of other replicas. It must have its defaults filled in.
	Policy coord.Values

	// AttemptTimeout is 0 if there is none.
	AttemptTimeout time.Duration

	// Tolerant says that the breaker stays closed through more failures than by default. The shared
	// circuit breaker then does not reject its calls because of fast failures.
	Tolerant bool
}

// LocalBreaker gives access to the local state of an endpoint's breaker.
type LocalBreaker interface {
	OwnPath() bool // only this member fails to reach the endpoint
	State() string // closed, half-open or open
}

// Observer is a LocalBreaker that rechecks its state at each tick and after each change of advice.
type Observer interface{ Observe() }

func (e *Endpoint) observe() {
	for _, u := range e.joined() {
		if o, ok := u.own.(Observer); ok {
			o.Observe()
		}
	}
}

// Join adds a user with its breaker, which is nil if it has none. The user calls Leave in the end.
func (e *Endpoint) Join(own LocalBreaker) *User {
	u := &User{endpoint: e, own: own}
	if e == nil {
		return u
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	all := append(slices.Clone(e.joined()), u)
	if e.unused {
		all = all[len(all)-1:]
		e.unused = false
	}
	e.users.Store(&all)
	return u
}

// Leave removes the user and, unless it is the last one, withdraws its properties.
func (u *User) Leave() {
	u.endpoint.changeUsers(func() { u.endpoint.remove(u) })
}

// Configure replaces the settings of the user's breaker.
func (u *User) Configure(s BreakerSettings) {
	u.endpoint.changeUsers(func() {
		u.policy = s.Policy.Hash()
		u.timeout = s.AttemptTimeout
		u.tolerant.Store(s.Tolerant)
	})
}

// changeUsers is Service.changeOwners for a change to a user. It does nothing on a nil Endpoint.
func (e *Endpoint) changeUsers(change func()) {
	if e == nil {
		return
	}
	e.service.changeOwners(change)
	if e.tolerant() && e.Advice().Outage.State == model.Failing {
		e.republish()
	}
}

func (e *Endpoint) remove(u *User) {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch all := e.joined(); {
	case !slices.Contains(all, u): // it has left before
	case len(all) == 1:
		e.unused = true
	default:
		e.users.Store(new(slices.DeleteFunc(slices.Clone(all), func(other *User) bool { return other == u })))
	}
}

// InUse reports false once all users of the endpoint have left, and on a nil Endpoint.
func (e *Endpoint) InUse() bool {
	if e == nil {
		return false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return !e.unused
}

// SetEvidence publishes the user's record of the endpoint.
func (u *User) SetEvidence(r *evidence.Record) { u.evidence.Store(r) }

// evidence returns the record of the endpoint, or nil if no user keeps one.
func (e *Endpoint) evidence() *evidence.Record {
	return lastReported(e, func(u *User) *evidence.Record { return u.evidence.Load() })
}

// Locate records this member's zone, whether it prefers another endpoint, and the capacity of this
// one.
func (u *User) Locate(p model.Place) { u.place.Store(&p) }

// yields reports whether this process's requests are spillover traffic at an endpoint that has
// callers of its own. Another zone is assumed to have some, because they need not be in this cluster.
func (e *Endpoint) yields(a *model.Advice) bool {
	p := lastReported(e, func(u *User) *model.Place { return u.place.Load() })
	if p == nil || !p.Spillover {
		return false
	}
	return !p.Standby || a.OwnCallers
}

func (e *Endpoint) tolerant() bool {
	all := e.joined()
	return len(all) > 0 && all[len(all)-1].tolerant.Load()
}

// SetEjectionFunc sets the function that reports whether local outlier detection has ejected the
// endpoint.
func (u *User) SetEjectionFunc(f func(now time.Duration) model.Avoidance) { u.ejection.Store(&f) }

// SetWeightFunc sets the function that returns the result of Endpoint.Weight.
func (u *User) SetWeightFunc(f func() model.Part) { u.weight.Store(&f) }

// joined returns the users in the order in which they joined.
func (e *Endpoint) joined() []*User {
	if e != nil {
		if all := e.users.Load(); all != nil {
			return *all
		}
	}
	return nil
}

// Joined reports whether the endpoint has, or had, a user.
func (e *Endpoint) Joined() bool { return len(e.joined()) > 0 }

// lastReported returns the property that by extracts from the most recent user that has it, or nil.
func lastReported[T any](e *Endpoint, by func(u *User) *T) *T {
	for _, u := range slices.Backward(e.joined()) {
		if t := by(u); t != nil {
			return t
		}
	}
	return nil
}

func (u *User) breaker() *LocalBreaker {
	if u.own == nil {
		return nil
	}
	return &u.own
}

// Breaker returns the state of this member's own breaker, or closed if it has none.
func (e *Endpoint) Breaker() string {
	if own := lastReported(e, (*User).breaker); own != nil {
		return (*own).State()
	}
	return "closed"
}

// Ejection returns whether and why the endpoint is ejected, by the cluster or by this member.
func (e *Endpoint) Ejection(now time.Duration) model.Avoidance {
	if e == nil {
		return model.Avoidance{}
	}
	var own model.Avoidance
	if f := lastReported(e, func(u *User) *func(time.Duration) model.Avoidance { return u.ejection.Load() }); f != nil {
		own = (*f)(now)
	}
	return model.CombineEjections(e.Advice().Ejected(now), own)
}

// Weight returns the fraction of its configured share of this member's first attempts that the
// endpoint gets after load balancing, or 0 if it gets its full share.
func (e *Endpoint) Weight() model.Part {
	if f := lastReported(e, func(u *User) *func() model.Part { return u.weight.Load() }); f != nil {
		return (*f)()
	}
	return 0
}

// AdmitRatio returns the admit ratio of the advice in force. It returns 0 while the local breaker
// is not closed, although that breaker sends probes.
func (e *Endpoint) AdmitRatio() float64 {
	if e.Breaker() != "closed" {
		return 0
	}
	return e.Advice().AdmitRatio.Float()
}
