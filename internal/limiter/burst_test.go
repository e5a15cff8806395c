package limiter_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/limiter"
)

// TestLimitAfterBurst sends a burst that sets a limit, and after a pause another one.
func TestLimitAfterBurst(t *testing.T) {
	for name, c := range map[string]struct {
		first        time.Duration // the length of the first burst, with one request per millisecond
		onlyEndpoint bool
		limited      bool
	}{
		"absorbed":                     {first: 80 * ms},
		"timed out":                    {first: 150 * ms, limited: true},
		"absorbed by an only endpoint": {first: 80 * ms, onlyEndpoint: true, limited: true},
	} {
		t.Run(name, func(t *testing.T) {
			p := newProcess()
			p.queue = queue{bears: 100, takes: 10 * ms}
			request := limiter.Request{AmongSeveral: !c.onlyEndpoint, Queued: true} // Spike throttling does not apply.
			p.run(time.Minute, 20, limiter.Request{})
			p.run(c.first, 1000, request)
			p.now += 5 * time.Second
			p.ends()
			if p.State(p.now).Limit == 0 {
				t.Fatal("the first burst has set no limit")
			}
			second := p.run(10*ms, 20000, request)
			if limited := second.refused > 0; limited != c.limited {
				t.Errorf("%d requests of the second burst were refused, want a limit: %v", second.refused, c.limited)
			}
		})
	}
}
