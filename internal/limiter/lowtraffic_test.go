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
