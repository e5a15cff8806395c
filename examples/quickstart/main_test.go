package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// shortened has a longer stall than the defaults, and little time after it.
var shortened = settings{
	members: 12, duration: 34 * time.Second, stallAt: 2 * time.Second, stall: 6 * time.Second, open: 10 * time.Second,
	capacity: 80, load: .8, seed: 1,
}

// TestIncident runs the incident in real time, once without chaos and once with all kinds of it.
// It checks counts and ratios, not times.
func TestIncident(t *testing.T) {
	testenv.SlowOnly(t, "takes 35 seconds")
	for _, chaos := range [][]string{nil, {"kill-member", "kill-steward", "join"}} {
		t.Run(fmt.Sprint(chaos), func(t *testing.T) {
			t.Parallel()
			testenv.Timed(t, func(t testing.TB) { incidentRuns(t, chaos) })
		})
	}
}

func incidentRuns(t testing.TB, chaos []string) {
	s := shortened
	s.chaos = chaos
	results, err := incident(t.Context(), s, &progress{os.Stderr, 5 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%+v", results)
	plain, breaker := results[withRetries], results[withBreaker]
	// The factor by which fewer attempts reach the stalled server than with plain retries. A
	// standalone client sends more, because it does not know that eleven others probe the server
	// too.
	for way, fewer := range map[int]int{withoutCluster: 3, withCluster: 4} {
		us := results[way]
		if us.Amplification > 1.05 {
			t.Errorf("%s: amplification %v", us.Name, us.Amplification)
		}
		if us.Refused == 0 || us.Unexplained != 0 {
			t.Errorf("%s: of %d refused calls %d do not say why", us.Name, us.Refused, us.Unexplained)
		}
		if us.RefusedSpans != us.Refused || us.UnexplainedSpans != 0 {
			t.Errorf("%s: of %d refused calls there are %d spans, and %d do not say why", us.Name, us.Refused, us.RefusedSpans, us.UnexplainedSpans)
		}
		if fewer*us.AttemptsDown > plain.AttemptsDown {
			t.Errorf("%s: %d attempts reached the stalled server, of plain retries %d", us.Name, us.AttemptsDown, plain.AttemptsDown)
		}
		if us.RecoveryS == nil || us.Goodput <= plain.Goodput || us.Goodput <= breaker.Goodput {
			t.Errorf("%s: goodput %v (plain retries %v, default breaker %v), recovery %v", us.Name, us.Goodput, plain.Goodput, breaker.Goodput, us.RecoveryS)
		}
	}
	if n := results[withCluster].ThrottledRetries; n > 10 { // A few may be sent as soon as capacity is free.
		t.Errorf("%d retries while throttled", n)
	}
}

// TestReport checks the names and indexes of the runs in the JSON, on which scripts rely.
func TestReport(t *testing.T) {
	var results []result
	for _, r := range strategies(shortened) {
		results = append(results, result{Name: r.name})
	}
	got := report(results, shortened)
	var names []string
	for _, r := range got["runs"].([]result) {
		names = append(names, r.Name)
	}
	if want := []string{"retries", "gobreaker, default", "gobreaker 10s, our rule", "murmuration"}; !slices.Equal(names, want) {
		t.Errorf("the runs are %q, and should be %q", names, want)
	}
	if name := got["without_cluster"].(result).Name; name != "murmuration, no cluster" {
		t.Errorf("the run without a cluster is %q", name)
	}
}

func TestSettings(t *testing.T) {
	bad := settings{members: 0, stall: -1, open: -1, capacity: 0, load: 9, chaos: []string{"kill-all"}}
	err := bad.check()
	if err == nil {
		t.Fatal("accepted")
	}
	for _, flag := range []string{"-members", "-stall", "-open", "-duration", "-capacity", "-load", "-chaos"} {
		if !strings.Contains(err.Error(), flag) {
			t.Errorf("%s is not named in: %v", flag, err)
		}
	}
	if err := shortened.check(); err != nil {
		t.Error(err)
	}
}

// TestSameSeedSameTraffic checks that the seed determines when calls are made.
func TestSameSeedSameTraffic(t *testing.T) {
	a, b := arrivals(shortened, 3), arrivals(shortened, 3)
	if !slices.Equal(a, b) || len(a) == 0 {
		t.Errorf("%d and %d calls", len(a), len(b))
	}
	other := shortened
	other.seed = 2
	if slices.Equal(a, arrivals(other, 3)) {
		t.Error("another seed gives the same traffic")
	}
}

// BenchmarkOnset measures the time from the start of the stall until all members throttle calls.
// Most of it is the attempt timeout of 1 s, before which no member can detect the stall.
//
//	go test -run '^$' -bench Onset -benchtime 10x ./examples/quickstart
func BenchmarkOnset(b *testing.B) {
	var took []float64
	for b.Loop() {
		took = append(took, onset(b).Seconds())
	}
	slices.Sort(took)
	b.ReportMetric(took[len(took)/2], "s-median")
	b.ReportMetric(took[len(took)-1], "s-worst")
	b.ReportMetric(0, "ns/op")
	b.Logf("from the stall to the last of %d members, in seconds: %.2f", shortened.members, took)
}

func onset(b *testing.B) time.Duration {
	ctx, cancel := context.WithCancel(b.Context())
	defer cancel()
	s := shortened
	s.seed = uint64(b.N)
	start := time.Now().Add(time.Second)
	r := &run{newClient: newMember}
	if err := r.prepare(ctx, s, start); err != nil {
		b.Fatal(err)
	}
	defer r.close()
	var drivers sync.WaitGroup
	defer drivers.Wait()
	defer cancel()
	for m := range s.members {
		drivers.Go(func() { r.drive(ctx, start, m, arrivals(s, m)) })
	}
	acting := make([]bool, s.members)
	for left := s.members; left > 0; {
		time.Sleep(2 * time.Millisecond)
		if time.Since(start) > s.stallAt+s.stall {
			b.Fatalf("%d members do not act", left)
		}
		for i, c := range r.clients {
			if !acting[i] && c.admitRatio() < 1 {
				acting[i] = true
				left--
			}
		}
	}
	return time.Since(start.Add(s.stallAt))
}
