package gossip

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

func TestUnsuitableTimeouts(t *testing.T) {
	d := bench(t)
	for service, takes := range map[string]time.Duration{"reports": 900 * time.Millisecond, "payments": 14 * time.Millisecond, "stock": 14 * time.Millisecond} {
		svc := upstream.Resolve(&Cluster{d.c}, service)
		svc.Endpoint("a").Join(nil).Configure(upstream.BreakerSettings{AttemptTimeout: time.Second})
		wait := 10 * time.Second
		if service == "payments" {
			wait = 950 * time.Millisecond
		}
		for range 100 {
			svc.Timing().Add(time.Second, takes, wait)
		}
	}
	now := clock.Now()
	d.sample(now)
	d.watcher.observe(now, &d.driverState)
	said := map[string]string{}
	for _, f := range d.c.Health().TimeoutFaults {
		said[f.Service] = f.String()
	}
	if len(said) != 2 || said["reports"] != "it is too short: one response in twenty takes over 900ms; try 1.8s" ||
		said["payments"] != "it is too long: callers wait for 950ms, so no time is left for a retry after a timeout; try 380ms" {
		t.Errorf("Health says %q", said)
	}
}
