package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/murmuration-go/murmuration/benchmarks/incident/internal/strategy"
	"github.com/murmuration-go/murmuration/benchmarks/incident/internal/world"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestIncident runs two incidents with two configurations in real time, one after the other because
// each needs over a core at its peak. It checks ratios, not times.
func TestIncident(t *testing.T) {
	if testing.Short() {
		t.Skip("takes two minutes")
	}
	all := strategy.All.Names("http")
	// In a stall, the retry storms of these two leave little processor time, so only one configuration has them.
	withoutStorms := slices.DeleteFunc(slices.Clone(all), func(name string) bool { return name == "backoff" || name == "retryablehttp" })
	for _, x := range []struct {
		name, id      string
		configuration strategy.Configuration
		strategies    []string
		after         time.Duration // observation time after the fault
		check         func(t *testing.T, us *Result, others []Result)
	}{
		{"defaults", "S1", strategy.Defaults, withoutStorms, 20 * sec, wins},
		{"defaults", "S2", strategy.Defaults, all, 10 * sec, resumesAsSoon},
		{"shared schedule", "S1", strategy.SharedSchedule, all, 20 * sec, wins},
		{"shared schedule", "S2", strategy.SharedSchedule, all, 10 * sec, notFarBehind},
	} {
		t.Run(x.name+"/"+x.id, func(t *testing.T) {
			l, err := world.Find(x.id)
			if err != nil {
				t.Fatal(err)
			}
			o := options{members: 20, capacity: 150, load: .8, warm: 4 * sec, seed: 1, scale: 1}
			p := o.plan(l[0], 0)
			p.After = x.after
			strategies, _ := strategy.All.Find("http", x.strategies)
			for i := range strategies {
				strategies[i] = strategies[i].With(x.configuration)
			}
			r, err := incident(t.Context(), &p, "http", strategies, newProgress(os.Stderr, []world.Plan{p}, false))
			if err != nil {
				t.Fatal(err)
			}
			var told strings.Builder
			_ = r.table(&told)
			t.Log(told.String())
			if r.Invalid != "" {
				t.Fatalf("there is no valid result: %s", r.Invalid)
			}
			var us Result
			var others []Result
			for _, x := range r.Results {
				if x.Calls != r.Results[0].Calls {
					t.Errorf("%s was called %d times, %s %d times", x.Strategy, x.Calls, r.Results[0].Strategy, r.Results[0].Calls)
				}
				if isOurs(x.Strategy) {
					us = x
				} else {
					others = append(others, x)
				}
			}
			x.check(t, &us, others)
		})
	}
}

// The tolerances for random variation between runs.
const (
	spreadGoodput  = .03
	spreadRecovery = 1.
)

// wins checks that the strategies without a breaker are far behind.
//
// After the stall the server is busy with the calls that have waited, and some newer ones expire
// behind them. A breaker has failed the older calls instead, so its Recovery can be earlier although
// it serves fewer calls. The strategies are therefore compared by when their throughput is back.
func wins(t *testing.T, us *Result, others []Result) {
	noneAhead(t, us, others, -.1, func(r *Result) *float64 { return r.Resumed })
	if us.Recovery == nil || us.Amplification >= 1 {
		t.Errorf("ours recovers after %v, amplification %v", seconds(us.Recovery), us.Amplification)
	}
}

// notFarBehind allows for the small advantage of retries without a budget while the server refuses
// all requests immediately.
func notFarBehind(t *testing.T, us *Result, others []Result) {
	noneAhead(t, us, others, .1, func(r *Result) *float64 { return r.Recovery })
}

// resumesAsSoon is notFarBehind for calls that wait. The server works off their backlog for many seconds,
// and some newer calls expire behind it, as in wins.
func resumesAsSoon(t *testing.T, us *Result, others []Result) {
	noneAhead(t, us, others, .1, func(r *Result) *float64 { return r.Resumed })
}

// noneAhead checks that no strategy beats Murmuration by more than the tolerance. For strategies
// without a breaker, the tolerance of the goodput is unbroken.
func noneAhead(t *testing.T, us *Result, others []Result, unbroken float64, recoveryOf func(*Result) *float64) {
	for _, x := range others {
		spread := spreadGoodput
		if x.Strategy != "gobreaker" && x.Strategy != "failsafe" && x.Strategy != "bulkhead" && x.Strategy != strategy.OursAlone {
			spread = unbroken
		}
		if x.Goodput > us.Goodput+spread {
			t.Errorf("%s has a goodput of %v, ours %v", x.Strategy, x.Goodput, us.Goodput)
		}
		if orInf(recoveryOf(&x)) < orInf(recoveryOf(us))-spreadRecovery {
			t.Errorf("%s recovers after %v, ours after %v", x.Strategy, seconds(recoveryOf(&x)), seconds(recoveryOf(us)))
		}
	}
}

// TestBadFlags checks that all invalid flags are reported together, and that nothing runs.
func TestBadFlags(t *testing.T) {
	err := run(t.Context(), []string{
		"-scenario", "S1,S99", "-strategy", "none,prayer", "-members", "0", "-capacity", "0", "-load", "9",
		"-warm", "1s", "-scale", "0", "-protocol", "http", "-seeds", "0", "-json", "-markdown", "S1",
	}, io.Discard, io.Discard)
	if err == nil {
		t.Fatal("accepted")
	}
	for _, flag := range []string{"-scenario", "S99", "-strategy", "prayer", "-members", "-capacity", "-load", "-warm", "-scale", "-seeds", "-markdown", `"S1" is not a flag`} {
		if !strings.Contains(err.Error(), flag) {
			t.Errorf("%s is not named in: %v", flag, err)
		}
	}
	if err := run(t.Context(), []string{"-protocol", "carrier-pigeon"}, io.Discard, io.Discard); err == nil {
		t.Error("the protocol is accepted")
	}
	if err := run(t.Context(), []string{"-scenario", "S1,P1"}, io.Discard, io.Discard); err == nil || !strings.Contains(err.Error(), "a separate run") {
		t.Errorf("pods and servers in one run: %v", err)
	}
	if err := run(t.Context(), []string{"-scenario", "F1r", "-members", "1"}, io.Discard, io.Discard); err == nil || !strings.Contains(err.Error(), "one in each zone") {
		t.Errorf("one member in two zones: %v", err)
	}
	var b bytes.Buffer
	if err := run(t.Context(), []string{"-list"}, &b, io.Discard); err != nil || !strings.Contains(b.String(), "F2-70t") || !strings.Contains(b.String(), "grpc-throttle") {
		t.Errorf("the list is %q, %v", b.String(), err)
	}
}

// TestConfiguration checks which configuration of Murmuration the flags select.
func TestConfiguration(t *testing.T) {
	for args, want := range map[string]strategy.Configuration{
		"":                 strategy.Defaults,
		"-defaults":        strategy.Defaults,
		"-attempt-timeout": strategy.WithTimeout,
		"-defaults=false":  strategy.SharedSchedule,
	} {
		var o options
		if err := o.parse(strings.Fields(args), io.Discard); err != nil {
			t.Fatal(err)
		}
		if got := o.configuration(); got != want {
			t.Errorf("%q gives Murmuration %v, want %v", args, got, want)
		}
	}
}

// TestOutput checks that one command writes both JSON and HTML, over gRPC.
func TestOutput(t *testing.T) {
	if testing.Short() {
		t.Skip("takes ten seconds")
	}
	t.Parallel()
	html := filepath.Join(t.TempDir(), "report.html")
	var out, told bytes.Buffer
	args := []string{
		"-json", "-scenario", "F1r,S10", "-protocol", "grpc", "-strategy", "none," + strategy.OursRPC, "-members", "4",
		"-capacity", "40", "-warm", "2s", "-scale", ".2", "-html", html,
	}
	if err := run(t.Context(), args, &out, &told); err != nil {
		t.Fatal(err)
	}
	d := json.NewDecoder(&out)
	for _, id := range []string{"F1r", "S10"} {
		var r map[string]any
		if err := d.Decode(&r); err != nil || r["scenario"] != id {
			t.Fatalf("the object is %v, %v", r, err)
		}
		results := r["results"].([]any)
		if len(results) != 2 {
			t.Fatalf("%d results", len(results))
		}
		for _, field := range []string{"goodput", "amplification", "attempts_down", "recovery_s", "peak", "refused", "p50_ms", "p99_ms", "p999_ms", "series_ok", "series_arrived", "series_open"} {
			if _, ok := results[1].(map[string]any)[field]; !ok {
				t.Errorf("no %s", field)
			}
		}
	}
	if b, err := os.ReadFile(html); err != nil || !bytes.Contains(b, []byte("zone A refuses")) {
		t.Errorf("no page: %v", err)
	} else if !bytes.Contains(b, []byte("all times x 0.2")) {
		t.Error("the page does not say how it was scaled")
	}
	if !strings.Contains(told.String(), "left") {
		t.Errorf("progress tells no time left: %q", told.String())
	}
}

// TestRestart checks that a restart closes all previous members, and that calls continue.
func TestRestart(t *testing.T) {
	if testing.Short() {
		t.Skip("takes ten seconds")
	}
	t.Parallel()
	var made, ended atomic.Int32
	way := strategy.Strategy{Name: "counted", New: func(context.Context, strategy.Env) (strategy.Client, error) {
		made.Add(1)
		return &counted{ended: &ended}, nil
	}}
	l, err := world.Find("S1-restart")
	if err != nil {
		t.Fatal(err)
	}
	o := options{members: 3, capacity: 40, load: .8, warm: 2 * sec, scale: .2}
	p := o.plan(l[0], 0)
	r, err := incident(t.Context(), &p, "http", []strategy.Strategy{way}, newProgress(io.Discard, []world.Plan{p}, true))
	if err != nil {
		t.Fatal(err)
	}
	if made.Load() != 6 || ended.Load() != 6 {
		t.Errorf("%d members were made and %d ended, want 6", made.Load(), ended.Load())
	}
	if n := r.Results[0].Failed; n > p.Members { // Each member may have been about to make a call.
		t.Errorf("%d calls were made by members that had ended", n)
	}
}

// counted is a client whose calls succeed immediately until it is closed.
type counted struct {
	ended *atomic.Int32
	over  atomic.Bool
}

func (c *counted) Call(context.Context) error {
	if c.over.Load() {
		return errors.New("the member has ended")
	}
	return nil
}
func (c *counted) AdmitRatio() float64 { return 1 }
func (c *counted) Close() {
	c.over.Store(true)
	c.ended.Add(1)
}
