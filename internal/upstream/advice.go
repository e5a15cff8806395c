package upstream

import (
	"cmp"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
)

// This file puts advice in force at an endpoint, and applies its admit ratio.

var noAdvice = &model.Advice{AdmitRatio: model.AdmitAll}

// Advice returns the advice in force. It is never nil.
func (e *Endpoint) Advice() *model.Advice {
	if e == nil {
		return noAdvice
	}
	return e.advice.Load()
}

// Publish puts a in force and sets its Tag and Generation. In shadow mode it only records a. The tagged
// counters restart from zero when the admit ratio changes. Only the cluster's driver calls Publish.
func (e *Endpoint) Publish(a model.Advice) {
	if e != nil {
		e.update(func(*model.Advice) model.Advice { return a })
	}
}

// republish publishes the cluster's last advice again, after a change of a local setting that
// affects it, such as shadow mode.
func (e *Endpoint) republish() {
	e.update(func(was *model.Advice) model.Advice { return *was.Advised() })
}

// update changes the advice, and then notifies routing watchers, wait queues and observers.
func (e *Endpoint) update(next func(was *model.Advice) model.Advice) {
	was, is := e.change(next)
	if is.Routing != was.Routing {
		e.service.rerouted()
	}
	if is.Outage.EndsOutage(was.Outage) {
		for _, q := range e.service.queues() {
			q.Recovered()
		}
	}
	if is.RetriesOff != was.RetriesOff && is.Outage.Down() { // the shared breaker sends the others back
		for _, q := range e.service.queues() {
			q.Flush()
		}
	}
	e.observe()
}

// begin is Publish for a new endpoint that no caller can see yet. Its tags continue from a's.
func (e *Endpoint) begin(a model.Advice) {
	if a == Standalone && e.service.InShadow() == 0 {
		e.advice.Store(&Standalone)
		return
	}
	e.advice.Store(&model.Advice{AdmitRatio: model.AdmitAll, Tag: a.Tag})
	e.change(func(*model.Advice) model.Advice { return a })
}

// change replaces the advice with the result of next. It returns the advice in force before and
// after the change.
func (e *Endpoint) change(next func(was *model.Advice) model.Advice) (was, is *model.Advice) {
	e.mu.Lock()
	defer e.mu.Unlock()
	was = e.advice.Load()
	if !e.ended {
		given := next(was)
		e.apply(was, &given)
	}
	return was, e.advice.Load()
}

// apply replaces the advice old with given. In shadow mode it installs standalone advice that
// refers to given. The caller must hold mu.
func (e *Endpoint) apply(old, given *model.Advice) {
	if given.Outage.State == model.Failing && e.tolerant() {
		given.Outage = model.Outage{}
	}
	if was := old.Advised(); given.AdmitRatio == was.AdmitRatio {
		given.Tag = was.Tag
		given.Counts = was.Counts
	} else {
		given.Tag = was.Tag + 1
		given.Counts = new(counters)
		e.collect(e.countsOf(was), &e.tagged, true)
		e.tagged = 0
	}
	given.CarryOnset(old.Advised())
	given.ByClass = e.cut(given)
	a := given
	if e.service.InShadow() != 0 {
		a = shadowAdvice(given)
	}
	a.Generation = old.Generation
	if old.ReplacesBreaker() && !a.ReplacesBreaker() || a.Outage.EndsOutage(old.Outage) {
		a.Generation++
	}
	if a.Outage.Down() && !old.Outage.Down() {
		e.tally().gate.reset(old, a)
	}
	if was := cmp.Or(e.logged, old); !skipLog(was, a) {
		// The decision is logged before the advice is stored, so that a refused caller finds it.
		if d, ok := decision(e.name, was, a); ok {
			e.service.log.Add(d)
		}
		e.logged = a
	}
	if d, ok := ejectionDecision(e.name, old, a); ok {
		e.service.log.Add(d)
	}
	e.advice.Store(a)
	if burnsBudget(a) && !burnsBudget(old) {
		e.service.burns.Add(1)
	}
}

// burnsBudget reports whether a is so restrictive that its onset empties the retry budget.
func burnsBudget(a *model.Advice) bool {
	if a.Outage.Down() {
		return true
	}
	return !a.Advisory && (a.AdmitRatio < model.AdmitAll || a.RetryMode() == inspect.RetryNone)
}

// end puts local rules in force permanently. Some callers may still use the endpoint.
func (e *Endpoint) end() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.ended = true
	was := e.advice.Load()
	e.apply(was, &model.Advice{AdmitRatio: model.AdmitAll, SlowFrom: was.SlowFrom})
}

// Admit decides whether a first attempt may be sent at the admit ratio phi. r is uniformly random.
// Every attempt is admitted with probability phi, but admissions are spaced more evenly than
// independent draws would be. A cluster sends only a few probes per second, and chance should
// neither bunch them up nor leave long gaps.
//
// Each attempt adds a step to an accumulator, and is admitted if the sum passes a whole number. The
// average step is phi. Steps vary by half of that, so that no periodic traffic can synchronise with
// them. Above a ratio of 0.5, where gaps are rare, Admit makes an independent draw.
func (e *Endpoint) Admit(phi model.Ratio, r uint32) bool {
	if e == nil || phi > model.AdmitAll/2 {
		return model.Ratio(r) < phi || phi == model.AdmitAll
	}
	passed := &e.tally().passed
	if passed.Load() == 0 {
		passed.CompareAndSwap(0, uint64(r)|1) // a random start desynchronises the members
	}
	p := uint64(phi)
	step := p/2 + uint64(r)%(p+1+p&1) // phi on average
	sum := passed.Add(step)
	return sum>>16 != (sum-step)>>16
}
