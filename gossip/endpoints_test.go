package gossip

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// pods returns n endpoints whose names differ from those of other rounds.
func pods(round, n int) (all []failover.Endpoint) {
	for i := range n {
		all = append(all, failover.Endpoint{Name: fmt.Sprintf("10.1.%d.%d:80", round, i)})
	}
	return all
}

// TestEndpointsComeAndGo replaces endpoints again and again, as when pods with new names come and
// go. The cluster must monitor the latest ones as well as the first, and keep nothing about
// the others.
func TestEndpointsComeAndGo(t *testing.T) {
	testenv.ThoroughOnly(t)
	testenv.ParallelCPUBound(t)
	virtualtime.Test(t, func(t *testing.T) {
		const members, n, rounds = 3, 2, 300
		f := launch(t, members, 7)
		f.until(t, "complete lists", 3*time.Minute, f.complete(members))
		var groups []*failover.Group
		for _, m := range f.members {
			g, err := failover.New("carts", failover.Config{Cluster: m, Endpoints: pods(0, n)})
			if err != nil {
				t.Fatal(err)
			}
			groups = append(groups, g)
			diagnostics.Of(m).History("", time.Time{})
		}
		load := func() {
			for _, g := range groups {
				for range n {
					if err := g.Do(t.Context(), func(context.Context, failover.Endpoint) error { return nil }); err != nil {
						t.Fatal(err)
					}
				}
			}
		}
		for round := range rounds {
			for _, g := range groups {
				if err := g.Update(pods(round, n)); err != nil {
					t.Fatal(err)
				}
			}
			load()
			time.Sleep(tick / 2) // so the driver sees every other round
		}
		f.until(t, "advice on the newest, and on no others", 30*time.Second, func() bool {
			load()
			for _, m := range f.members {
				heard := 0
				for _, e := range diagnostics.Of(m).Endpoints() {
					if e.Service == "carts" && e.Fresh == 3 {
						heard++
					}
				}
				if heard != n || len(diagnostics.Of(m).Endpoints()) != n+1 { // one more belongs to the fleet's own service
					return false
				}
			}
			return true
		})
		for _, m := range f.members {
			if h, kept := diagnostics.Of(m).Health(), len(diagnostics.Of(m).History("", time.Time{}).Series); h.Dropped[dropEndpoints] != 0 || kept != n+1 {
				t.Errorf("%d endpoints were refused; %d histories are kept", h.Dropped[dropEndpoints], kept)
			}
		}
	})
}

// TestTooManyEndpoints opens two groups of a service that together exceed the endpoint limit, which
// is logged once. When one group releases its endpoints, those of the other are accepted.
func TestTooManyEndpoints(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		log := &lines{}
		m := single(t, log)
		first, second := open(t, m, "svc"), open(t, m, "svc")
		refused := func(want uint64) {
			t.Helper()
			time.Sleep(2 * tick)
			h := diagnostics.Of(m).Health()
			if got := h.Dropped[dropEndpoints]; got != want || log.count("too many endpoints") != min(int(want), 1) {
				t.Errorf("%d endpoints were refused, want %d\n%s", got, want, log)
			}
			if n := len(diagnostics.Of(m).Endpoints()); n != model.MaxEndpoints || h.Dropped[member.DropFull.String()] != 0 {
				t.Errorf("%d endpoints are in use; the node had no room for %d", n, h.Dropped[member.DropFull.String()])
			}
		}
		update := func(g *failover.Group, list []failover.Endpoint) {
			t.Helper()
			if err := g.Update(list); err != nil {
				t.Fatal(err)
			}
		}
		for round := range 3 { // the endpoints are replaced all at once
			update(first, pods(round, model.MaxEndpoints-1))
		}
		refused(0) // "a" belongs to the second group
		update(second, pods(3, 3))
		refused(2)
		_ = first.Close()
		update(first, pods(4, 10)) // has no effect, because the group is closed
		update(second, pods(5, model.MaxEndpoints))
		refused(2)
	})
}

// TestEndpointIsKeptForAWhile checks that an endpoint that comes back within ten seconds is still
// the same one, and that it is a new one after that.
func TestEndpointIsKeptForAWhile(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		m := single(t, &lines{})
		g := open(t, m, "svc")
		s, done := m.HoldService("svc")
		defer done()
		was := s.Endpoints()[0]
		for _, away := range []time.Duration{keepIdle - tick, keepIdle + 2*tick} {
			for _, name := range []string{"b", "a"} {
				if err := g.Update([]failover.Endpoint{{Name: name}}); err != nil {
					t.Fatal(err)
				}
				time.Sleep(away)
			}
			is, done := s.Hold("a")
			done()
			if kept := is == was; kept != (away < keepIdle) {
				t.Errorf("kept after %v: %v", away, kept)
			} else if !kept && is.Advice().Tag <= was.Advice().Tag {
				t.Errorf("tag %d after %d", is.Advice().Tag, was.Advice().Tag)
			}
		}
	})
}

// TestConcurrencyLimitIsReported checks the reported concurrency limit and its reason while an
// endpoint is healthy, unresponsive, recovered, and under an override.
func TestConcurrencyLimitIsReported(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		m := single(t, &lines{})
		b := breaker.New("a", breaker.Config{Service: "svc", Cluster: m, AttemptTimeout: time.Second})
		var hangs atomic.Bool
		look := func(d time.Duration) diagnostics.Endpoint {
			for range d / (50 * time.Millisecond) {
				go func() {
					ctx, cancel := context.WithTimeout(t.Context(), time.Second)
					defer cancel()
					_ = b.Do(ctx, func(ctx context.Context) error {
						if hangs.Load() {
							<-ctx.Done()
						}
						time.Sleep(5 * time.Millisecond)
						return ctx.Err()
					})
				}()
				time.Sleep(50 * time.Millisecond)
			}
			return diagnostics.Of(m).Endpoints()[0]
		}
		if e := look(10 * time.Second); e.Limit != 0 || e.InFlight != 0 || e.Reason != "well" || e.AdmitRatio != 1 {
			t.Errorf("while all is well: %+v", e)
		}
		hangs.Store(true)
		if e := look(900 * time.Millisecond); e.InFlight < 5 {
			t.Errorf("calls hang: %+v", e)
		}
		if e := look(5 * time.Second); e.Limit != 1 || e.InFlight > 1 || e.Reason != "nobody is answered" || e.AdmitRatio > .5 || e.DecidedBy != "local" {
			t.Errorf("nobody is answered: %+v", e)
		}
		hangs.Store(false)
		if e := look(20 * time.Second); e.InFlight != 0 || e.Reason != "well" || e.AdmitRatio != 1 {
			t.Errorf("afterwards: %+v", e)
		}
		upstream.Resolve(m, "svc").Endpoint("a").Publish(model.Advice{AdmitRatio: 0, Source: inspect.SourceOperator})
		if e := diagnostics.Of(m).Endpoints()[0]; e.Reason != "an operator decides" || e.AdmitRatio != 0 {
			t.Errorf("by order: %+v", e)
		}
	})
}
