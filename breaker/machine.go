package breaker

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/publicname"
	"github.com/murmuration-go/murmuration/internal/upstream/health"
)

// machine adapts a Breaker to health.Breaker, which documents the methods. It is a separate type to
// keep them out of the public API.
type machine Breaker

func (m *machine) OwnPath() bool { return (*Breaker)(m).reportsOwnPath() }
func (m *machine) State() string { return (*Breaker)(m).localState().String() }

// Reconfigure replaces the thresholds and timeouts of a breaker that belongs to a failover.Group, which
// has validated c. The breaker keeps its state and its counts. The other fields of c are not used.
func (m *machine) Reconfigure(c Config) {
	was := m.config.Load()
	c.Service = was.Service
	c.Window = was.Window
	c.Classify = was.Classify
	c.Hooks = was.Hooks
	next := c.resolve(was.InGroup)
	m.config.Store(next)
	(*Breaker)(m).updateRecord()
	m.current.Load().refusal.Store(nil) // it has the time of the next probe
}

func (m *machine) Refused(ctx context.Context, refusal error, r *attempts.Request, timeout time.Duration) {
	e, ok := refusal.(*OpenError)
	if r != nil {
		r.Failed(attempts.Failure{
			Service: m.Owner(), Timeout: timeout, Refused: true, Uncertain: ok && e.mayBeHealthy(),
		})
	}
	if h := m.config.Load().Hooks.Refused; h != nil && ok {
		h(ctx, e)
	}
}

// mayBeHealthy reports whether the rejection is a precaution, and no proof that the endpoint fails.
func (e *OpenError) mayBeHealthy() bool {
	if e.Surge {
		return true
	}
	return e.Source != inspect.SourceOperator && e.Evidence.State == "closed" // the aggregator's state, not this breaker's
}

func (m *machine) Made(rejection error) bool {
	e, ok := rejection.(*OpenError)
	return ok && e.Service == m.config.Load().Service && e.Endpoint == m.endpoint
}

func (m *machine) StateAt(a *model.Advice, now time.Duration) string {
	return m.current.Load().stateAt(a, now).String()
}

func (m *machine) FailsFast() bool {
	l := m.current.Load()
	return l.unreachable.Load() && l.earlyProbes.Load() == 0
}

func (m *machine) MinOpen() time.Duration { return m.config.Load().MinOpen }

func (m *machine) BeginProbation() bool {
	b := (*Breaker)(m)
	if m.MinOpen() > 0 || b.shared.Advice().Frozen {
		return false
	}
	if l := m.current.Load(); State(l.state.Load()) != Closed {
		b.reset(l, true)
	}
	return true
}

func (m *machine) Hasten(paced bool) bool {
	b := (*Breaker)(m)
	a := b.shared.Advice()
	if a.ReplacesBreaker() || a.Frozen || a.Outage.Down() {
		return false
	}
	now := clock.Now()
	l := b.machine(a, now)
	var open model.OpenBreaker
	l.describe(&open)
	wait := open.EarlyProbeDelay()
	if paced && l.earlyProbes.Load() == 0 {
		wait = 0
	}
	if State(l.state.Load()) != Open || now-time.Duration(l.openedAt.Load()) <= wait {
		return false
	}
	if alreadyDue := l.probeEarly.Swap(true); alreadyDue {
		return false
	}
	l.earlyProbes.Add(1)
	return true
}

// Enter returns no pass while the cluster's advice is binding, since the state machine is then
// bypassed. It also returns none while an operator has frozen the state machine, which then keeps
// its state.
func (m *machine) Enter(a *model.Advice, t *attempts.Terms, retry bool, now time.Duration) (_ health.Pass, probe bool, _ error) {
	b, l := (*Breaker)(m), m.current.Load()
	if a.ReplacesBreaker() {
		if State(l.state.Load()) != Closed && !a.Frozen {
			b.reset(l, false)
		}
		return nil, false, nil
	}
	if a.Frozen {
		return nil, false, b.frozen(b.machine(a, now), a)
	}
	if p := l.pass.Load(); p != nil && now < p.until && l.era == a.Generation {
		return p, false, nil // The breaker is closed, and its shared pass is still valid.
	}
	l = b.machine(a, now)
	if retry && l.open(now) && l.secondProbe.CompareAndSwap(true, false) {
		return secondProbe{l}, true, nil
	}
	p := l.enter(now)
	if p == nil {
		return nil, false, l.refuse(a, now)
	}
	probe = p.closed == nil // The pass was issued while the breaker was half-open.
	if probe {
		p.watchIdle(t)
	} else {
		b.notify() // the concurrency limit may have ceased to reject calls
	}
	return p, probe, nil
}

// frozen returns the refusal by a local machine that an operator has frozen, or nil if that
// machine is closed. A frozen machine counts nothing.
func (b *Breaker) frozen(l *local, a *model.Advice) error {
	if State(l.state.Load()) == Closed {
		return nil
	}
	now := clock.Now()
	return b.reject(&l.refusal, a, now, func() OpenError {
		return OpenError{Source: inspect.SourceOperator, Override: a.Override, Age: max(now-a.AsOf, 0), Evidence: l.evidence()}
	})
}

// machine returns the local state machine. It replaces the machine if the cluster's advice
// has ended since the machine began, and if the machine is stuck.
func (b *Breaker) machine(a *model.Advice, now time.Duration) *local {
	l := b.current.Load()
	if l.era == a.Generation && !l.stuck(now) {
		return l
	}
	return b.replace(a, now)
}

func (b *Breaker) replace(a *model.Advice, now time.Duration) *local {
	b.mu.Lock()
	old := b.current.Load()
	stuck := old.stuck(now)
	if old.era >= a.Generation && !stuck {
		b.mu.Unlock() // another goroutine has replaced it
		return old
	}
	// Only a stuck probe leads to probation. A breaker that was merely idle starts like a new one.
	probation := old.era >= a.Generation && old.probe.Load() != nil
	return b.install(old, newLocal(b, max(old.era, a.Generation), probation))
}

// reset replaces a state machine that is not closed with a closed one, when the cluster takes over
// or something other than its own probe shows a recovery. Otherwise hooks and the log would show the
// breaker as open for as long as the advice lasts.
func (b *Breaker) reset(old *local, probation bool) {
	b.mu.Lock()
	if b.current.Load() != old {
		b.mu.Unlock()
		return
	}
	b.install(old, newLocal(b, old.era, probation))
}

// install replaces the old state machine with l, unlocks mu, and reports the state change.
func (b *Breaker) install(old, l *local) *local {
	c := change{from: State(old.state.Load()), to: Closed}
	if c.from != c.to {
		b.logChange(c)
	}
	b.current.Store(l)
	b.mu.Unlock()
	if c.from != c.to {
		b.notifyChange(c)
	}
	return l
}

func (m *machine) Owner() string {
	if service := m.config.Load().Service; service != "" {
		return service
	}
	return publicname.Of("", m.endpoint)
}

// GivenName serves upstream.Endpoint.GivenName.
func (m *machine) GivenName() string { return m.endpoint }
