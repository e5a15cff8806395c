package main

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

var allChaos = []string{"kill-member", "kill-steward", "join"}

func inVirtualTime(t *testing.T, test func(testing.TB)) {
	t.Helper()
	nettest.SkipUnderRace(t)
	nettest.InVirtualTime(t, test)
}

// TestDemo checks what the README says about the demo, with random traffic in virtual time.
func TestDemo(t *testing.T) {
	testenv.QuickSample(t, false)
	inVirtualTime(t, func(t testing.TB) {
		s := brief
		s.seed, s.network = random.Uint64(), memory{}
		results := compareAndCheck(t, s)
		alone, cluster := results[withoutCluster], results[withCluster]
		if 3*cluster.Outage.AttemptsDown > 2*alone.Outage.AttemptsDown || 3*cluster.Failover.AttemptsDown > 2*alone.Failover.AttemptsDown {
			t.Error("the cluster saves less than a third of the requests to a server that returns 503")
		}
		for _, r := range results {
			if r.Failover.Failed > 0 {
				t.Errorf("%s loses calls although there is a standby", r.Name)
			}
		}
		for _, r := range results[:withoutCluster] {
			if r.Failed+r.Outage.Failed <= cluster.Failed+cluster.Outage.Failed {
				t.Errorf("%s loses no more calls than the cluster", r.Name)
			}
		}
	})
}

// TestIncidentWithDefaults runs a longer stall on real sockets, with all kinds of chaos.
func TestIncidentWithDefaults(t *testing.T) {
	testenv.SlowOnly(t, "takes 35 seconds")
	s := brief
	s.stall, s.duration, s.chaos = 6*time.Second, 34*time.Second, allChaos
	testenv.Timed(t, func(t testing.TB) { compareAndCheck(t, s) })
}

// TestIncident is the same with an attempt timeout, from which replicas learn of the stall sooner.
func TestIncident(t *testing.T) {
	testenv.SlowOnly(t, "takes 35 seconds")
	s := brief
	s.stall, s.duration, s.chaos = 6*time.Second, 34*time.Second, allChaos
	s.withAttemptTimeout = true
	testenv.Timed(t, func(t testing.TB) {
		results := compareAndCheck(t, s)
		// The factor by which fewer requests reach the stalled server than with plain retries.
		for strategy, fewer := range map[int]int{withoutCluster: 3, withCluster: 4} {
			us := results[strategy]
			if us.Amplification > 1.05 || fewer*us.AttemptsDown > results[withRetries].AttemptsDown || us.RecoveryS == nil {
				t.Errorf("%s sends too many requests, or does not recover", us.Name)
			}
			if us.Unexplained != 0 || us.UnexplainedSpans != 0 || us.RefusedSpans != us.Refused {
				t.Errorf("%s: not every refused call has an error and a span that say why", us.Name)
			}
		}
	})
}

// compareAndCheck runs the demo, and checks how Murmuration handles the stall.
func compareAndCheck(t testing.TB, s settings) []result {
	d, err := newDemo(t.Context(), s, strategies(s))
	if err != nil {
		t.Fatal(err)
	}
	defer d.close()
	results, err := d.compare(t.Context(), io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	var printed strings.Builder
	table(&printed, results, s)
	t.Log(printed.String())
	plain, breaker := results[withRetries], results[withBreaker]
	for _, us := range results[withoutCluster:] {
		t.Logf("%+v", us)
		if us.Amplification > 1.25 || us.AttemptsDown >= plain.AttemptsDown {
			t.Errorf("%s sends too many requests", us.Name)
		}
		if us.Goodput <= max(plain.Goodput, breaker.Goodput) {
			t.Errorf("%s loses too many calls", us.Name)
		}
	}
	return results
}

// lines is a writer that hands over each write.
type lines chan string

func (l lines) Write(b []byte) (int, error) {
	l <- string(b)
	return len(b), nil
}

// TestKeepRunning checks that the faults repeat after a run with chaos, and that the printed address
// serves the console.
func TestKeepRunning(t *testing.T) {
	inVirtualTime(t, func(t testing.TB) {
		s := brief
		s.members, s.capacity, s.load, s.duration, s.chaos, s.network = 3, 20, 0.3, 16*time.Second, allChaos, memory{}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		d, err := newDemo(ctx, s, strategies(s))
		if err != nil {
			t.Fatal(err)
		}
		defer d.close()
		if _, err := d.compare(ctx, io.Discard); err != nil {
			t.Fatal(err)
		}
		r, printed, done := d.runs[withCluster], make(lines), make(chan error)
		go func() { done <- r.keepRunning(ctx, s, printed) }()
		_, url, _ := strings.Cut(strings.TrimSpace(<-printed), "Console: ")
		c := &http.Client{Transport: s.network.transport()}
		if err := testbed.Get(ctx, c, url); err != nil {
			t.Errorf("%s: %v", url, err)
		}
		v := r.services[outageIncident]
		time.Sleep(time.Until(d.start.Add(s.duration + v.fault.from)))
		if testbed.Get(ctx, c, v.endpoints[0].URL) == nil {
			t.Error("the outage is not repeated")
		}
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}
