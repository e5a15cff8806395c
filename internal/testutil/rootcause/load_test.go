package rootcause

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"
)

// recentPeriod is the time before askAt whose calls decide what a member must know.
const recentPeriod = 5 * time.Second

func (w *world) isRecent() bool { return w.between(askAt-recentPeriod, askAt) }

// load makes the requests of a service that has no callers, and waits for them.
func (w *world) load(s *service) {
	var requests sync.WaitGroup
	r := rand.New(rand.NewPCG(w.seed, uint64(s.rate)))
	for w.now() < w.end() {
		time.Sleep(time.Duration(r.ExpFloat64() / w.rateOf(s) * float64(time.Second)))
		p := pick(r, filter(s.pods, func(p *pod) bool { return p.running.Load() })...)
		requests.Go(p.request)
	}
	requests.Wait()
}

// rateOf returns the requests a second that a service without callers has at this moment.
func (w *world) rateOf(s *service) float64 {
	if p := s.pods[0]; p.suffers(flood) {
		return s.rate * (25 + 10*p.fault().severity)
	}
	inBurst := w.between(0, faultEnds) && w.now()%(10*time.Second) < 2*time.Second
	if w.kind == none && inBurst {
		return 3 * s.rate
	}
	return s.rate
}

// requestContext returns the context of a user's request, which ends after the world's deadline.
func (w *world) requestContext() (context.Context, context.CancelFunc) {
	if w.kind != hangUp {
		return context.WithTimeout(context.Background(), w.deadline)
	}
	ctx, cancel := context.WithCancel(context.Background())
	time.AfterFunc(w.deadline, cancel)
	return ctx, cancel
}

func (p *pod) request() {
	w := p.w
	inFault := w.between(0, faultEnds)
	ctx, cancel := w.requestContext()
	defer cancel()
	ctx, span := w.startTrace(ctx)
	err := p.callDependencies(ctx)
	span.End()
	if p.service != w.entry || !inFault {
		return
	}
	if err != nil {
		w.noteFailedTrace(span)
	}
	w.locked(func() { w.requests.add(err) })
	if w.isRecent() {
		w.locked(func() { w.recent.add(err) })
	}
}
