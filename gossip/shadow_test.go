package gossip

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// TestSuspend suspends one member of a fleet in mid-incident. From then on it follows local rules, says
// so, and counts what the cluster would have refused. The others go on as before, and so does the
// member when it resumes.
func TestSuspend(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		f := launch(t, 6, 5)
		f.until(t, "complete lists", 3*time.Minute, f.complete(6))
		steps := 0
		load := func() { // low traffic, so that each member follows the cluster's verdicts
			if steps++; steps%lowTrafficSteps == 0 {
				for _, ep := range f.eps {
					call(ep, false)
				}
			}
		}
		dimmed := func() bool {
			load()
			for _, ep := range f.eps {
				if ep.Advice().Advised().AdmitRatio.Float() > .5 {
					return false
				}
			}
			return true
		}
		f.until(t, "dimmed", 20*time.Second, dimmed)
		m, ep := f.members[5], f.eps[5]
		m.Suspend()
		m.Suspend()
		if a := ep.Advice(); a.InForce() || a.Coordinated() {
			t.Fatalf("in force after Suspend: %+v", *a)
		}
		for range 50 * lowTrafficSteps {
			load()
			time.Sleep(tick / 5)
			if ep.Advice().InForce() {
				t.Fatal("the driver has put advice in force")
			}
		}
		if !dimmed() {
			t.Error("the others do not hold on to what they have decided")
		}
		if n := ep.Tally().WouldRefuse; n.Failed < 20 || n.OK != 0 {
			t.Errorf("of 50 calls that failed the cluster would have refused %+v", n)
		}
		if h := diagnostics.Of(m).Health(); !strings.Contains(h.Shadow, "suspended") || !strings.Contains(h.Reason, h.Shadow) || h.Mode != ModeCoordinated {
			t.Errorf("health: %+v", h)
		}
		if e := diagnostics.Of(m).Endpoints()[0]; e.DecidedBy != "local" || e.AdmitRatio != 1 || e.Shadow == nil || e.Shadow.AdmitRatio > .5 {
			t.Errorf("endpoint: %+v", e)
		}
		if late := upstream.Resolve(m, "search").Endpoint("eu"); late.Advice().Shadow == nil {
			t.Error("a service that is used later is not in shadow mode")
		}
		m.Resume()
		if a := ep.Advice(); a.AdmitRatio.Float() > .5 || m.Health().Shadow != "" || diagnostics.Of(m).Endpoints()[0].Shadow != nil {
			t.Errorf("after Resume: %+v", *a)
		}
	})
}

// TestLocalRulesByOverride checks that an operator can put all members into shadow mode, for one
// service or all, and that other overrides have no effect there.
func TestLocalRulesByOverride(t *testing.T) {
	nettest.OnLoopback(t, testLocalRulesByOverride)
}

func testLocalRulesByOverride(t testing.TB) {
	k, operators := operator(1)
	a := join(t, Config{Operators: operators})
	b := join(t, Config{Operators: operators, Seeds: []string{a.Addr()}, RequireSeeds: true})
	shadowed := func(service string, want bool) func() bool {
		return func() bool {
			for _, m := range []*hooked{a, b} {
				if (upstream.Resolve(m, service).Endpoint("eu").Advice().Shadow != nil) != want {
					return false
				}
			}
			return true
		}
	}
	place := func(o Override) Override {
		t.Helper()
		o, err := a.PlaceOverride(signed(t, k, o))
		if err != nil {
			t.Fatal(err)
		}
		return o
	}
	shadowed("payments", false)()
	shadowed("search", false)()
	place(anOrder(ForceOpen))
	one := anOrder(LocalRules)
	one.Endpoint = ""
	first := place(one)
	clustertest.Poll(t, "payments in shadow mode", shadowed("payments", true))
	if !shadowed("search", false)() || a.Health().Shadow != "" {
		t.Error("search is in shadow mode too")
	}
	if x := upstream.Resolve(b, "payments").Endpoint("eu").Advice(); x.InForce() || x.AdmitRatio != model.AdmitAll {
		t.Errorf("another order is in force: %+v", *x)
	}
	all := one
	all.Service = "*"
	place(all)
	clustertest.Poll(t, "all in shadow mode", shadowed("search", true))
	if h := diagnostics.Of(b).Health(); !strings.Contains(h.Shadow, "an override") {
		t.Errorf("health: %q", h.Shadow)
	}
	place(first.Revocation("ada", "seen enough", time.Now()))
	if !shadowed("payments", true)() {
		t.Error("the order for all services does not cover payments")
	}
	one.Endpoint = "eu"
	if _, err := SignOverride(k, "test", one); err == nil || !strings.Contains(err.Error(), "covers a whole service") {
		t.Errorf("for one endpoint: %v", err)
	}
}

func TestSuspendedByEnvironment(t *testing.T) {
	for value, want := range map[string]bool{"": false, "0": false, " False ": false, `"0"`: false, "1": true, "true": true, "please": true} {
		t.Setenv(suspendVariable, value)
		if got := suspendedByEnvironment(); got != want {
			t.Errorf("%q: %v", value, got)
		}
	}
	t.Setenv(suspendVariable, "on")
	m := join(t, Config{})
	if h := diagnostics.Of(m).Health(); !strings.Contains(h.Shadow, suspendVariable) || m.log.count("suspended by the environment") != 1 {
		t.Errorf("health: %q", h.Shadow)
	}
	if m.Resume(); m.Health().Shadow != "" {
		t.Error("Resume does not end it")
	}
}

// TestSuspendAndResumeAtOnce checks that all services agree with Health when one goroutine suspends the
// coordination and another one resumes it at the same time, whichever of them comes last.
func TestSuspendAndResumeAtOnce(t *testing.T) {
	m := join(t, Config{})
	var services []*upstream.Service
	for i := range 100 {
		services = append(services, upstream.Resolve(m, fmt.Sprint(i)))
	}
	for round := range 1000 {
		var both sync.WaitGroup
		both.Go(m.Suspend)
		both.Go(m.Resume)
		both.Wait()
		suspended := m.Health().Shadow != ""
		for _, s := range services {
			if shadow := s.InShadow() != 0; shadow != suspended {
				t.Fatalf("round %d: suspended %v, but service %s is in shadow mode %v", round, suspended, s.Name(), shadow)
			}
		}
	}
}
