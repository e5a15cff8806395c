package upstream

import (
	"cmp"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
)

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
