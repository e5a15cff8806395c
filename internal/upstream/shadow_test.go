package upstream

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
)

// TestShadow checks that an endpoint in shadow mode follows local rules, reports as if it followed the
// cluster, and counts what the cluster would have spared the endpoint.
func TestShadow(t *testing.T) {
	s := NewService("svc")
	e, other := s.Endpoint("a"), s.Endpoint("b")
	s.Shadow(ShadowByCluster, true)
	s.Shadow(ShadowBySwitch, true)
	s.Shadow(ShadowByCluster, false)
	if s.InShadow() != ShadowBySwitch {
		t.Fatalf("in shadow mode by %b", s.InShadow())
	}
	var routed reroutes
	s.AddGroup(false).WatchRouting(&routed)

	e.Publish(model.Advice{AdmitRatio: model.RatioOf(.25), Mode: inspect.RetryNone, Source: inspect.SourceCluster, FreshVerdicts: 3, RecentlyCoordinated: true, Routing: &inspect.Override{}})
	other.Publish(model.Advice{AdmitRatio: model.AdmitAll})
	a := e.Advice()
	if a.InForce() || a.Coordinated() || !a.Advisory || a.Routing != nil || s.Burns() != 0 || s.ClusterSize() != nil || routed != 0 {
		t.Errorf("something is in force: %+v", *a)
	}
	const calls = 1000
	for i := range uint32(calls) {
		o := model.Success
		if i%2 == 0 {
			o = model.Failure
		}
		e.CountDemand(i)
		e.Send(a, time.Second, false, i).End(o, time.Millisecond)
		e.Send(a, time.Second, true, i).End(o, time.Millisecond)
	}
	r, n := e.Sample(), e.Tally()
	sent := r.Totals.OK + r.Totals.FailFast
	if r.AdmitRatio != model.RatioOf(.25) || r.Totals.Demand != calls || r.TaggedSent != sent || r.Totals.Retries != 0 {
		t.Errorf("reported: %+v", r)
	}
	if first := n.WouldRefuse.OK + n.WouldRefuse.Failed; first+sent != calls || first < 700 || first > 800 || n.WouldRefuse.Failed < first/3 || n.WouldDivert != first {
		t.Errorf("%d sent and %+v", sent, n)
	}
	if n.WouldSuppress != (inspect.Spared{OK: calls / 2, Failed: calls / 2}) || n.Refused+n.Suppressed+n.Diverted != 0 {
		t.Errorf("%+v", n)
	}

	s.Shadow(ShadowBySwitch, false)
	if a := e.Advice(); a.AdmitRatio != model.RatioOf(.25) || a.Shadow != nil || routed != 1 || s.Burns() != 1 {
		t.Errorf("not followed when it is over: %+v", *a)
	}
	s.Shadow(ShadowByOverride, true)
	if a := e.Advice(); a.InForce() || a.Generation != 1 || a.Shadow.AdmitRatio != model.RatioOf(.25) {
		t.Errorf("still followed: %+v", *a)
	}
}
