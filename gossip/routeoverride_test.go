package gossip

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
)

// routedService is the service "payments" with the endpoints eu and us, in a cluster of one member.
type routedService struct {
	t     testing.TB
	root  *failover.Group
	group func(service string) *failover.Group
	place func(kind inspect.OverrideKind, service, endpoint string) // for a minute
}

func withRoutes(t *testing.T, name string, test func(testing.TB, *routedService)) {
	t.Run(name, func(t *testing.T) {
		nettest.InVirtualTime(t, func(t testing.TB) {
			key, operators := operator(1)
			m := join(t, Config{Operators: operators})
			s := &routedService{t: t}
			s.group = func(service string) *failover.Group {
				g, err := failover.New(service, failover.Config{Cluster: m, Endpoints: []failover.Endpoint{{Name: "eu"}, {Name: "us", Priority: 1}}})
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { _ = g.Close() })
				return g
			}
			s.place = func(kind inspect.OverrideKind, service, endpoint string) {
				o := anOrder(kind)
				o.Service, o.Endpoint, o.Expires = service, endpoint, o.Issued.Add(time.Minute)
				if _, err := m.PlaceOverride(signed(t, key, o)); err != nil {
					t.Fatal(err)
				}
				time.Sleep(2 * time.Second)
			}
			s.root = s.group("payments")
			test(t, s)
		})
	})
}

// wantAtEU checks how many of 100 calls reach the endpoint eu.
func (s *routedService) wantAtEU(g *failover.Group, least, most int) {
	s.t.Helper()
	n := 0
	for range 100 {
		_ = g.Do(s.t.Context(), func(_ context.Context, e failover.Endpoint) error {
			if e.Name == "eu" {
				n++
			}
			return nil
		})
	}
	if n < least || n > most {
		s.t.Errorf("%d calls of %s have reached eu; want %d to %d", n, g.Service(), least, most)
	}
}

func TestForceOpenCoversRoutes(t *testing.T) {
	nettest.SkipUnderRace(t)
	withRoutes(t, "old and new routes, but no other service", func(_ testing.TB, s *routedService) {
		old, unrelated := s.root.Route("old"), s.group("payments/v2")
		s.place(ForceOpen, "payments", "eu")
		s.wantAtEU(old, 0, 0)
		s.wantAtEU(s.root.Route("new/with/slashes"), 0, 0)
		s.wantAtEU(unrelated, 100, 100)
		s.wantAtEU(unrelated.Route("old"), 100, 100)
	})
	withRoutes(t, "the whole service", func(t testing.TB, s *routedService) {
		s.place(ForceOpen, "payments", "")
		if err := s.root.Route("carts").Do(t.Context(), func(context.Context, failover.Endpoint) error { return nil }); err == nil {
			t.Error("a call of the route was sent")
		}
	})
	withRoutes(t, "the ramp-up afterwards", func(_ testing.TB, s *routedService) {
		route := s.root.Route("carts")
		s.place(ForceOpen, "payments", "eu")
		time.Sleep(59 * time.Second)
		s.wantAtEU(route, 0, 50)
		time.Sleep(30 * time.Second)
		s.wantAtEU(route, 100, 100)
	})
	withRoutes(t, "the later override applies", func(_ testing.TB, s *routedService) {
		route := s.root.Route("carts")
		s.place(Freeze, "payments/carts", "eu")
		s.place(ForceOpen, "payments", "eu")
		s.wantAtEU(route, 0, 0)
		s.place(ForceClosed, "payments/carts", "eu")
		s.wantAtEU(route, 100, 100)
		s.wantAtEU(s.root, 0, 0)
	})
	withRoutes(t, "not if it is overruled", func(_ testing.TB, s *routedService) {
		s.place(ForceClosed, "payments", "eu")
		s.place(ForceOpen, "payments", "")
		s.wantAtEU(s.root.Route("carts"), 100, 100)
	})
}

func TestOtherOverridesCoverRoutes(t *testing.T) {
	nettest.SkipUnderRace(t)
	withRoutes(t, "retries-off", func(t testing.TB, s *routedService) {
		s.place(RetriesOff, "payments", "")
		time.Sleep(30 * time.Second)
		runs := map[string]int{}
		err := s.root.Route("carts").Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
			runs[e.Name]++
			return io.ErrUnexpectedEOF
		})
		if !errors.Is(err, io.ErrUnexpectedEOF) || runs["eu"] > 1 || runs["us"] > 1 {
			t.Errorf("the call has made the attempts %v, and ended with %v; want no retry", runs, err)
		}
	})
	withRoutes(t, "local-rules", func(t testing.TB, s *routedService) {
		old, unrelated := s.root.Route("old"), s.group("payments/v2")
		s.place(LocalRules, "payments", "")
		later := s.root.Route("new")
		time.Sleep(2 * time.Second)
		if !old.Explain().Shadow || !later.Explain().Shadow || unrelated.Explain().Shadow {
			t.Error("shadow mode does not cover exactly the routes")
		}
		time.Sleep(time.Minute)
		if old.Explain().Shadow {
			t.Error("the route has stayed in shadow mode")
		}
	})
}
