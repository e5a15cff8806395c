package upstream

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

// A member whose own attempts do not confirm a hang is exempt from the shared breaker. One that
// rarely calls has no such attempts, and a sudden burst of calls must not gain it the exemption.
func TestWhoFollowsTheSharedBreakerInAHang(t *testing.T) {
	const now = time.Hour
	advice := &model.Advice{Advisory: true, Outage: model.Outage{State: model.Unresponsive}}
	beforeTheBurst := &model.Advice{Outage: advice.Outage}
	gated := func(e *Endpoint) { e.Gate(now, beforeTheBurst, Request{}) }
	probed := func(o model.Outcome) func(*Endpoint) { return func(e *Endpoint) { e.recordProbe(o) } }
	for name, c := range map[string]struct {
		history []func(*Endpoint)
		want    bool
	}{
		"a busy member without a timeout does not":       {nil, false},
		"one whose probe has timed out does":             {[]func(*Endpoint){probed(model.Slow)}, true},
		"so does one to which the breaker has applied":   {[]func(*Endpoint){gated}, true},
		"one whose probe has then succeeded does not":    {[]func(*Endpoint){gated, probed(model.Success)}, false},
		"a timeout in an earlier outage does not matter": {[]func(*Endpoint){probed(model.Slow), func(e *Endpoint) { e.tally().gate.reset(new(model.Advice), advice) }}, false},
	} {
		e := NewService("svc").Endpoint("a")
		for _, event := range c.history {
			event(e)
		}
		if got := e.InOutage(now, advice); got != c.want {
			t.Errorf("%s: InOutage is %v", name, got)
		}
	}
}
