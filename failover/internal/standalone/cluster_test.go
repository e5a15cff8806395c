package standalone

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/limiter"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// run makes 100 calls per second, subject to the concurrency limit. Each call fails after a second,
// or succeeds after a millisecond.
func run(c *Cluster, lasts time.Duration, well bool) {
	e := upstream.Resolve(c, "").Endpoint("a")
	for began := time.Now(); time.Since(began) < lasts; time.Sleep(10 * time.Millisecond) {
		c.Wake()
		a, now, spread := e.Advice(), clock.Now(), uint32(time.Since(began)/time.Millisecond*7919)
		room, no := e.Acquire(now, a, upstream.Request{Timeout: time.Second, Spread: spread})
		if no != limiter.None {
			e.Refused(inspect.Critical, spread)
			continue
		}
		e.CountDemand(spread)
		at, o, took := e.Send(a, time.Second, false, spread), model.Slow, time.Second
		if well {
			o, took = model.Success, time.Millisecond
		}
		time.AfterFunc(took, func() {
			at.End(o, took)
			e.Release(now+took, room, o, took, time.Second)
		})
	}
}

// TestAdviceReportsLocalAdmitRatio checks that an endpoint's advice reports the admit ratio of the
// local concurrency limit, that it is not enforced a second time, and that it ends soon after the
// endpoint has recovered.
func TestAdviceReportsLocalAdmitRatio(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := New("svc", Listeners{})
		defer c.Close()
		e := upstream.Resolve(c, "").Endpoint("a")
		run(c, 5*time.Second, true)
		if a := e.Advice(); a.InForce() {
			t.Fatalf("while all is well: %+v", a)
		}
		run(c, 5*time.Second, false)
		if a := e.Advice(); a.AdmitRatio > model.AdmitAll/2 || a.ReplacesBreaker() || a.Source != inspect.SourceLocal || a.Evidence.Aggregator != "" || a.Evidence.Outcomes == 0 {
			t.Errorf("while it hangs: %+v", a)
		}
		run(c, 20*time.Second, true)
		if a := e.Advice(); a.InForce() {
			t.Errorf("20 s after its recovery: %+v", a)
		}
	})
}

// TestStopsTickingWhenIdle checks that nothing runs without calls, and that the next call finds no
// stale restriction.
func TestStopsTickingWhenIdle(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := New("svc", Listeners{})
		defer c.Close()
		e := upstream.Resolve(c, "").Endpoint("a")
		run(c, 5*time.Second, true)
		run(c, 5*time.Second, false)
		if !c.ticking.Load() || !e.Advice().InForce() {
			t.Fatal("it does not see that the endpoint hangs")
		}
		time.Sleep(3 * time.Second)
		if a := e.Advice(); a.InForce() {
			t.Errorf("a moment after the last call: %+v", a)
		}
		time.Sleep(time.Minute)
		if c.ticking.Load() {
			t.Error("there are ticks after a minute without calls")
		}
		c.Wake()
		if !c.ticking.Load() {
			t.Error("there are no ticks after the next call")
		}
	})
}
