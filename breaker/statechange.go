package breaker

import (
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/limiter"
	"github.com/murmuration-go/murmuration/internal/model"
)

// This file makes Hooks.StateChange follow Breaker.State, whatever caused the change.

// notifier delivers state changes to the hook one at a time and in order, so that each change begins
// with the state in which the previous one ended.
type notifier struct {
	mu         sync.Mutex
	last       State // the target state of the newest change, pending or delivered
	pending    []change
	delivering bool
}

// record notes that the breaker is in a state, and reports whether that is a change.
func (n *notifier) record(to State) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if to == n.last {
		return false
	}
	n.pending, n.last = append(n.pending, change{from: n.last, to: to}), to
	return true
}

func (n *notifier) state() State {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.last
}

// deliver calls the hook for the pending changes, unless another goroutine is doing that.
func (b *Breaker) deliver() {
	n := b.notifier
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.delivering {
		return
	}
	n.delivering = true
	defer func() { n.delivering = false }() // also if the hook panics
	for len(n.pending) > 0 {
		c := n.pending[0]
		n.pending = n.pending[1:]
		func() {
			n.mu.Unlock()
			defer n.mu.Lock()
			b.config.Load().Hooks.StateChange(b.config.Load().Service, b.endpoint, c.from, c.to)
		}()
	}
}

// notifyChange reports a change of the local state machine, unless advice or an override masks it.
func (b *Breaker) notifyChange(c change) {
	if b.notifier == nil {
		return
	}
	unlimited := limiter.State{AdmitRatio: 1} // observe reports what the concurrency limit does
	c.to = model.StateNamed(b.shared.Restriction(clock.Now(), b.shared.Advice(), unlimited, c.to.String()).State)
	if b.notifier.record(c.to) {
		b.deliver()
	}
}

// observe records the present state for the hook, and reports whether it has changed.
func (b *Breaker) observe() bool {
	if b.notifier == nil {
		return false
	}
	a, now := b.shared.Advice(), clock.Now()
	w := b.shared.LimiterState(now)
	state := model.StateNamed(b.shared.Restriction(now, a, w, b.current.Load().stateAt(a, now).String()).State)
	if state == HalfOpen && b.notifier.state() == Open {
		// An early probe may come twice a second, so only one that succeeds is reported.
		return false
	}
	return b.notifier.record(state)
}

// notify reports a change that the calling goroutine's own call has caused or found.
func (b *Breaker) notify() {
	if b.observe() {
		b.deliver()
	}
}

// Observe implements upstream.Observer. The hook runs on a goroutine of its own, since it must not
// block gossip.
func (m *machine) Observe() {
	if b := (*Breaker)(m); b.observe() {
		time.AfterFunc(0, b.deliver)
	}
}
