package limiter_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/limiter"
)

const usualLatency = 100 * time.Millisecond

// quietProcess sends a request every two seconds, which is negligible traffic.
type quietProcess struct {
	limiter *limiter.Limiter
	now     time.Duration
}

func newQuietProcess() *quietProcess {
	p := &quietProcess{limiter: limiter.New(), now: time.Hour}
	p.succeed(20, usualLatency)
	return p
}

func (p *quietProcess) succeed(requests int, latency time.Duration) {
	for range requests {
		p.now += 2 * time.Second
		one(p.limiter, p.now, latency, true)
	}
}

// stall lets requests time out until the limit is down to one.
func (p *quietProcess) stall() {
	for range 6 {
		p.now += 2 * time.Second
		one(p.limiter, p.now, time.Second, false)
	}
}

func (p *quietProcess) limited() bool { return p.limiter.State(p.now).Limit > 0 }

func TestWaitingCallsCountAsTraffic(t *testing.T) {
	p := newQuietProcess()
	for range 200 {
		p.now += 50 * time.Millisecond
		p.limiter.RecordDemand(p.now)
	}
	for range 10 {
		p.succeed(1, usualLatency)
		for range 10 {
			p.limiter.RecordDemand(p.now)
		}
	}
	p.stall()
	p.succeed(1, usualLatency)
	if !p.limited() {
		t.Error("one response lifted the limit, as if the traffic were negligible")
	}
}

func TestQuietProcessKeepsItsLimitWhileStallsRecur(t *testing.T) {
	p := newQuietProcess()
	p.stall()
	p.succeed(1, usualLatency)
	if p.limited() {
		t.Fatal("the limit outlasts a single stall")
	}
	p.stall()
	p.succeed(1, usualLatency)
	if !p.limited() {
		t.Fatal("one response lifted the limit after a second stall")
	}
	p.succeed(16, usualLatency)
	if p.limited() {
		t.Error("the limit remains 30 s after the last stall")
	}
}

func TestStallAfterARecoveryIsANewOutage(t *testing.T) {
	p := newQuietProcess()
	p.stall()
	p.now += 2 * time.Second
	for range 10 {
		p.now += 2 * usualLatency
		one(p.limiter, p.now, usualLatency, true)
	}
	p.stall()
	p.succeed(1, usualLatency)
	if p.limited() {
		t.Error("the limit outlasts the second outage")
	}
}

func TestSlowdownLastsUntilTheLatencyIsUsual(t *testing.T) {
	p := newQuietProcess()
	if p.limiter.State(p.now).SlowedDown {
		t.Error("a constant latency counts as a slowdown")
	}
	p.succeed(2, 6*usualLatency)
	if !p.limiter.State(p.now).SlowedDown {
		t.Error("a sixfold latency does not count as a slowdown")
	}
	p.succeed(200, 6*usualLatency)
	if p.limiter.State(p.now).SlowedDown {
		t.Error("the new latency has not become the usual one")
	}
}

// queuedProbes offers probes from a wait queue for 10 s, and returns how many are sent. Each times out.
func (p *quietProcess) queuedProbes() (sent int) {
	for range 10 {
		permit, refusal := p.limiter.Acquire(p.now, limiter.Request{Timeout: time.Second, Queued: true, Random: 0.5})
		p.now += time.Second
		if refusal == limiter.None {
			sent++
			p.limiter.Release(p.now, permit, limiter.Result{Latency: time.Second, Timeout: time.Second})
		}
	}
	return sent
}

func TestProbesBackOffSoonerWhileStallsRecur(t *testing.T) {
	p := newQuietProcess()
	first := p.queuedProbes()
	p.succeed(1, usualLatency)
	if second := p.queuedProbes(); second >= first {
		t.Errorf("the second stall got %d probes, want fewer than the %d of the first", second, first)
	}
}
