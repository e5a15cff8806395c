package failover_test

import (
	"bufio"
	"cmp"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/dnstest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

// evidenceRow is one kind of outcome, and the time after which it makes a group switch.
type evidenceRow struct {
	name   string
	config func(*failover.Config)
	before []evidenceStep // they may fail over, but must not switch otherwise
	fault  []evidenceCaller
	lasts  time.Duration // zero means evidenceFaultLength
	plain  switchTime
	oneWay switchTime
	warns  bool // of late cuts, once

	cluster bool // the group has a fake cluster, for its advice
	stalls  bool // the transport has a StallTimeout
	wire    bool // requests pass through net/http, which reports when they get a connection
}

// switchTime is the range of seconds from the start of a fault to the switch.
type switchTime struct{ from, to float64 }

var noSwitch switchTime

// fullyFrom is the time of a switch if outcomes count fully from the given second on: after Grace.
func fullyFrom(s float64) switchTime { return switchTime{s + 0.9, s + 1.9} }

// weaklyFrom is the same for outcomes that count as at an endpoint that passes its check.
func weaklyFrom(s float64) switchTime { return switchTime{s + 4.9, s + 6.5} }

// around is for a switch whose time depends on more than the weight of the outcomes.
func around(s float64) switchTime { return switchTime{s - 0.5, s + 0.5} }

// The rows follow the rules in the comment of ActivePassive.
func evidenceRows() []evidenceRow {
	const ms, s = time.Millisecond, time.Second
	type (
		steps   = []evidenceStep
		callers = []evidenceCaller
	)
	hang, success := replyAfter(time.Hour), replyAfter(10*ms)
	served := func(timeout time.Duration) evidenceStep {
		return callsFor(3*s, evidenceCaller{do: success, timeout: timeout})
	}
	usual := steps{served(time.Minute)}
	only := func(do evidenceCall) callers { return callers{{do: do}} }
	rarely := func(do evidenceCall) callers { return callers{{do: do, interval: 2 * s}} }
	oneByOne := func(do evidenceCall) callers { return callers{{do: do, interval: 6 * s}} }
	leaveAfter := func(d time.Duration) callers { return callers{{do: hang, timeout: d}} }
	cancelAfter := func(d time.Duration) callers { return callers{{do: hang, cancelAfter: d}} }
	attemptTimeout := func(d time.Duration) func(*failover.Config) {
		return func(c *failover.Config) { c.Retry.AttemptTimeout = d }
	}
	timed := attemptTimeout(500 * ms)
	longTimeout := attemptTimeout(time.Hour) // Attempts then count only when they end.
	checked := func(c *failover.Config) {
		c.HealthCheck.Check = func(context.Context, failover.Endpoint) error { return nil }
	}
	allErrorsFail := func(c *failover.Config) {
		c.Breaker.Classify = func(err error) breaker.Outcome {
			if err != nil {
				return breaker.OutcomeFailure
			}
			return breaker.OutcomeDefault
		}
	}
	deniedEvery := func(d time.Duration) evidenceStep {
		return callsFor(6*s, evidenceCaller{do: success}, evidenceCaller{do: replyStatus(401), interval: d})
	}
	withJob := func(do evidenceCall) callers {
		return callers{{do: do, timeout: 500 * ms, interval: 50 * ms}, {do: do, timeout: time.Minute, interval: s, after: 900 * ms}}
	}
	pods := func(c *failover.Config) { c.Endpoints[0].URL = "dns+http://a.test." }
	checkedPods := func(c *failover.Config) { checked(c); pods(c) }
	hangingCalls := func(n int) evidenceStep { return callsFor(time.Duration(n)*100*ms, evidenceCaller{do: hang}) }

	return []evidenceRow{
		// A failure.
		{name: "refused connection", before: usual, fault: only(replyError(grouptest.ErrClosedPort)), plain: fullyFrom(0), oneWay: fullyFrom(0)},
		{name: "500", before: usual, fault: only(replyStatus(500)), plain: fullyFrom(0), oneWay: fullyFrom(0)},
		{name: "503 from the start", fault: only(replyStatus(503)), plain: fullyFrom(0), oneWay: fullyFrom(0)},
		{name: "503 despite a passing check", config: checked, before: usual, fault: only(replyStatus(503)), plain: weaklyFrom(0), oneWay: weaklyFrom(0)},
		{name: "AttemptTimeout", config: timed, before: usual, fault: only(hang), plain: fullyFrom(0.5), oneWay: fullyFrom(0.5)},
		{name: "rare failures", before: usual, fault: rarely(replyStatus(500)), plain: switchTime{4, 5}, oneWay: switchTime{4, 5}},
		{
			name: "rare timeouts weigh more", config: timed,
			before: usual, fault: rarely(once(hang)),
			plain: switchTime{2.4, 3.5}, oneWay: switchTime{2.4, 3.5},
		},
		{name: "500 for a part of the calls", before: usual, fault: callers{{do: replyStatus(500), interval: 330 * ms}, {do: success}}},
		{
			name: "retries are no further calls", config: checked,
			before: usual, fault: rarely(replyStatus(503)),
			plain: switchTime{14, 17}, oneWay: switchTime{14, 17},
		},
		{
			name: "connection lost without a response", wire: true, config: longTimeout,
			before: usual, fault: only(once(getWith(dropAfter5s))),
			plain: switchTime{5.9, 17}, oneWay: switchTime{5.9, 17},
		},
		{
			name: "timeouts at the previous endpoint", config: longTimeout,
			before: steps{served(0), callsFor(3*s, evidenceCaller{do: hang, timeout: 10 * s}), failOver},
		},

		// A response that stalls or breaks.
		{name: "stall", stalls: true, before: usual, fault: oneByOne(replyBody(-1, time.Hour)), plain: around(17), oneWay: around(17)},
		{name: "cut at once", before: usual, fault: only(replyBody(-1, 10*ms)), plain: fullyFrom(0), oneWay: fullyFrom(0)},
		{name: "cut within 4 s", before: usual, fault: oneByOne(replyBody(-1, 3900*ms)), plain: around(16), oneWay: around(16)},
		{name: "cut before the Content-Length", wire: true, before: usual, fault: oneByOne(replyBody(100, 5*s)), plain: around(17), oneWay: around(17)},
		{
			name: "cut before the Content-Length after 29 s", wire: true,
			before: usual, fault: callers{{do: replyBody(100, 29*s), interval: 30 * s}},
			plain: switchTime{29, 300}, oneWay: switchTime{29, 300}, lasts: 6 * time.Minute,
		},
		{
			name: "cut before the Content-Length after 30 s", wire: true,
			before: usual, fault: callers{{do: replyBody(100, 30*s), interval: 31 * s}}, lasts: 6 * time.Minute,
		},

		// Report.
		{name: "Report just after a response", before: usual, fault: only(reportFailure), plain: fullyFrom(0), oneWay: fullyFrom(0)},
		{
			name:   "Report 2 s after a response",
			before: steps{served(0), idleFor(2 * s)}, fault: only(reportFailure),
			plain: fullyFrom(0), oneWay: fullyFrom(0),
		},
		{name: "Report 4 s after a response", before: steps{served(0), idleFor(4 * s)}, fault: only(reportFailure), plain: fullyFrom(0)},
		{name: "Report before any response", fault: only(reportFailure), plain: fullyFrom(0), oneWay: fullyFrom(0)},

		// No response so far. An endpoint is unresponsive after half of the callers' time, or after 5 s.
		{name: "hang, deadlines of 12 s", before: steps{served(12 * s)}, fault: leaveAfter(12 * s), plain: around(7.5), oneWay: around(7.5 + 3)},
		{name: "hang, deadlines of 40 s", before: steps{served(40 * s)}, fault: leaveAfter(40 * s), plain: around(21.5), oneWay: around(21.5 + 5)},
		{name: "hang, no deadlines", before: steps{served(0)}, fault: only(hang), plain: around(6.5), oneWay: around(6.5 + 5)},
		{name: "hang from the start", fault: leaveAfter(20 * s), plain: around(11.5), oneWay: around(11.5 + 5)},
		{name: "hang within the AttemptTimeout", config: longTimeout, before: usual, fault: only(hang)},
		{name: "hang with gaps between the probes", before: usual, fault: leaveAfter(500 * ms), plain: fullyFrom(0), oneWay: weaklyFrom(0)},
		{
			name:   "hang on a route",
			before: steps{callsFor(3*s, evidenceCaller{do: success, route: "r"})}, fault: callers{{do: hang, route: "r"}},
			plain: around(6.5), oneWay: around(6.5 + 5),
		},
		{name: "hang at all pods", config: pods, before: steps{served(0)}, fault: only(hang), plain: around(7), oneWay: around(7 + 5)},
		{
			name:   "hang on a route while other calls are rare",
			before: steps{callsFor(3*s, evidenceCaller{do: success, route: "r"})},
			fault:  callers{{do: hang, route: "r"}, {do: success, interval: 3 * s}},
			plain:  around(7.5), oneWay: around(11.5),
		},
		{name: "hang despite a passing check", config: checked, before: steps{served(0)}, fault: only(hang), plain: around(10.5), oneWay: around(10.5 + 5)},
		{
			name: "hang of 12 calls on two routes, passing check", config: checked,
			before: steps{served(0), callsFor(3*s, evidenceCaller{do: success, route: "r"})},
			fault:  callers{{do: hang, lasts: 600 * ms}, {do: hang, route: "r", lasts: 600 * ms}, {do: hang, after: 5700 * ms, lasts: ms}, {do: hang, route: "r", after: 5700 * ms, lasts: ms}},
			plain:  around(10.5), oneWay: around(10.5 + 5),
		},
		{
			name:   "hang that shows later on a route",
			before: steps{served(0), callsFor(3*s, evidenceCaller{do: success, route: "r"})},
			fault:  callers{{do: hang}, {do: hang, route: "r", timeout: 16 * s}},
			plain:  around(6.5), oneWay: around(6.5 + 5),
		},
		{
			name: "hang at one pod while the other is idle", config: pods,
			before: steps{served(0)},
			fault:  callers{{do: hang, cancelAfter: 300 * ms, lasts: 1500 * ms}, {do: hang, after: 8 * s, lasts: ms}},
			plain:  fullyFrom(0.5),
		},
		{
			name:   "hang after a short one",
			before: steps{served(12 * s), slowFor(6800*ms, 12*s), served(12 * s), idleFor(40 * s), served(12 * s)},
			fault:  leaveAfter(12 * s),
			plain:  around(7.5), oneWay: around(7.5 + 3),
		},
		{
			name:   "hang with gaps, and a job with a long deadline",
			before: steps{callsFor(3*s, withJob(success)...)}, fault: withJob(hang),
			plain: fullyFrom(0), oneWay: switchTime{4.9, 8}, // The gaps do not count.
		},
		{
			name:   "hang with gaps, and few calls",
			before: steps{served(0)},
			fault:  callers{{do: hang, cancelAfter: 300 * ms, lasts: 700 * ms}, {do: hang, cancelAfter: 2 * s, after: 3 * s, interval: 3 * s}},
			plain:  fullyFrom(0), oneWay: switchTime{5, 8},
		},
		{
			name: "hang that only the cluster has detected", cluster: true,
			before: steps{served(0), hangingCalls(1), adviseOutage},
			plain:  fullyFrom(0), oneWay: fullyFrom(5),
		},
		{
			name: "hang of 8 calls at two pods, passing check", cluster: true, config: checkedPods,
			before: steps{served(0), hangingCalls(8), adviseOutage},
			plain:  weaklyFrom(0), oneWay: weaklyFrom(5),
		},
		{name: "hang of one call at two pods", cluster: true, config: pods, before: steps{served(0), hangingCalls(1), adviseOutage}},
		{
			name: "hang of the next call at two pods", cluster: true, config: pods,
			before: steps{served(0), callsFor(100*ms, evidenceCaller{do: success}), hangingCalls(1), adviseOutage},
		},
		{name: "hang with gaps at all pods", config: pods, before: usual, fault: leaveAfter(500 * ms), plain: fullyFrom(0), oneWay: weaklyFrom(0)},
		{
			name:   "hang without further calls",
			before: steps{served(0)}, fault: callers{{do: hang, cancelAfter: 300 * ms, lasts: 700 * ms}},
			plain: fullyFrom(0),
		},
		{name: "hang at one pod", config: pods, before: usual, fault: only(getWith(hangAtFirstPod))},

		// A caller that leaves.
		{name: "many callers cancel late", config: longTimeout, before: usual, fault: cancelAfter(4900 * ms), plain: weaklyFrom(0), oneWay: weaklyFrom(0)},
		{
			name: "callers cancel", config: longTimeout,
			before: steps{served(500 * ms)}, fault: cancelAfter(500 * ms),
			plain: weaklyFrom(0), oneWay: weaklyFrom(0),
		},
		{
			name: "cancelled retries are no further calls", config: func(c *failover.Config) { checked(c); longTimeout(c) },
			before: usual, fault: callers{{do: failThenHang, cancelAfter: 1500 * ms, interval: 2 * s}},
			plain: switchTime{14, 17}, oneWay: switchTime{14, 17},
		},
		{
			name: "callers cancel after 4.9 s", config: attemptTimeout(5500 * ms),
			before: steps{served(5 * s)}, fault: callers{{do: hang, cancelAfter: 4900 * ms, interval: 2 * s}},
			plain: switchTime{18.9, 20}, oneWay: switchTime{18.9, 20},
		},
		{
			name: "callers cancel after 5 s", config: longTimeout,
			before: steps{served(5 * s)}, fault: callers{{do: hang, cancelAfter: 5 * s, interval: 2 * s}},
			plain: switchTime{7, 8}, oneWay: switchTime{7, 8},
		},
		{
			name: "deadlines shorter than others", config: longTimeout,
			before: usual, fault: leaveAfter(500 * ms),
			plain: weaklyFrom(0), oneWay: weaklyFrom(0),
		},
		{
			name: "deadlines of 4.9 s", config: longTimeout,
			before: usual, fault: callers{{do: hang, timeout: 4900 * ms, interval: 2 * s}},
			plain: switchTime{18.9, 20}, oneWay: switchTime{18.9, 20},
		},
		{
			name: "deadlines of 5 s", config: longTimeout,
			before: usual, fault: callers{{do: hang, timeout: 5 * s, interval: 2 * s}},
			plain: switchTime{7, 8}, oneWay: switchTime{7, 8},
		},
		{
			name:   "the usual deadlines",
			before: steps{served(500 * ms)}, fault: callers{{do: hang, timeout: 500 * ms, interval: s}},
			plain: around(2), oneWay: around(2),
		},
		{
			name:  "deadlines before the first success",
			fault: callers{{do: hang, timeout: 500 * ms, interval: s}},
			plain: around(2), oneWay: switchTime{7, 16},
		},

		// A wrapper.
		{
			name: "wrapper fails for the active endpoint", wire: true,
			before: steps{served(0), breakWrapper("a.test", false)}, fault: only(success),
			plain: weaklyFrom(0),
		},
		{
			name: "wrapper hangs for the active endpoint", wire: true, config: timed,
			before: steps{served(0), breakWrapper("a.test", true)}, fault: only(success),
			plain: switchTime{4.9, 7.5},
		},
		{name: "wrapper fails for all endpoints", wire: true, before: steps{served(0), breakWrapper(".test", false)}, fault: only(success)},
		{
			name: "wrapper fails again after a success", wire: true,
			before: steps{breakWrapper("a.test", false), callsFor(s, evidenceCaller{do: once(success)}), breakWrapper("b.test", false), served(0), breakWrapper("a.test", false)},
			fault:  only(success),
			plain:  weaklyFrom(0),
		},
		{
			name: "wrapper fails with a health check", wire: true, config: checked,
			before: steps{served(0), breakWrapper("a.test", false)}, fault: only(success),
		},

		// Denials since a failover.
		{name: "401 since a failover", before: steps{served(0), failOver}, fault: rarely(replyStatus(401)), plain: switchTime{8, 9}},
		{name: "402 since a failover", before: steps{served(0), failOver}, fault: only(replyStatus(402)), plain: fullyFrom(0)},
		{name: "401 as usual", before: steps{callsFor(3*s, evidenceCaller{do: replyStatus(401)}), failOver}, fault: only(replyStatus(401))},
		{name: "401 for 23 % before", before: steps{deniedEvery(330 * ms), failOver}, fault: only(replyStatus(401)), plain: fullyFrom(0.2)},
		{name: "401 for 45 % before", before: steps{deniedEvery(120 * ms), failOver}, fault: rarely(replyStatus(401)), plain: switchTime{16, 19}},
		{name: "401 for 62 % before", before: steps{deniedEvery(60 * ms), failOver}, fault: only(replyStatus(401))},
		{
			name: "401 that is classified as a failure", config: allErrorsFail,
			before: steps{served(0), failOver}, fault: rarely(replyStatus(401)),
			plain: switchTime{4, 5},
		},
		{
			name:   "401 long ago",
			before: steps{callsFor(3*s, evidenceCaller{do: replyStatus(401)}), served(0), served(0), failOver},
			fault:  only(replyStatus(401)),
			plain:  fullyFrom(0),
		},
		{name: "401 after a success at the standby", before: steps{served(0), failOver, served(0)}, fault: only(replyStatus(401))},
		{name: "401 without a failover", before: usual, fault: only(replyStatus(401))},
		{name: "404 since a failover", before: steps{served(0), failOver}, fault: only(replyStatus(404))},

		// What never counts, and what is a success. Only the deadline of a long poll is exempt.
		{name: "cut after 4 s", before: usual, fault: only(replyBody(-1, 4*s)), warns: true},
		{name: "late cut that is not the endpoint's fault", before: usual, fault: only(reportBlamelessCut)},
		{name: "cut after 4 s at all pods", config: pods, before: usual, fault: only(replyBody(-1, 4*s)), warns: true},
		{name: "429", before: usual, fault: only(replyStatus(429))},
		{
			name:   "429 is no success",
			before: usual, fault: callers{{do: replyStatus(500)}, {do: replyStatus(429)}},
			plain: fullyFrom(0), oneWay: fullyFrom(0),
		},
		{
			name: "long polls reach the AttemptTimeout", config: timed,
			before: usual, fault: callers{{do: hang, longPoll: true}},
			plain: fullyFrom(0.5), oneWay: fullyFrom(0.5),
		},
		{name: "long polls reach their deadline", before: usual, fault: callers{{do: hang, longPoll: true, timeout: 6 * s}}},
		{name: "callers leave a late response", before: usual, fault: callers{{do: replyBody(-1, time.Hour), timeout: 5 * s}}},
		{name: "404 is a success", before: usual, fault: callers{{do: replyStatus(500), interval: 330 * ms}, {do: replyStatus(404)}}},
		{name: "a neutral error is a success", before: usual, fault: callers{{do: replyStatus(500), interval: 330 * ms}, {do: returnNeutral}}},
	}
}

func TestWhichOutcomesCauseASwitch(t *testing.T) {
	for i, row := range evidenceRows() {
		t.Run(row.name, func(t *testing.T) {
			testenv.QuickSample(t, i%8 == 0)
			virtualtime.Test(t, func(t *testing.T) { row.run(t, false, row.plain) })
		})
		t.Run(row.name+", OneWay", func(t *testing.T) {
			testenv.QuickSample(t, i%8 == 4)
			virtualtime.Test(t, func(t *testing.T) { row.run(t, true, row.oneWay) })
		})
	}
}

func (row *evidenceRow) run(t *testing.T, oneWay bool, want switchTime) {
	t.Helper()
	w := newEvidenceWorld(t, oneWay, row)
	defer w.close()
	time.Sleep(7 * time.Millisecond) // Calls must not race with the ticks of the switcher.
	for _, step := range row.before {
		step(w)
	}
	if got := w.switches.Load(); got != w.failovers {
		t.Fatalf("%d switches before the fault, want %d", got, w.failovers)
	}
	began, lasts := time.Now(), cmp.Or(row.lasts, evidenceFaultLength)
	for _, c := range row.fault {
		w.start(c, cmp.Or(c.lasts, lasts))
	}
	for w.switches.Load() == w.failovers && time.Since(began) < lasts {
		time.Sleep(50 * time.Millisecond)
	}
	took := time.Since(began).Seconds()
	switch switched := w.switches.Load() > w.failovers; {
	case !switched && want != noSwitch:
		t.Errorf("no switch, want one after %v s", want)
	case switched && want == noSwitch:
		t.Errorf("a switch after %.2f s, want none", took)
	case switched && (took < want.from || took > want.to):
		t.Errorf("a switch after %.2f s, want %v", took, want)
	}
	if n := w.cutWarnings.Load(); n > 1 || (n == 1) != row.warns {
		t.Errorf("%d warnings of late cuts", n)
	}
}

const (
	evidenceFaultLength  = 40 * time.Second
	evidenceStallTimeout = 5 * time.Second
)

// evidenceWorld is an active/passive group with the entries a and b, whose servers are a function.
type evidenceWorld struct {
	group        *failover.Group
	shared       *upstream.Service
	base         http.RoundTripper
	ctx          context.Context // ends all callers
	cancel       context.CancelFunc
	calls        sync.WaitGroup
	stallTimeout time.Duration
	routes       map[string]http.RoundTripper
	failovers    int32 // the switches that steps have caused on purpose

	wrapperFault          atomic.Pointer[func(*http.Request) error]
	switches, cutWarnings atomic.Int32
}

func newEvidenceWorld(t *testing.T, oneWay bool, row *evidenceRow) *evidenceWorld {
	t.Helper()
	w := &evidenceWorld{routes: map[string]http.RoundTripper{}}
	w.ctx, w.cancel = context.WithCancel(t.Context())
	dns := dnstest.Piped()
	dns.Set("a.test.", "192.0.2.1", "192.0.2.2")
	c := failover.Config{
		Endpoints:     []failover.Endpoint{{Name: "a", URL: "http://a.test"}, {Name: "b", URL: "http://b.test"}},
		DNS:           dns.Resolver(),
		ActivePassive: &failover.ActivePassive{TwoWay: !oneWay},
		Hooks:         failover.Hooks{Switched: func(failover.Active) { w.switches.Add(1) }},
		Logger:        slog.New(slog.NewTextHandler(w, nil)),
	}
	if row.cluster {
		w.shared = upstream.NewService("svc")
		c.Cluster = clustertest.Of(w.shared)
	}
	if row.config != nil {
		row.config(&c)
	}
	if oneWay && c.HealthCheck.Check == nil {
		c.ActivePassive = calltest.OneWay()
	}
	w.group = grouptest.New(t, c)
	if row.stalls {
		w.stallTimeout = evidenceStallTimeout
	}
	var servers http.RoundTripper = evidenceReply(serveEvidence)
	if row.wire {
		servers = &http.Transport{DialContext: w.dial, DisableKeepAlives: true}
	}
	w.base = failoverhttp.Wrap(servers, func(next http.RoundTripper) http.RoundTripper {
		return evidenceReply(func(r *http.Request) (*http.Response, error) {
			if fault := w.wrapperFault.Load(); fault != nil {
				if err := (*fault)(r); err != nil {
					return nil, err
				}
			}
			return next.RoundTrip(r)
		})
	})
	return w
}

// Write receives the group's log.
func (w *evidenceWorld) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "has cut a response") {
		w.cutWarnings.Add(1)
	}
	return len(line), nil
}

func (w *evidenceWorld) close() {
	w.cancel()
	w.calls.Wait()
	w.group.Close()
}

// evidenceCaller makes calls at a fixed interval, without waiting for their results.
type evidenceCaller struct {
	do          evidenceCall
	interval    time.Duration // zero means 100 ms
	timeout     time.Duration // zero means no deadline
	cancelAfter time.Duration // zero means never
	after       time.Duration // the delay of the first call
	lasts       time.Duration // zero means the whole fault
	route       string
	longPoll    bool
}

type evidenceCall func(context.Context, *failover.Group, http.RoundTripper)

// start runs a caller in the background for the given time.
func (w *evidenceWorld) start(c evidenceCaller, lasts time.Duration) {
	g := w.group.Route(c.route)
	if w.routes[c.route] == nil {
		transport := failoverhttp.NewTransport(g, w.base)
		transport.StallTimeout = w.stallTimeout
		w.routes[c.route] = transport
	}
	transport := w.routes[c.route]
	w.calls.Go(func() {
		_ = sleepInCall(w.ctx, c.after)
		for end := time.Now().Add(lasts); time.Now().Before(end) && w.ctx.Err() == nil; {
			w.calls.Go(func() { c.call(w.ctx, g, transport) })
			time.Sleep(cmp.Or(c.interval, 100*time.Millisecond))
		}
	})
}

func (c *evidenceCaller) call(ctx context.Context, g *failover.Group, transport http.RoundTripper) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if c.cancelAfter > 0 {
		defer time.AfterFunc(c.cancelAfter, cancel).Stop()
	}
	if c.timeout > 0 {
		ctx, cancel = context.WithTimeout(ctx, c.timeout)
		defer cancel()
	}
	if c.longPoll {
		ctx = breaker.WithLongPoll(ctx)
	}
	c.do(ctx, g, transport)
}

// evidenceStep is a part of the history before a fault.
type evidenceStep func(*evidenceWorld)

func callsFor(d time.Duration, callers ...evidenceCaller) evidenceStep {
	return func(w *evidenceWorld) {
		for _, c := range callers {
			w.start(c, d)
		}
		time.Sleep(d)
	}
}

// slowFor makes calls that all get their response when the given time is over.
func slowFor(d, timeout time.Duration) evidenceStep {
	return func(w *evidenceWorld) {
		end := time.Now().Add(d)
		reply := func(r *http.Request) (*http.Response, error) { return respondAfter(r, time.Until(end)) }
		callsFor(d, evidenceCaller{do: getWith(reply), timeout: timeout})(w)
	}
}

func idleFor(d time.Duration) evidenceStep { return func(*evidenceWorld) { time.Sleep(d) } }

// failOver makes the group switch to b, without a call there.
func failOver(w *evidenceWorld) {
	for range 20 {
		w.group.Report("a", grouptest.ErrDown)
		time.Sleep(100 * time.Millisecond)
	}
	w.failovers++
}

// adviseOutage publishes the cluster's finding that the active endpoints are unresponsive.
func adviseOutage(w *evidenceWorld) {
	advice := grouptest.AllRejected
	advice.Outage.State = model.Unresponsive
	for _, e := range w.group.Explain().Endpoints {
		grouptest.Advise(w.shared, e.Name, advice)
	}
}

// breakWrapper makes the wrapper fail or hang for the hosts with the given suffix.
func breakWrapper(suffix string, hangs bool) evidenceStep {
	fault := func(r *http.Request) error {
		if !strings.HasSuffix(r.URL.Host, suffix) {
			return nil
		}
		if hangs {
			return sleepInCall(r.Context(), time.Hour)
		}
		return grouptest.ErrDown
	}
	return func(w *evidenceWorld) { w.wrapperFault.Store(&fault) }
}

func reportFailure(_ context.Context, g *failover.Group, _ http.RoundTripper) {
	g.Report("a", grouptest.ErrDown)
}

// reportBlamelessCut reports what failovergrpc does if a stream ends with an application's error.
func reportBlamelessCut(_ context.Context, g *failover.Group, _ http.RoundTripper) {
	g.Report("a", attempts.Mark{LostConnAt: clock.Now() - 5*time.Second, NoFault: true}.On(grouptest.ErrDown))
}

// failThenHang makes a call whose first attempt gets 503, and whose retry hangs.
func failThenHang(ctx context.Context, g *failover.Group, transport http.RoundTripper) {
	var failed atomic.Bool
	getWith(func(r *http.Request) (*http.Response, error) {
		if failed.Swap(true) {
			return respondAfter(r, time.Hour)
		}
		return emptyResponse(r, http.StatusServiceUnavailable), nil
	})(ctx, g, transport)
}

func dropAfter5s(r *http.Request) (*http.Response, error) {
	return nil, cmp.Or(sleepInCall(r.Context(), 5*time.Second), io.EOF)
}

func returnNeutral(ctx context.Context, g *failover.Group, _ http.RoundTripper) {
	_ = g.Do(ctx, func(context.Context, failover.Endpoint) error { return breaker.Neutral(grouptest.ErrDown) })
}

// once makes a call without retries.
func once(do evidenceCall) evidenceCall {
	return func(ctx context.Context, g *failover.Group, transport http.RoundTripper) {
		do(retry.WithMaxAttempts(ctx, 1), g, transport)
	}
}

// evidenceReply is what a server does with a request. Each call carries its own in its context.
type evidenceReply func(*http.Request) (*http.Response, error)

type evidenceReplyKey struct{}

func (f evidenceReply) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func serveEvidence(r *http.Request) (*http.Response, error) {
	if err := sleepInCall(r.Context(), time.Millisecond); err != nil {
		return nil, err
	}
	if reply, ok := r.Context().Value(evidenceReplyKey{}).(evidenceReply); ok {
		return reply(r)
	}
	return emptyResponse(r, http.StatusOK), nil
}

// dial returns an in-memory connection for one request.
func (w *evidenceWorld) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	serverCtx := context.WithValue(w.ctx, evidenceReplyKey{}, ctx.Value(evidenceReplyKey{}))
	client, server := net.Pipe()
	go func() {
		defer server.Close()
		r, err := http.ReadRequest(bufio.NewReader(server))
		if err != nil {
			return
		}
		if resp, err := serveEvidence(r.WithContext(serverCtx)); err == nil {
			_ = resp.Write(server)
			resp.Body.Close()
		}
	}()
	return client, nil
}

// getWith returns a call that sends a GET request, and reads the response that reply makes.
func getWith(reply evidenceReply) evidenceCall {
	return func(ctx context.Context, _ *failover.Group, transport http.RoundTripper) {
		r, _ := http.NewRequestWithContext(context.WithValue(ctx, evidenceReplyKey{}, reply), http.MethodGet, "http://svc/", nil)
		if resp, err := transport.RoundTrip(r); err == nil {
			_, _ = io.Copy(io.Discard, resp.Body)
			resp.Body.Close()
		}
	}
}

func emptyResponse(r *http.Request, status int) *http.Response {
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: http.NoBody, Request: r}
}

func replyStatus(status int) evidenceCall {
	return getWith(func(r *http.Request) (*http.Response, error) { return emptyResponse(r, status), nil })
}

func replyError(err error) evidenceCall {
	return getWith(func(*http.Request) (*http.Response, error) { return nil, err })
}

func replyAfter(d time.Duration) evidenceCall {
	return getWith(func(r *http.Request) (*http.Response, error) { return respondAfter(r, d) })
}

func respondAfter(r *http.Request, d time.Duration) (*http.Response, error) {
	if err := sleepInCall(r.Context(), d); err != nil {
		return nil, err
	}
	return emptyResponse(r, http.StatusOK), nil
}

// hangAtFirstPod is served at once by any other pod.
func hangAtFirstPod(r *http.Request) (*http.Response, error) {
	if r.URL.Hostname() == "192.0.2.1" {
		return respondAfter(r, time.Hour)
	}
	return respondAfter(r, 0)
}

// replyBody responds with a body that has no data, and is cut after the given time.
func replyBody(contentLength int64, cutAfter time.Duration) evidenceCall {
	return getWith(func(r *http.Request) (*http.Response, error) {
		resp := emptyResponse(r, http.StatusOK)
		resp.ContentLength = contentLength
		resp.Body = io.NopCloser(cutBody{r, cutAfter})
		return resp, nil
	})
}

type cutBody struct {
	request *http.Request
	after   time.Duration
}

func (b cutBody) Read([]byte) (int, error) {
	return 0, cmp.Or(sleepInCall(b.request.Context(), b.after), io.ErrUnexpectedEOF)
}

func sleepInCall(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
