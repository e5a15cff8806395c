package main

import (
	"context"
	"encoding/xml"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sony/gobreaker/v2"

	"github.com/murmuration-go/murmuration/benchmarks/internal/trial"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

func mustParse(t *testing.T, args string) options {
	t.Helper()
	o, err := parseFlags(strings.Fields(args), io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func faultNamed(t *testing.T, name string) trial.Fault {
	t.Helper()
	return mustParse(t, "-fault "+name).faults[0].Fault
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

func TestTightCapacity(t *testing.T) {
	for rate, want := range map[float64]trial.Capacity{
		1:   {Workers: 1, ServiceTime: 750 * time.Millisecond},
		50:  {Workers: 3, ServiceTime: 45 * time.Millisecond},
		60:  {Workers: 4, ServiceTime: 50 * time.Millisecond},
		600: {Workers: 40, ServiceTime: 50 * time.Millisecond},
	} {
		if got := tight(rate); got != want {
			t.Errorf("rate %v: got %+v, want %+v", rate, got, want)
		}
	}
}

func TestTally(t *testing.T) {
	requests := []trial.Request{
		{Call: 1, At: faultStart - 2}, {Call: 1, At: faultStart - 1}, // These precede the fault.
		{Call: 1, At: faultStart}, {Call: 2, At: faultStart}, {Call: trial.NoCall, At: faultStart}, {Call: trial.NoCall, At: faultStart + onset - 1},
		{Call: 2, At: faultStart + onset}, {Call: 3, At: faultEnd - 1},
		{Call: 3, At: faultEnd}, // This follows the fault.
		{Call: 4, At: trialEnd}, // This follows the trial.
	}
	outcomes := []trial.Outcome{
		{At: faultStart - 1, Lag: time.Millisecond, Failed: true},
		{At: faultStart, Failed: true},
		{At: faultEnd},
	}
	want := result{onsetRequests: 4, laterRequests: 2, retries: 2, calls: 2, succeeded: 1, maxLag: time.Millisecond}
	want.requests = timeline{7: 2, 8: 3, 12: 1, 13: 1, 27: 1, 28: 1}
	want.successes = timeline{28: 1}
	if got := tally(outcomes, requests); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestRecovery(t *testing.T) {
	const second = time.Second
	good := trial.Outcome{At: trialEnd - 1, Latency: maxLatency}
	for _, test := range []struct {
		name     string
		outcomes []trial.Outcome
		want     string
	}{
		{"no calls", nil, "0"},
		{"call from the fault", []trial.Outcome{{At: faultEnd - 1, Latency: trial.Deadline, Failed: true}, good}, "0"},
		{"failed", []trial.Outcome{{At: faultEnd + second}, {At: faultEnd + 2*second, Failed: true}, good}, "2.0"},
		{"delayed", []trial.Outcome{{At: faultEnd + 3*second, Latency: maxLatency + 1}, good}, "3.0"},
		{"last second", []trial.Outcome{{At: trialEnd - second, Failed: true}, good}, "not yet"},
		{"last call", []trial.Outcome{{At: faultEnd + second, Failed: true}}, "not yet"},
	} {
		if got := recoveryCell(medians(tally(test.outcomes, nil))); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

func TestDocumentedCommandTakes16Batches(t *testing.T) {
	o := mustParse(t, "-fault 503,hang,hang-tight,hang-drop -runs 3 -share -parallel 24")
	if got := len(batches(o.cohorts(), o.parallel, 2*membersPerCore)); got != 16 {
		t.Errorf("got %d batches, want 16", got)
	}
}

func TestBatches(t *testing.T) {
	for _, test := range []struct {
		args       string
		maxMembers int
		want       [][2]int // the trials and members of each batch
	}{
		{"-n 3,10,100 -fault 500,503 -client cluster,alone -parallel 5", 25, [][2]int{{1, 100}, {1, 100}, {5, 23}, {5, 3}}},
		// The published command takes six batches on two cores.
		{"-fault 503,hang -parallel 10", 2 * membersPerCore, [][2]int{{10, 100}, {10, 100}, {10, 100}, {10, 100}, {10, 100}, {10, 72}, {4, 0}}},
		// A shared cluster counts once. Sizes, clients, protocols and runs never share one.
		{"-n 3,10 -fault 503,hang -client cluster,cluster-timeout,plain -share -parallel 12", 100, [][2]int{{12, 26}}},
		{"-n 10 -fault 503,hang -client cluster -protocol all -runs 2 -share", 100, [][2]int{{8, 40}}},
		{"-n 10 -fault 500,503,hang -client cluster -share -parallel 2", 100, [][2]int{{2, 10}, {1, 10}}},
	} {
		o := mustParse(t, test.args)
		var got [][2]int
		for _, b := range batches(o.cohorts(), o.parallel, test.maxMembers) {
			got = append(got, [2]int{b.trials(), b.members()})
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: got the batches %v, want %v", test.args, got, test.want)
		}
	}
}

// sampleSections returns sections for the arguments, with the results in the order of the trials.
func sampleSections(t *testing.T, args string, results ...result) []section {
	t.Helper()
	o := mustParse(t, args)
	var rows []row
	for i, setup := range o.trials() {
		rows = append(rows, row{setup, results[i%len(results)]})
	}
	slices.Reverse(rows) // The batches do not run in order of fleet size.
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

func TestRunsHaveTheSameSeedsForAllClients(t *testing.T) {
	seeds := make(map[string][]uint64)
	for _, s := range mustParse(t, "-n 3,10 -seed 7 -runs 3").trials() {
		seeds[s.name()] = append(seeds[s.name()], s.seed)
	}
	if got, want := len(seeds), 2*len(clients); got != want {
		t.Errorf("got %d trials, want %d", got, want)
	}
	for name, got := range seeds {
		if !slices.Equal(got, []uint64{7, 8, 9}) {
			t.Errorf("%s: got the seeds %v, want 7, 8 and 9", name, got)
		}
	}
}

func TestEachFigureIsAMedian(t *testing.T) {
	a := result{onsetRequests: 10, laterRequests: 900, retries: 2, recovery: time.Second, calls: 10, succeeded: 9}
	b := result{onsetRequests: 15, laterRequests: 15, retries: 90, recovery: 2 * time.Second, calls: 100, succeeded: 10}
	c := result{onsetRequests: 99, laterRequests: 30, retries: 1, calls: 4, succeeded: 2}
	unrecovered := result{unrecovered: true} // It also has no calls.
	for _, test := range []struct {
		name string
		runs []result
		want string
	}{
		{"odd", []result{a, b, c}, "15 | 2.0 | 2 | 1.0 | 50.0 %"},
		{"even", []result{a, b}, "12.5 | 30.5 | 46 | 1.5 | 50.0 %"},
		{"a minority has not recovered", []result{a, unrecovered, b}, "10 | 1.0 | 2 | 2.0 | 50.0 %"},
		{"half have not recovered", []result{unrecovered, a}, "5 | 30.0 | 1 | not yet | 90.0 %"},
		{"none has recovered", []result{unrecovered, unrecovered}, "0 | 0.0 | 0 | not yet | –"},
	} {
		args := "-n 3 -client plain -runs " + strconv.Itoa(len(test.runs))
		got := tables(sampleSections(t, args, test.runs...))
		if want := "--:|\n| plain | 3 | " + test.want + " |\n"; !strings.HasSuffix(got, want) {
			t.Errorf("%s: got:\n%s\nwant one row with %s", test.name, got, test.want)
		}
	}
}

func TestSummary(t *testing.T) {
	got := summary(sampleSections(t, "-n 3,10 -fault 503,hang -client plain,cluster",
		result{laterRequests: 900, calls: 8, succeeded: 2},
		result{laterRequests: 45, calls: 8, succeeded: 3},
		result{},
	))
	for _, want := range []string{
		`| failed calls, % | 503, 3 replicas | 503, 10 replicas | hang, 3 replicas | hang, 10 replicas |
|---|--:|--:|--:|--:|
| plain | 75.0 | 62.5 | – | 75.0 |
| cluster | 62.5 | – | 75.0 | 62.5 |
`,
		"| plain | 60.0 | 3.0 | 0.0 | 60.0 |\n",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("got:\n%s\nwant it to contain:\n%s", got, want)
		}
	}
}

func TestCompact(t *testing.T) {
	got := compact(sampleSections(t, "-n 3,10 -fault hang,hang-drop -client plain",
		result{onsetRequests: 40, laterRequests: 900, calls: 8, succeeded: 2},
		result{unrecovered: true, calls: 1},
		result{onsetRequests: 7, laterRequests: 45, recovery: time.Second, calls: 8, succeeded: 3},
	))
	const want = `| hang, 3 / 10 replicas | failed calls, % | requests, first 5 s | requests/s afterwards | recovery, s |
|---|--:|--:|--:|--:|
| plain | 75.0 / 62.5 | 40 / 7 | 60.0 / 3.0 | 0 / 1.0 |

| hang-drop, 3 / 10 replicas | failed calls, % | requests, first 5 s | requests/s afterwards | recovery, s |
|---|--:|--:|--:|--:|
| plain | 100.0 / 75.0 | 0 / 40 | 0.0 / 60.0 | not yet / 0 |
`
	if got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestChartIsWellFormed(t *testing.T) {
	for args, r := range map[string]result{"-n 3,10,100": {course: course{requests: timeline{9: 730}}}, "-n 1": {}} {
		s := sampleSections(t, args, r)[0]
		file := filepath.Join(t.TempDir(), "chart.svg")
		if err := writeChart(file, s); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var svg struct {
			XMLName xml.Name `xml:"http://www.w3.org/2000/svg svg"`
			Labels  []string `xml:"g>text"`
		}
		if err := xml.Unmarshal(text, &svg); err != nil {
			t.Fatalf("%s: %v", args, err)
		}
		for _, c := range clients {
			if legend := legends[c.name]; legend == "" || !slices.Contains(svg.Labels, legend) {
				t.Errorf("%s: the legend lacks %s", args, c)
			}
		}
		for _, invalid := range []string{"NaN", "Inf", "%!", `=""`} {
			if strings.Contains(string(text), invalid) {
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
		"-runs":     {"0", "-1", "1.5", "101"},
		"-parallel": {"0"},
		"-svg":      {dir, filepath.Join(dir, "missing", "chart.svg")},
		"-compact":  {"-summary"},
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
func start(t *testing.T, p protocol, c client) (*trial.Server, *fleet) {
	t.Helper()
	s, err := trial.NewServer(t.Context(), p.grpc, serviceTime, 1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	config := setup{protocol: p, fault: faults[0], client: c, replicas: 2}
	f, err := openFleet(config, s, startCluster(t, cohort{config}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.close)
	return s, f
}

// startCluster returns the members of a cohort, and closes them when the test ends.
func startCluster(t *testing.T, c cohort) []*gossip.Cluster {
	t.Helper()
	var cluster testbed.Fleet
	t.Cleanup(func() { _ = cluster.Close() })
	if err := formCluster(t.Context(), &cluster, c.members()); err != nil {
		t.Fatal(err)
	}
	return cluster.Members()
}

func TestTrialsOfACohortAreSeparateServices(t *testing.T) {
	c := mustParse(t, "-n 2 -fault all -client cluster -share").cohorts()[0]
	members := startCluster(t, c)
	services := make(map[string]bool)
	for _, config := range c {
		s, err := trial.NewServerWithCapacity(t.Context(), false, config.fault.capacity(config.rate), 1)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(s.Close)
		f, err := openFleet(config, s, members)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(f.close)
		services[f.service] = true
		if err := f.replicas[1](t.Context()); err != nil || len(loggedCalls(s)) == 0 {
			t.Errorf("%s: got %v and the calls %v, want a success at the trial's own server", config.fault, err, loggedCalls(s))
		}
	}
	if len(services) != len(faults) {
		t.Errorf("got the services %v, want one for each fault", services)
	}
}

func loggedCalls(s *trial.Server) []trial.CallID {
	var ids []trial.CallID
	for _, r := range s.Requests(time.Now()) {
		ids = append(ids, r.Call)
	}
	return ids
}

func TestClientsCompleteACall(t *testing.T) {
	for _, p := range protocols {
		for _, c := range clients {
			t.Run(p.name+"/"+c.name, func(t *testing.T) {
				s, f := start(t, p, c)
				for i, call := range f.replicas {
					if err := call(trial.WithCallID(t.Context(), trial.CallID(i+1))); err != nil {
						t.Fatal(err)
					}
				}
				if got := slices.Compact(loggedCalls(s)); !slices.Equal(got, []trial.CallID{1, 2}) {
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
			s.Inject(faultNamed(t, name))
			err := f.replicas[0](t.Context())
			if got := len(loggedCalls(s)); err == nil || got != want {
				t.Errorf("%s, %s: got %v after %d requests, want an error after %d", p, name, err, got, want)
			}
		}
	}
}

func TestPlainCallsAreNotRetried(t *testing.T) {
	for _, p := range protocols {
		s, f := start(t, p, client{open: openPlain})
		s.Inject(faultNamed(t, "503"))
		err := f.replicas[0](t.Context())
		if got := len(loggedCalls(s)); err == nil || got != 1 {
			t.Errorf("%s: got %v after %d requests, want an error after 1", p, err, got)
		}
	}
}

func TestDistributedBreakerOpensForAllReplicas(t *testing.T) {
	s, f := start(t, protocols[0], client{open: openDistributed})
	s.Inject(faultNamed(t, "503"))
	_, _ = f.replicas[0](t.Context()), f.replicas[0](t.Context()) // These make six attempts.
	if err := f.replicas[1](t.Context()); !errors.Is(err, gobreaker.ErrOpenState) {
		t.Errorf("the other replica got %v, want an open breaker", err)
	}
}

func TestRefusedDialsAreRecorded(t *testing.T) {
	for _, p := range protocols {
		s, f := start(t, p, client{open: openGobreaker})
		s.Inject(faultNamed(t, "refused"))
		err := f.replicas[0](trial.WithCallID(t.Context(), 7))
		want := map[string]trial.CallID{"http": 7, "grpc": trial.NoCall}[p.name]
		if got := loggedCalls(s); err == nil || !slices.Contains(got, want) {
			t.Errorf("%s: got %v and the calls %v, want an error and call %v", p, err, got, want)
		}
		if err := s.Restore(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := f.replicas[1](t.Context()); err != nil {
			t.Errorf("%s: a call failed after the fault: %v", p, err)
		}
	}
}
