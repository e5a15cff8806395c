package gossip

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

// single starts a member without peers in a synctest bubble.
func single(t *testing.T, log *lines) *opened {
	t.Helper()
	m, err := joinOpen(network.With(t.Context(), nettest.NewVirtual(1).Open), Config{
		Cluster: "test", Bind: "10.0.0.1:7960", AllowPlaintext: true, Logger: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug})),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	})
	return m
}

func open(t *testing.T, m *opened, service string) *failover.Group {
	t.Helper()
	g, err := failover.New(service, failover.Config{Cluster: m, Endpoints: []failover.Endpoint{{Name: "a"}}})
	if err != nil {
		t.Fatal(err)
	}
	return g
}

// TestServicesComeAndGo checks that a process can use any number of services over time if it closes
// its groups. If too many stay open, the further ones do not take part in the cluster, and that is
// logged once.
func TestServicesComeAndGo(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		log := &lines{}
		m := single(t, log)
		diagnostics.Of(m).History("", time.Time{})
		for i := range 3 * member.MaxUsed {
			if err := open(t, m, fmt.Sprint("brief-", i)).Close(); err != nil {
				t.Fatal(err)
			}
			if i%100 == 0 { // so the driver sees only some of them
				time.Sleep(time.Second)
			}
		}
		time.Sleep(keepIdle + 2*tick)
		if n, kept := diagnostics.Of(m).Health().Services, len(diagnostics.Of(m).History("", time.Time{}).Series); n != 0 || kept != 0 {
			t.Errorf("%d services and %d histories are kept of closed groups", n, kept)
		}

		var groups []*failover.Group
		for i := range member.MaxUsed {
			groups = append(groups, open(t, m, fmt.Sprint("lasting-", i)))
		}
		time.Sleep(2 * tick)
		if h := diagnostics.Of(m).Health(); h.Services != member.MaxUsed || h.Dropped[dropServices] != 0 || log.count("too many services") != 0 {
			t.Errorf("%d services, %d refused\n%s", h.Services, h.Dropped[dropServices], log)
		}
		for i := range 3 {
			open(t, m, fmt.Sprint("refused-", i))
		}
		if h := diagnostics.Of(m).Health(); h.Dropped[dropServices] != 3 || log.count("too many services") != 1 {
			t.Errorf("%d refused\n%s", h.Dropped[dropServices], log)
		}
		_ = groups[0].Close()
		open(t, m, "taken")
		time.Sleep(2 * tick)
		if h := diagnostics.Of(m).Health(); h.Services != member.MaxUsed || h.Dropped[dropServices] != 3 {
			t.Errorf("%d services, %d refused", h.Services, h.Dropped[dropServices])
		}
		if n := diagnostics.Of(m).Health().Dropped[member.DropFull.String()]; n != 0 {
			t.Errorf("the node had no room %d times", n)
		}
	})
}

// TestServiceIsKeptWhileInUse checks that what is known about a service is kept while it is in use,
// and for ten seconds after that.
func TestServiceIsKeptWhileInUse(t *testing.T) {
	for _, test := range []struct {
		name string
		use  func(t *testing.T, m *opened) // runs after a group of "svc" was opened and before it is closed
		kept bool
	}{
		{name: "nobody", use: func(*testing.T, *opened) {}},
		{name: "another group", kept: true, use: func(t *testing.T, m *opened) { open(t, m, "svc") }},
		{name: "a group for a moment", use: func(t *testing.T, m *opened) {
			g := open(t, m, "svc")
			_, _ = g.Close(), g.Close()
		}},
		{name: "a breaker", kept: true, use: func(_ *testing.T, m *opened) {
			breaker.New("b", breaker.Config{Service: "svc", Cluster: m})
		}},
		{name: "a breaker for a moment", use: func(_ *testing.T, m *opened) {
			b := breaker.New("b", breaker.Config{Service: "svc", Cluster: m})
			b.Close()
			b.Close()
		}},
		{name: "a budget", kept: true, use: func(_ *testing.T, m *opened) {
			retry.NewBudget(retry.BudgetConfig{Service: "svc", Cluster: m})
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				m := single(t, &lines{})
				known := func() *upstream.Service {
					s, done := m.HoldService("svc")
					done()
					return s
				}
				g := open(t, m, "svc")
				was := known()
				time.Sleep(time.Minute)
				test.use(t, m)
				_ = g.Close()
				time.Sleep(keepIdle - tick)
				if diagnostics.Of(m).Health().Services != 1 || known() != was {
					t.Fatal("forgotten at once")
				}
				time.Sleep(keepIdle + 2*tick)
				if kept := diagnostics.Of(m).Health().Services == 1; kept != test.kept || kept != (known() == was) {
					t.Errorf("kept after ten seconds: %v", kept)
				}
			})
		})
	}
}

// TestServiceBeginsAfresh closes a group while its endpoint is down, and reopens it much later. The
// member must learn that the endpoint is still down, and the aggregators must accept its reports
// when the endpoint has recovered.
func TestServiceBeginsAfresh(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const n = 5
		f := launch(t, n, 6)
		f.until(t, "complete lists", 3*time.Minute, f.complete(n))
		healthy := false
		load := func(eps ...*upstream.Endpoint) {
			for _, ep := range eps {
				call(ep, healthy)
			}
		}
		s, done := f.members[0].HoldService("carts")
		first := s.Endpoint("eu")
		var others []*upstream.Endpoint
		for _, m := range f.members[1:] {
			others = append(others, upstream.Resolve(m, "carts").Endpoint("eu"))
		}
		f.until(t, "dimmed", 10*time.Second, func() bool {
			load(others...)
			load(first)
			return first.Advice().AdmitRatio.Float() < .25
		})
		done()
		f.until(t, "let go", keepIdle+2*tick, func() bool {
			load(others...)
			return !first.Advice().InForce()
		})
		s, done = f.members[0].HoldService("carts")
		defer done()
		if was, is := first.Advice().Tag, s.Endpoint("eu").Advice().Tag; is <= was {
			t.Fatalf("tag %d after %d: the stewards would take old counters for these", is, was)
		}
		first = s.Endpoint("eu")
		f.until(t, "dimmed again", 2*time.Second, func() bool {
			load(others...)
			load(first)
			return first.Advice().AdmitRatio.Float() < .25
		})
		if rate := s.ClusterSize().Rate(); rate > 1000 {
			t.Errorf("%d first tries a second", rate)
		}
		healthy = true
		f.until(t, "well again", 2*time.Minute, func() bool {
			load(others...)
			load(first)
			return !first.Advice().InForce() && first.Advice().FreshVerdicts == 3
		})
	})
}
