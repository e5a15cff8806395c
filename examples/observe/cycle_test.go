package main

import (
	"context"
	"flag"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
)

var cycles = flag.Int("cycles", 3, "`number` of fault cycles in TestIncidentsMatchFaults; with SLOW=1 each takes 95 s of real time")

// fault is a fault that the demo has announced in its log.
type fault struct {
	step
	began time.Time
}

// names reports whether a root cause names the backend of the fault, or its whole service, which has
// either no other backend or too little capacity left.
func (f fault) names(c *inspect.RootCause) bool {
	if c.Kind == inspect.CulpritService {
		return strings.HasPrefix(f.backend, c.Service+"-")
	}
	return c.Kind == inspect.CulpritEndpoint && c.Endpoint == f.backend
}

// isTimedBy reports whether the duration of a record is that of the fault within a tolerance, or is a range that holds it.
func (f fault) isTimedBy(r *gossip.Incident, tolerance time.Duration) bool {
	least, most := r.Ended.Sub(r.Began), r.Cleared.Sub(r.Began)
	isRange := !r.Cut && (r.LowerBound || r.RootCause.Endpoint != "")
	return (least-f.lasts).Abs() <= tolerance || isRange && least <= f.lasts && f.lasts <= most
}

// faultLog receives the log of the demo, and keeps its faults. The fleet's logMu guards it.
type faultLog []fault

func (l *faultLog) Write(line []byte) (int, error) {
	for _, s := range faultCycle {
		if s.backend != "" && strings.Contains(string(line), s.backend+" "+s.what) {
			*l = append(*l, fault{s, time.Now()})
		}
	}
	return len(line), nil
}

// TestIncidentsMatchFaults compares what each member shows with the faults in the demo's log. Each fault must be
// one incident of the right duration, and no root cause may ever name a backend for a fault that it did not have.
func TestIncidentsMatchFaults(t *testing.T) {
	nettest.SkipUnderRace(t)
	nettest.OnLoopback(t, testIncidentsMatchFaults)
}

func testIncidentsMatchFaults(t testing.TB) {
	const (
		dating    = 5 * time.Second  // by how much the times of an incident may be off
		aftermath = 80 * time.Second // for the last records; an ejected endpoint gets few probes
	)
	var faults faultLog
	s := defaults()
	s.console, s.log = "127.0.0.1:0", io.MultiWriter(&faults, t.Output())
	s.listen = func(string) (net.Listener, error) { return nettest.PipeDeadlines(nettest.Listen(t)), nil }
	s.dial = func(_ context.Context, _, addr string) (net.Conn, error) { return nettest.Dial(t, addr) }
	s.steps = append(slices.Repeat(faultCycle, *cycles), step{lasts: 2 * aftermath})
	end := time.Now().Add(-aftermath)
	for _, step := range s.steps {
		end = end.Add(step.lasts)
	}
	f, stop := launch(t, s)

	shown := map[string]inspect.RootCause{} // by culprit and start
	for tick := time.Tick(250 * time.Millisecond); time.Now().Before(end); <-tick {
		for _, m := range f.members {
			for _, c := range m.cluster.Health().RootCauses {
				shown[c.LookAt+c.Since.Truncate(time.Second).String()] = c
			}
		}
	}
	records := map[int][]gossip.Incident{}
	for _, m := range f.members {
		records[m.number] = m.cluster.Incidents()
		for _, c := range m.cluster.Health().RootCauses {
			t.Errorf("member %d still shows: %s", m.number, c.Says)
		}
	}
	stop()

	if len(faults) != 3**cycles {
		t.Fatalf("the log has %d faults in %d cycles", len(faults), *cycles)
	}
	explains := func(x fault, c *inspect.RootCause) bool {
		return x.names(c) && c.Since.After(x.began.Add(-dating)) && c.Since.Before(x.began.Add(x.lasts+dating))
	}
	isFalse := func(c *inspect.RootCause) bool {
		return !slices.ContainsFunc(faults, func(x fault) bool { return explains(x, c) })
	}
	for _, c := range shown {
		if isFalse(&c) {
			t.Errorf("%.0f s: no fault explains the root cause: %s", c.Since.Sub(f.began).Seconds(), c.Says)
		}
	}
	for member, all := range records {
		for _, r := range all {
			if isFalse(&r.RootCause) {
				t.Errorf("%.0f s: no fault explains a record of member %d: %s (%s)", r.Began.Sub(f.began).Seconds(), member, r.RootCause.Says, r.Lasted())
			}
			for _, x := range faults {
				if !explains(x, &r.RootCause) {
					continue
				}
				report := t.Logf
				if !x.isTimedBy(&r, dating) {
					report = t.Errorf
				}
				report("%.0f s: %s %s for %v, and member %d says %q", x.began.Sub(f.began).Seconds(), x.backend, x.what, x.lasts, member, r.Lasted())
			}
		}
		for _, x := range faults {
			others := slices.DeleteFunc(slices.Clone(all), func(r gossip.Incident) bool { return explains(x, &r.RootCause) })
			if n := len(all) - len(others); n != 1 {
				t.Errorf("%.0f s: member %d has %d incidents for: %s %s", x.began.Sub(f.began).Seconds(), member, n, x.backend, x.what)
			}
		}
	}
}
