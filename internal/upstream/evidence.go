package upstream

import (
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
)

// snapshotInterval is the time between two snapshots of a localHistory.
const snapshotInterval = time.Second

// localHistory holds the totals of this process's attempts at the last tick, and at the start of a
// rolling window that is about one to two snapshot intervals long.
type localHistory struct {
	latest    reading
	snapshots [2]reading // newest first
}

// reading is the part of model.Totals that LocalEvidence needs. The counts may wrap, since only
// their differences matter.
type reading struct {
	at, latency                    time.Duration
	demand, ok, failSlow, failFast uint32
}

func (h *localHistory) record(now time.Duration, t *model.Totals) {
	previous := h.latest
	h.latest = reading{now, t.OKLatency, uint32(t.Demand), uint32(t.OK), uint32(t.FailSlow), uint32(t.FailFast)}
	switch {
	case previous.at == 0:
		h.snapshots = [2]reading{h.latest, h.latest}
	case previous.at-h.snapshots[0].at >= snapshotInterval:
		h.snapshots = [2]reading{previous, h.snapshots[0]}
	}
}

// LocalEvidence returns this process's recent outcomes at the endpoint. It explains decisions of
// the concurrency limiter.
func (e *Endpoint) LocalEvidence() inspect.Evidence {
	if e == nil {
		return inspect.Evidence{}
	}
	now := clock.Now()
	w := e.limiter.State(now)
	e.mu.Lock()
	defer e.mu.Unlock()
	is, was := &e.history.latest, &e.history.snapshots[1]
	v := inspect.Evidence{Reporters: 1, State: "closed", Baseline: w.Baseline, Window: (is.at - was.at).Round(10 * time.Millisecond), TimedOut: uint64(is.failSlow - was.failSlow)}
	if w.AdmitRatio < 1 {
		v.State = "dim"
	}
	v.Failures = v.TimedOut + uint64(is.failFast-was.failFast)
	ok := uint64(is.ok - was.ok)
	v.Outcomes = v.Failures + ok
	if ok > 0 {
		v.Latency = model.LatencySince(is.latency, was.latency) / time.Duration(ok)
	}
	if v.Window > 0 {
		v.Demand = float64(is.demand-was.demand) / v.Window.Seconds()
	}
	return v
}

// SentRatio returns the share of recent calls that the concurrency limit has let through, at once or
// after a wait. The limiter's own admit ratio would count a call that has only been delayed as refused.
func (e *Endpoint) SentRatio(now time.Duration) model.Ratio {
	if e.LimiterState(now).AdmitRatio == 1 {
		return model.AdmitAll
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	is, was := &e.history.latest, &e.history.snapshots[1]
	ended := is.ok - was.ok + is.failSlow - was.failSlow + is.failFast - was.failFast
	calls := max(is.demand-was.demand, 1)
	return model.RatioOf(float64(ended) / float64(calls))
}
