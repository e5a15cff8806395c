package gossip

import (
	"fmt"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// onPublish is a closed breaker that is called while advice is being published.
type onPublish func()

func (f onPublish) Observe()    { f() }
func (onPublish) OwnPath() bool { return false }
func (onPublish) State() string { return model.StateClosed }

// TestHealthUpdatesBeforeAdvice checks that Health shows disagreeing verdicts and the loss of
// aggregators before any call can be refused because of them.
func TestHealthUpdatesBeforeAdvice(t *testing.T) {
	const one, other = "one", "other"
	d := bench(t, one, other)
	svc := upstream.Resolve(&Cluster{d.c}, "payments")
	ep := svc.Endpoint("eu")
	var told []diagnostics.Health
	ep.Join(onPublish(func() {
		if ep.Advice().AdmitRatio < model.AdmitAll {
			told = append(told, d.c.Health())
		}
	}))
	start := clock.Now()
	tickAt := func(at time.Duration) {
		if at%(2*tick) == 0 { // low traffic, so that this member follows the cluster's verdicts
			call(ep, true)
		}
		d.tick(start + at)
	}
	verdicts := func(at time.Duration, seq uint64, row wire.VerdictRow) {
		row.Service, row.Endpoint = "payments", "eu"
		for _, m := range []string{one, other} {
			d.handle(start+at, verdictsBy(t, m, seq, row))
		}
	}
	at := time.Duration(0)
	for ; at < 3*time.Second; at += tick {
		verdicts(at, uint64(at)+1, wire.VerdictRow{AdmitRatio: model.AdmitAll})
		tickAt(at)
	}
	if h := d.c.Health(); h.Mode != ModeCoordinated || h.Coverage != 1 || h.Disagree != 0 {
		t.Fatalf("before the trouble: %+v", h)
	}

	verdicts(at, uint64(at)+1, wire.VerdictRow{AdmitRatio: model.RatioOf(.2), Mode: inspect.RetryNone, State: wire.Throttled, Reporters: 3})
	if len(told) != 1 || told[0].Disagree != 1 {
		t.Fatalf("this member's own verdict lets everything go; told before the first call was dimmed: %+v", told)
	}
	for ; ep.Advice().FreshVerdicts > 1; at += tick {
		if at > 20*time.Second {
			t.Fatal("verdicts count for ever")
		}
		tickAt(at)
	}
	if last := told[len(told)-1]; ep.Advice().AdmitRatio == model.AdmitAll || last.Coverage > .34 {
		t.Errorf("two of three are heard no more; told before calls were refused for it: coverage %v", last.Coverage)
	}
}

// TestMassFailureDoesNotSwampTheWatcher checks that the watcher does not scan all endpoints for
// each of many messages that restrict an endpoint.
func TestMassFailureDoesNotSwampTheWatcher(t *testing.T) {
	const one, other = "one", "other"
	d := bench(t, one, other)
	svc := upstream.Resolve(&Cluster{d.c}, "payments")
	for i := range model.MaxEndpoints {
		call(svc.Endpoint(fmt.Sprint("pod-", i)), true)
	}
	now := clock.Now()
	d.tick(now)
	looks, last := 0, d.c.Health().Repeated
	for i := range model.MaxEndpoints {
		row := wire.VerdictRow{Service: "payments", Endpoint: fmt.Sprint("pod-", i), AdmitRatio: model.RatioOf(.2), Mode: inspect.RetryNone, State: wire.Throttled, Reporters: 3}
		for _, m := range []string{one, one, other} { // one is repeated, so that Health shows by its count when it was written
			d.handle(now, verdictsBy(t, m, uint64(i)+1, row))
		}
		if is := d.c.Health().Repeated; is != last {
			looks, last = looks+1, is
		}
	}
	for _, ep := range svc.Endpoints() {
		if ep.Advice().AdmitRatio == model.AdmitAll {
			t.Errorf("%s is not dimmed", ep.Name())
		}
	}
	if looks == 0 || looks > model.MaxEndpoints/2 {
		t.Errorf("the watcher has looked %d times", looks)
	}
}
