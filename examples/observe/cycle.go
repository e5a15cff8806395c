package main

import (
	"context"
	"time"
)

// step is one phase of the fault cycle.
type step struct {
	lasts   time.Duration
	backend string // the backend that misbehaves; empty if all are healthy
	what    string // describes what the backend does, for the log
	stall   bool
	refuse  float64 // share of the requests that the backend refuses
	slow    float64 // factor by which requests take longer
}

// faultCycle takes about a minute and a half. The healthy phases let all backends and members
// recover.
var faultCycle = []step{
	{lasts: 20 * time.Second},
	{lasts: 10 * time.Second, backend: "payments-a", what: "stalls", stall: true},
	{lasts: 20 * time.Second},
	{lasts: 10 * time.Second, backend: "search-a", what: "fails a third of its requests with 503", refuse: 1. / 3},
	{lasts: 15 * time.Second},
	{lasts: 8 * time.Second, backend: "payments-b", what: "takes four times as long", slow: 4},
	{lasts: 12 * time.Second},
}

// injectFaults repeats the cycle until ctx ends, and reports each step.
func (f *fleet) injectFaults(ctx context.Context) {
	for {
		for _, s := range f.steps {
			f.begin(s)
			select {
			case <-time.After(s.lasts):
			case <-ctx.Done():
				return
			}
			f.tally.flush(f.logf)
			if b := f.backend(s.backend); b != nil {
				b.setFaults(0, 0)
			}
		}
	}
}

func (f *fleet) begin(s step) {
	b := f.backend(s.backend)
	if b == nil {
		f.logf("all backends are healthy for %v", s.lasts)
		return
	}
	f.logf("%s %s for %v", s.backend, s.what, s.lasts)
	b.setFaults(s.refuse, s.slow)
	if s.stall {
		b.stall(s.lasts)
	}
}

// backend returns the backend with a name, or nil.
func (f *fleet) backend(name string) *backend {
	for _, b := range f.backends {
		if b.name() == name {
			return b
		}
	}
	return nil
}
