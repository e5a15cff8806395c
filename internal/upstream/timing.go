package upstream

import (
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/quantile"
)

// Timing learns how long a service takes and how long its callers wait, to tell whether the AttemptTimeout suits
// both. It is safe for concurrent use. A nil Timing learns nothing.
type Timing struct {
	timeout atomic.Int64
	takes   quantile.P95    // of the attempts that succeed
	wait    quantile.Median // of the time that callers with a deadline leave for an attempt
}

// Add takes in an attempt that has succeeded. timeout is the configured one; wait is how long the caller would have
// waited for the attempt, or 0 if it has no deadline.
func (t *Timing) Add(timeout, took, wait time.Duration) {
	if t == nil || timeout <= 0 {
		return
	}
	t.timeout.Store(int64(timeout))
	t.takes.Add(took)
	if wait > 0 {
		t.wait.Add(wait)
	}
}

// Misfit is an AttemptTimeout that does not suit. The zero Misfit is none.
type Misfit struct {
	Timeout time.Duration
	Takes   time.Duration // set if that is too much for the Timeout: 95 % of the answers take less
	Waits   time.Duration // set if that is too little for the Timeout: half of the callers wait for less
}

// cutting is the share of the timeout that one answer in twenty may take. If it takes more, about one in a hundred is
// cut off.
const cutting = .7

// Misfit returns what is wrong with the AttemptTimeout. It needs some answers first.
func (t *Timing) Misfit() (m Misfit) {
	timeout := time.Duration(t.timeout.Load())
	if takes := t.takes.Value(); t.takes.Warm() && takes > time.Duration(cutting*float64(timeout)) {
		m = Misfit{Timeout: timeout, Takes: takes}
	}
	if wait := t.wait.Value(); t.wait.Warm() && wait <= timeout {
		m.Timeout, m.Waits = timeout, wait
	}
	return m
}
