package main

import (
	"context"
	"encoding/xml"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sony/gobreaker/v2"
)

func mustParse(t *testing.T, args string) options {
	t.Helper()
	o, err := parseFlags(strings.Fields(args), io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func faultNamed(t *testing.T, name string) fault {
	t.Helper()
	return mustParse(t, "-fault "+name).faults[0]
}

func TestArrivals(t *testing.T) {
	const length = 1000 * time.Second
	times, replicas := arrivals(1, 10, 4, length)
	perReplica := make([]int, 4)
	for _, r := range replicas {
		perReplica[r]++
	}
	if slices.Min(perReplica) < 2300 || slices.Max(perReplica) > 2700 { // four standard deviations
		t.Errorf("got %v arrivals, want about 2500 for each replica", perReplica)
	}
	if other, _ := arrivals(1, 10, 100, length); !slices.Equal(times, other) {
		t.Error("the times depend on the number of replicas")
	}
	if other, _ := arrivals(2, 10, 4, length); slices.Equal(times, other) {
		t.Error("the seed has no effect")
	}
}

func TestTally(t *testing.T) {
	requests := []request{
		{1, faultStart - 2}, {1, faultStart - 1}, // These precede the fault.
		{1, faultStart}, {2, faultStart}, {noCall, faultStart}, {noCall, faultStart + onset - 1},
		{2, faultStart + onset}, {3, faultEnd - 1},
		{3, faultEnd}, // This follows the fault.
	}
	outcomes := []outcome{
		{at: faultStart - 1, lag: time.Millisecond, failed: true},
		{at: faultStart, failed: true},
		{at: faultEnd},
	}
	want := result{onsetRequests: 4, laterRequests: 2, retries: 2, calls: 2, succeeded: 1, maxLag: time.Millisecond}
	if got := tally(outcomes, requests); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestRecovery(t *testing.T) {
	const second = time.Second
	good := outcome{at: trialEnd - 1, latency: maxLatency}
	for _, test := range []struct {
		name     string
		outcomes []outcome
		want     string
	}{
		{"no calls", nil, "0"},
		{"call from the fault", []outcome{{at: faultEnd - 1, latency: deadline, failed: true}, good}, "0"},
		{"failed", []outcome{{at: faultEnd + second}, {at: faultEnd + 2*second, failed: true}, good}, "2.0"},
		{"delayed", []outcome{{at: faultEnd + 3*second, latency: maxLatency + 1}, good}, "3.0"},
		{"last second", []outcome{{at: trialEnd - second, failed: true}, good}, "not yet"},
		{"last call", []outcome{{at: faultEnd + second, failed: true}}, "not yet"},
	} {
		if got := recoveryCell(tally(test.outcomes, nil)); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

func TestBatches(t *testing.T) {
	o := mustParse(t, "-n 3,10,100 -fault 500,503,hang -client cluster,alone")
	var got []int
	for _, batch := range batches(o.trials(), 5, 25) {
		got = append(got, len(batch))
	}
	// The trial limit splits the fleets of 3, and the member limit splits the others.
	if want := []int{5, 1, 4, 2, 1, 1, 1, 1, 1, 1}; !slices.Equal(got, want) {
		t.Errorf("got batches of %v trials, want %v", got, want)
	}
}

// sampleSections returns sections for the arguments, with the results in the order of the trials.
func sampleSections(t *testing.T, args string, results ...result) []section {
	t.Helper()
	o := mustParse(t, args)
	var rows []row
	for i, trial := range o.trials() {
		rows = append(rows, row{trial, results[i%len(results)]})
	}
	return sections(o, rows)
}

func TestTables(t *testing.T) {
	got := tables(sampleSections(t, "-n 10,3 -protocol grpc,http -client alone",
		result{onsetRequests: 40, laterRequests: 33, retries: 7, recovery: 1500 * time.Millisecond, calls: 8, succeeded: 3},
		result{},
		result{unrecovered: true, calls: 1},
	))
	const want = `| gRPC, 503 or UNAVAILABLE | replicas | requests, first 5 s | requests/s afterwards | retries | recovery, s | calls that succeed |
|---|--:|--:|--:|--:|--:|--:|
| alone | 3 | 40 | 2.2 | 7 | 1.5 | 37.5 % |
| alone | 10 | 0 | 0.0 | 0 | not yet | 0.0 % |

| HTTP, 503 or UNAVAILABLE | replicas | requests, first 5 s | requests/s afterwards | retries | recovery, s | calls that succeed |
|---|--:|--:|--:|--:|--:|--:|
| alone | 3 | 0 | 0.0 | 0 | 0 | – |
| alone | 10 | 40 | 2.2 | 7 | 1.5 | 37.5 % |
`
	if got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestChartIsWellFormed(t *testing.T) {
	for args, r := range map[string]result{"-n 3,10,100": {onsetRequests: 730, laterRequests: 9}, "-n 1": {}} {
		s := sampleSections(t, args, r)[0]
		s.title += " <&>"
		text := chart(s)
		var svg struct {
			XMLName xml.Name   `xml:"http://www.w3.org/2000/svg svg"`
			Lines   []struct{} `xml:"polyline"`
		}
		if err := xml.Unmarshal([]byte(text), &svg); err != nil {
			t.Fatalf("%s: %v", args, err)
		}
		if got, want := len(svg.Lines), 3*len(clients); got != want { // two panels and the legend
			t.Errorf("%s: got %d lines, want %d", args, got, want)
		}
		for _, invalid := range []string{"NaN", "Inf", "%!", `=""`} {
			if strings.Contains(text, invalid) {
				t.Errorf("%s: the chart contains %q", args, invalid)
			}
		}
	}
}

func TestInvalidArguments(t *testing.T) {
	dir := t.TempDir()
	for name, values := range map[string][]string{
		"-n":        {"", "0", "3,", "x", "3,3", "1001"},
		"-fault":    {"", "404", "503,503"},
		"-protocol": {"udp"},
		"-client":   {"all,alone"},
		"-rate":     {"0", "NaN", "1e6"},
		"-seed":     {"-1"},
		"-parallel": {"0"},
		"-svg":      {dir, filepath.Join(dir, "missing", "chart.svg")},
		"extra":     {""},
	} {
		for _, value := range values {
			_, err := parseFlags([]string{name, value}, io.Discard)
			if err == nil || !strings.Contains(err.Error(), name) {
				t.Errorf("%s %q: got error %v, want one that names the argument", name, value, err)
			}
		}
	}
}

func TestInterruptedRunPrintsNothing(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var out strings.Builder
	if err := run(ctx, nil, &out, io.Discard); err == nil || out.Len() > 0 {
		t.Errorf("got error %v and output %q, want an error and no output", err, out.String())
	}
}

// start starts a server and a fleet of two replicas, and closes both when the test ends.
func start(t *testing.T, p protocol, c client) (*server, *fleet) {
	t.Helper()
	s, err := newServer(t.Context(), p, 1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	f, err := openFleet(t.Context(), c, s, 2)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.close)
	return s, f
}

func loggedCalls(s *server) []callID {
	var ids []callID
	for _, r := range s.log.since(time.Now()) {
		ids = append(ids, r.call)
	}
	return ids
}

func TestClientsCompleteACall(t *testing.T) {
	for _, p := range protocols {
		for _, c := range clients {
			t.Run(p.name+"/"+c.name, func(t *testing.T) {
				s, f := start(t, p, c)
				for i, call := range f.replicas {
					if err := call(withCallID(t.Context(), callID(i+1))); err != nil {
						t.Fatal(err)
					}
				}
				if got := slices.Compact(loggedCalls(s)); !slices.Equal(got, []callID{1, 2}) {
					t.Errorf("the server recorded the calls %v, want 1 and 2", got)
				}
			})
		}
	}
}

func TestGobreakerRetriesUnavailableButNotInternal(t *testing.T) {
	for _, p := range protocols {
		for name, want := range map[string]int{"500": 1, "503": maxAttempts} {
			s, f := start(t, p, client{open: openGobreaker})
			s.inject(faultNamed(t, name))
			err := f.replicas[0](t.Context())
			if got := len(loggedCalls(s)); err == nil || got != want {
				t.Errorf("%s, %s: got %v after %d requests, want an error after %d", p, name, err, got, want)
			}
		}
	}
}

func TestDistributedBreakerOpensForAllReplicas(t *testing.T) {
	s, f := start(t, protocols[0], client{open: openDistributed})
	s.inject(faultNamed(t, "503"))
	_, _ = f.replicas[0](t.Context()), f.replicas[0](t.Context()) // These make six attempts.
	if err := f.replicas[1](t.Context()); !errors.Is(err, gobreaker.ErrOpenState) {
		t.Errorf("the other replica got %v, want an open breaker", err)
	}
}

func TestRefusedDialsAreRecorded(t *testing.T) {
	for _, p := range protocols {
		s, f := start(t, p, client{open: openGobreaker})
		s.inject(faultNamed(t, "refused"))
		err := f.replicas[0](withCallID(t.Context(), 7))
		want := map[string]callID{"http": 7, "grpc": noCall}[p.name]
		if got := loggedCalls(s); err == nil || !slices.Contains(got, want) {
			t.Errorf("%s: got %v and the calls %v, want an error and call %v", p, err, got, want)
		}
		if err := s.restore(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := f.replicas[1](t.Context()); err != nil {
			t.Errorf("%s: a call failed after the fault: %v", p, err)
		}
	}
}

func TestHangHoldsRequestsUntilRestored(t *testing.T) {
	s, _ := start(t, protocols[0], client{open: openGobreaker})
	hang := faultNamed(t, "hang")
	synctest.Test(t, func(t *testing.T) {
		s.inject(hang)
		responses := make(chan error, 1)
		go func() { responses <- s.handle(t.Context(), "1") }()
		ctx, cancel := context.WithTimeout(t.Context(), attemptTimeout)
		defer cancel()
		if s.handle(ctx, "2") == nil || len(responses) > 0 {
			t.Error("a request completed during the fault")
		}
		s.restore(t.Context())
		if err := <-responses; err != nil {
			t.Errorf("got %v after the fault, want success", err)
		}
	})
}
