package strategy

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/murmuration-go/murmuration/benchmarks/incident/internal/world"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/retry"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// member returns a client of a strategy, with servers whose fault is active.
func member(t *testing.T, w *Strategy, protocol, scenario string) Client {
	t.Helper()
	l, err := world.Find(scenario)
	if err != nil {
		t.Fatal(err)
	}
	p := &world.Plan{Scenario: l[0], Members: 2, Capacity: 1000, Load: .5, Seed: 1}
	e := Env{Fleet: new(testbed.Fleet), GRPC: w.OverGRPC(protocol), Zoned: p.Zoned, Pods: p.Pods > 0}
	for z := range p.Servers() {
		s := world.NewServer(p, z)
		if err := s.Listen(e.GRPC); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(s.Close)
		e.Endpoints = append(e.Endpoints, Endpoint{Name: fmt.Sprint("zone", z), URL: s.URL, Addr: s.Addr, Capacity: p.CapacityOf(z)})
	}
	c, err := w.New(t.Context(), e)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// each runs a test for every strategy and every protocol that it supports, with the shared schedule.
func each(t *testing.T, f func(t *testing.T, w *Strategy, protocol string)) {
	All.each(t, SharedSchedule, f)
}

func (l Set) each(t *testing.T, c Configuration, f func(t *testing.T, w *Strategy, protocol string)) {
	for _, protocol := range []string{"http", "grpc"} {
		for _, name := range l.Names(protocol) {
			t.Run(protocol+"/"+name, func(t *testing.T) {
				t.Parallel()
				l, _ := l.Find(protocol, []string{name})
				w := l[0].With(c)
				f(t, &w, protocol)
			})
		}
	}
}

// TestAttempts checks that a rejected call has the configured number of attempts.
func TestAttempts(t *testing.T) {
	each(t, func(t *testing.T, w *Strategy, protocol string) {
		c := member(t, w, protocol, "S2")
		if open := c.AdmitRatio(); open != 1 {
			t.Errorf("before all calls %v of them may go", open)
		}
		least, most := MaxAttempts, MaxAttempts
		switch {
		case w.Name == "none":
			least, most = 1, 1
		case strings.HasPrefix(w.Name, Ours): // the budget of a standalone member
			least = 1
		}
		ctx, trip := NewAttemptLog(t.Context())
		if err := c.Call(ctx); err == nil {
			t.Error("no error")
		}
		if n := len(trip.Sent()); n < least || n > most {
			t.Errorf("%d attempts", n)
		}
	})
}

// TestAttemptTimeout checks that a call that hangs is retried after the attempt timeout. At an
// unresponsive endpoint, Murmuration waits up to twice that time before the retry.
func TestAttemptTimeout(t *testing.T) {
	each(t, func(t *testing.T, w *Strategy, protocol string) {
		c := member(t, w, protocol, "S1")
		ctx, cancel := context.WithTimeout(t.Context(), AttemptTimeout*7/2)
		defer cancel()
		ctx, trip := NewAttemptLog(ctx)
		if err := c.Call(ctx); err == nil {
			t.Error("no error")
		}
		sent := trip.Sent()
		if w.Name == "none" {
			if len(sent) != 1 || ctx.Err() != nil {
				t.Errorf("%d attempts, %v", len(sent), ctx.Err())
			}
			return
		}
		if len(sent) < 2 {
			t.Fatalf("%d attempts", len(sent))
		}
		if d := sent[1].Sub(sent[0]); d < AttemptTimeout {
			t.Errorf("the second attempt comes %v after the first", d)
		}
	})
}

// TestDefaults checks that Murmuration sets no retry policy unless it is configured to.
func TestDefaults(t *testing.T) {
	if got := new(Env).policy(); !reflect.DeepEqual(got, retry.Policy{}) {
		t.Errorf("got the policy %+v, want the zero value", got)
	}
}

// TestPods checks that a call goes on at another pod when one of ten refuses or hangs. A balancer that
// picks at random can choose the bad pod for every attempt, so another library may lose one call.
func TestPods(t *testing.T) {
	for _, id := range []string{"P1", "P2"} {
		Pods.each(t, SharedSchedule, func(t *testing.T, w *Strategy, protocol string) {
			c := member(t, w, protocol, id)
			mayLoseCall := !strings.HasPrefix(w.Name, Ours)
			for range 500 { // About a tenth of the calls reach the bad pod.
				ctx, trip := NewAttemptLog(t.Context())
				if err := c.Call(ctx); err != nil {
					if !mayLoseCall {
						t.Fatalf("%s: %v", id, err)
					}
					mayLoseCall = false
					continue
				}
				if len(trip.Sent()) > 1 {
					return
				}
			}
			t.Errorf("%s: no call has met the bad pod", id)
		})
	}
}

// TestElsewhere checks that every strategy except "none" fails over to the healthy zone.
func TestElsewhere(t *testing.T) {
	each(t, func(t *testing.T, w *Strategy, protocol string) {
		c := member(t, w, protocol, "F1r")
		for range 12 {
			ctx, _ := NewAttemptLog(t.Context())
			if err := c.Call(ctx); err == nil {
				if w.Name == "none" {
					t.Error("left home")
				}
				return
			}
		}
		if w.Name != "none" {
			t.Error("stays where all is refused")
		}
	})
}

// TestBreakersOpen checks that each breaker opens, reports that, and refuses calls immediately.
func TestBreakersOpen(t *testing.T) {
	for _, name := range []string{"failsafe", "gobreaker", OursAlone, Ours} {
		l, _ := All.Find("http", []string{name})
		w := l[0].With(SharedSchedule)
		c := member(t, &w, "http", "S2")
		refused := false
		for range 30 {
			ctx, cancel := context.WithTimeout(retry.WithFailFast(t.Context()), 50*time.Millisecond)
			ctx, trip := NewAttemptLog(ctx)
			_ = c.Call(ctx)
			cancel()
			refused = refused || len(trip.Sent()) == 0
		}
		if !refused || c.AdmitRatio() > 0 {
			t.Errorf("%s: refused %v, open to %v", name, refused, c.AdmitRatio())
		}
	}
}

func TestFind(t *testing.T) {
	if _, unknown := All.Find("grpc", []string{"none", "retryablehttp", Ours, "prayer"}); !slices.Equal(unknown, []string{"retryablehttp", Ours, "prayer"}) {
		t.Errorf("unknown over gRPC are %v", unknown)
	}
	if !slices.Contains(All.Names("http"), Ours) || !slices.Contains(All.Names("grpc"), OursRPC) {
		t.Error("ours is missing")
	}
}
