package main

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// brief has the settings of a run without flags.
var brief = settings{
	members: 12, duration: 30 * time.Second, stallAt: 2 * time.Second, stall: 3 * time.Second, open: 10 * time.Second,
	capacity: 80, load: 0.8, seed: 1, network: loopback{},
}

// TestReport checks the names and indexes of the runs in the JSON, on which scripts rely.
func TestReport(t *testing.T) {
	var results []result
	for _, r := range strategies(brief) {
		results = append(results, result{Name: r.name})
	}
	got := report(results, brief)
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
	if err := brief.check(); err != nil {
		t.Error(err)
	}
}

// TestSameSeedSameTraffic checks that the seed determines when calls are made.
func TestSameSeedSameTraffic(t *testing.T) {
	a, b := arrivals(brief, 3), arrivals(brief, 3)
	if !slices.Equal(a, b) || len(a) == 0 {
		t.Errorf("%d and %d calls", len(a), len(b))
	}
	other := brief
	other.seed = 2
	if slices.Equal(a, arrivals(other, 3)) {
		t.Error("another seed gives the same traffic")
	}
}

// BenchmarkOnset measures the time from the start of the stall until all members throttle calls.
// The members have an attempt timeout of 1 s, which is most of that time.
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
	b.Logf("from the stall to the last of %d members, in seconds: %.2f", brief.members, took)
}

func onset(b *testing.B) time.Duration {
	ctx, cancel := context.WithCancel(b.Context())
	defer cancel()
	s := brief
	s.seed, s.stall = uint64(b.N), 6*time.Second
	s.withAttemptTimeout = true
	d, err := newDemo(ctx, s, strategies(s)[withCluster:])
	if err != nil {
		b.Fatal(err)
	}
	defer d.close()
	r, start := d.runs[0], d.start
	var drivers sync.WaitGroup
	defer drivers.Wait()
	defer cancel()
	for _, p := range r.replicas {
		drivers.Go(func() { r.drive(ctx, s, p, 0) })
	}
	acting := make([]bool, s.members)
	for left := s.members; left > 0; {
		time.Sleep(2 * time.Millisecond)
		if time.Since(start) > s.stallAt+s.stall {
			b.Fatalf("%d members do not act", left)
		}
		for i, p := range r.replicas {
			if !acting[i] && p.clients[stallIncident].(*groupClient).state().AdmitRatio < 1 {
				acting[i] = true
				left--
			}
		}
	}
	return time.Since(start.Add(s.stallAt))
}
