package upstream

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

func TestEndpointsAreCapped(t *testing.T) {
	s := NewService("svc")
	for i := range model.MaxEndpoints {
		name := fmt.Sprint(i)
		e := s.Endpoint(name)
		if e == nil || e.Name() != name || s.Endpoint(name) != e {
			t.Fatalf("endpoint %d is not there, or not the same twice", i)
		}
	}
	if s.Endpoint("one more") != nil || s.Endpoint("") != nil {
		t.Error("an endpoint too many, or without a name, was made")
	}
	if got := len(s.Endpoints()); got != model.MaxEndpoints {
		t.Errorf("%d endpoints, want %d", got, model.MaxEndpoints)
	}
}

func TestAttachMakesOneOfAKind(t *testing.T) {
	type key struct{}
	s := NewService("svc")
	var made int
	var got [8]any
	var wg sync.WaitGroup
	for i := range got {
		wg.Go(func() { got[i] = s.Attach(key{}, func() any { made++; return &made }) })
	}
	wg.Wait()
	if made != 1 {
		t.Fatalf("made %d times", made)
	}
	for _, v := range got {
		if v != &made {
			t.Errorf("got %v", v)
		}
	}
	if other := s.Attach("other", func() any { return 2 }); other != 2 {
		t.Errorf("under another key there is %v", other)
	}
}

// TestClusterSize checks that a member's share of the base retry rate depends on the largest recent
// cluster size. A new member gets none, and a partitioned member never gets more than before.
func TestClusterSize(t *testing.T) {
	s := NewService("svc")
	for _, step := range []struct {
		at      time.Duration
		members int
		want    int
	}{
		{0, 1, 0}, // standalone from the start
		{time.Minute, 1, 0},
		{2 * time.Minute, 3, 0}, // The member has peers, but not yet for long enough.
		{2*time.Minute + 4*time.Second, 3, 0},
		{2*time.Minute + 5*time.Second, 3, 3},
		{5 * time.Minute, 10, 10},
		{8 * time.Minute, 4, 10},
		{13 * time.Minute, 4, 10}, // the period before counts too
		{24 * time.Minute, 4, 4},
		{2 * time.Hour, 1, 4}, // standalone again: the share stays the same
		{4 * time.Hour, 1, 4},
		{5 * time.Hour, 6, 6},
	} {
		s.SetLoad(step.at, 7, step.members)
		if got := s.ClusterSize().Peak(step.at); got != step.want {
			t.Errorf("at %v, with %d members, the width is %d, want %d", step.at, step.members, got, step.want)
		}
	}
	if s.ClusterSize().Rate() != 7 {
		t.Errorf("the rate is %d, want 7", s.ClusterSize().Rate())
	}
}

type nilable struct{ service *Service }

func (n *nilable) CoordService(string) coord.Service { return n.service }

type byValue struct{ service *Service }

func (v byValue) CoordService(string) coord.Service { return v.service }

func TestNilPointerIsNoCluster(t *testing.T) {
	s := NewService("svc")
	for _, tc := range []struct {
		cluster Cluster
		present bool
		want    *Service
	}{
		{nil, false, nil},
		{(*nilable)(nil), false, nil},
		{&nilable{s}, true, s},
		{&nilable{nil}, true, nil}, // closed, or too many services
		{byValue{s}, true, s},
	} {
		if Present(tc.cluster) != tc.present || Resolve(tc.cluster, "svc") != tc.want {
			t.Errorf("%#v: present %v", tc.cluster, Present(tc.cluster))
		}
	}
}

func TestPublish(t *testing.T) {
	s := NewService("svc")
	e := s.Endpoint("a")
	for i, step := range []struct {
		advice  model.Advice
		inForce bool
		burns   uint64
	}{
		{model.Advice{AdmitRatio: model.AdmitAll, FreshVerdicts: 3}, false, 0},
		{model.Advice{AdmitRatio: model.AdmitAll, Mode: inspect.RetryRatio}, true, 0},
		{model.Advice{AdmitRatio: model.AdmitAll, Mode: inspect.RetryNone}, true, 1},
		{model.Advice{AdmitRatio: 100, Mode: inspect.RetryNone, Tag: 1}, true, 1}, // still the same incident
		{model.Advice{AdmitRatio: model.AdmitAll, Tag: 2}, false, 1},
		{model.Advice{AdmitRatio: 100, Mode: inspect.RetryNone, Tag: 3}, true, 2},
		{model.Advice{AdmitRatio: model.AdmitAll, Tag: 4, Source: inspect.SourceOperator}, true, 2}, // kept throttled by an override
	} {
		e.Publish(step.advice)
		a := e.Advice()
		if a.InForce() != step.inForce || s.Burns() != step.burns || a.Coordinated() != (step.advice.FreshVerdicts >= 2) {
			t.Errorf("step %d: in force %v, burns %d, coordinated %v", i, a.InForce(), s.Burns(), a.Coordinated())
		}
	}
}
