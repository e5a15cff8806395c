package monitor_test

import (
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/monitor"
	"github.com/murmuration-go/murmuration/internal/monitor/clusterlog"
	"github.com/murmuration-go/murmuration/internal/monitor/labels"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// caller is a process that calls the three pods of a service.
type caller struct {
	*testing.T
	log     *lines
	w       *monitor.Watcher
	service *monitor.Service
	pods    []*monitor.Endpoint
}

func newEvening(t *testing.T, service string) *caller {
	log := new(lines)
	v := &caller{T: t, log: log, w: member(monitor.Watcher{Log: slog.New(slog.NewTextHandler(log, nil))}), service: &monitor.Service{Service: upstream.NewService(service)}}
	for i := range 3 {
		v.pods = append(v.pods, v.pod(fmt.Sprintf("10.0.0.%d:80", i+1)))
	}
	return v
}

func (v *caller) pod(name string) *monitor.Endpoint {
	labels.Register(clock.Now(), v.service.Name(), map[string]string{name: "dns"})
	return &monitor.Endpoint{Service: v.service, Endpoint: v.service.Endpoint(name)}
}

// run advances the time in ticks. In each tick it completes the given attempts at each pod, and
// then calls do.
func (v *caller) run(lasts time.Duration, ok, silent, failed uint64, do ...func(e *monitor.Endpoint)) {
	for range lasts / tick {
		time.Sleep(tick)
		v.w.Next()
		for _, e := range v.pods {
			send(e, ok, model.Success)
			send(e, silent, model.Slow)
			send(e, failed, model.Failure)
			for _, f := range do {
				f(e)
			}
			e.Totals = e.Sample().Totals
		}
		for _, e := range v.pods {
			v.w.LogEndpoint(clock.Now(), e, &model.Advice{AdmitRatio: model.AdmitAll, FreshVerdicts: 3})
		}
	}
}

// send makes n first attempts with the same outcome.
func send(e *monitor.Endpoint, n uint64, o model.Outcome) {
	for range n {
		e.Send(e.Advice(), time.Second, false, 0).End(o, time.Millisecond)
	}
}

// finding returns the path of the first finding, or "".
func (v *caller) finding() string {
	all := v.w.Findings()
	if len(all) == 0 {
		return ""
	}
	return strings.Join(all[0].Path(), " ")
}

// wants checks the lines since the last call.
func (v *caller) wants(lines ...string) {
	v.Helper()
	if v.log.count("\n") != len(lines) {
		v.Errorf("%d lines, want %d:\n%s", v.log.count("\n"), len(lines), v.log)
	}
	for _, line := range lines {
		if !regexp.MustCompile(line).MatchString(v.log.String()) {
			v.Errorf("no %s in\n%s", line, v.log)
		}
	}
	v.log.Reset()
}

const at = `\d\d:\d\d:\d\d \S+`

// TestOutageIsLoggedOncePerService checks that a service with three pods gets one log line when it
// becomes unresponsive, and one when it recovers.
func TestOutageIsLoggedOncePerService(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		v := newEvening(t, "payments")
		v.run(time.Minute, 5, 0, 0)
		v.wants()
		v.run(2*time.Second, 0, 2, 0)
		v.run(18*time.Second, 0, 2, 0)
		v.wants(`level=WARN msg="gossip: payments has been unresponsive on all 3 pods since ` + at + `; no downstream cause is known\. 42 of 42 calls failed" service=payments failures=42 refused=0 silent=42`)
		if all := v.w.Troubles(); len(all) != 1 || !regexp.MustCompile(`^payments has been unresponsive on all 3 pods since `+at+`; no downstream cause is known\. 474 of 474 calls failed$`).MatchString(all[0].Says) {
			t.Errorf("Troubles returned %+v", all)
		}
		v.run(2*time.Second, 5, 0, 0)
		v.wants(`level=INFO msg="gossip: payments has recovered\. From ` + at + ` to ` + at + ` 480 of 480 calls failed"`)
		v.run(time.Minute, 5, 0, 0)
		v.run(time.Minute, 50, 0, 1) // one of fifty fails
		v.wants(`level=WARN msg="gossip: payments: since ` + at + `, 60 of 3060 calls failed" service=payments failures=60 refused=0 total_failed=540`)
		if v.w.Troubles() != nil {
			t.Error("there is still trouble")
		}
		v.run(2*time.Minute, 5, 0, 0)
		v.wants(`total_failed=1200`)
		v.run(10*time.Second, 200, 0, 1)
		v.wants(`level=INFO msg="gossip: payments: since `)
	})
}

// TestPodByPod checks that the log has a line when the first pod recovers while calls still fail,
// another if all pods fail again, and the closing line within two seconds of the recovery.
func TestPodByPod(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		v := newEvening(t, "payments")
		first := func(e *monitor.Endpoint) {
			if e == v.pods[0] {
				send(e, 20, model.Success)
			} else {
				send(e, 2, model.Slow)
			}
		}
		v.run(time.Minute, 5, 0, 0)
		v.run(10*time.Second, 0, 2, 0)
		v.wants(`payments has been unresponsive on all 3 pods`)
		v.run(6*time.Second, 0, 0, 0, first)
		v.wants(`payments has been unresponsive on 2 of 3 pods since .* pods=3 bad=2`)
		v.run(time.Minute, 0, 0, 0, first)
		v.wants(`on 2 of 3 pods .* 960 of 5760 calls failed`) // the count of that minute
		v.run(10*time.Second, 0, 2, 0)
		v.wants(`payments has been unresponsive on all 3 pods`)
		v.run(2*time.Second, 5, 0, 0)
		v.wants(`payments has recovered\. From .* calls failed"`)
		v.run(time.Minute, 5, 0, 0)
		v.wants()
	})
}

// TestFieldsAgree checks that the fields of a line have the numbers of its sentence, also when half of the attempts that failed were
// followed by others.
func TestFieldsAgree(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		v := newEvening(t, "payments")
		v.run(time.Minute, 5, 0, 0)
		v.run(10*time.Second, 0, 1, 0, func(e *monitor.Endpoint) {
			e.Send(e.Advice(), time.Second, true, 0).End(model.Slow, time.Second)
		})
		v.wants(`since ` + at + `; no downstream cause is known\. 21 of 21 calls failed" service=payments failures=21 refused=0 silent=42`)
	})
}

// TestIntermediateServiceIsNotBlamed checks that the log does not blame a service that is
// unresponsive because it waits for a dependency, and names that dependency as soon as a response
// does.
func TestIntermediateServiceIsNotBlamed(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		v := newEvening(t, "orders")
		v.run(time.Minute, 5, 0, 0)
		v.run(time.Second, 0, 3, 0)
		v.wants()
		say := func(words ...string) func(*monitor.Endpoint) {
			return func(e *monitor.Endpoint) {
				for _, word := range words {
					e.RecordDownstreamFailure(0)
					e.RecordCause(clock.Now(), word)
				}
			}
		}
		v.run(20*time.Second, 0, 2, 0, say("payments bank", "payments"))
		v.wants(`gossip: orders has been unresponsive since ` + at + `, because its calls to payments fail, and those of payments to bank fail: look at bank\. .*because="payments > bank"`)
		v.run(2*time.Second, 5, 0, 0)
		v.wants(`orders has recovered`)

		v = newEvening(t, "orders") // No response ever arrives, but its pods are members of the cluster.
		below := ""
		v.w.Cluster = clusterlog.Cluster(func(_, _ string) (string, []string) { return "", strings.Fields(below) })
		v.run(time.Minute, 5, 0, 0)
		v.run(time.Second, 0, 3, 0)
		if v.run(tick, 0, 3, 0); v.finding() != "orders" {
			t.Errorf("others hear of %q", v.finding())
		}
		below = "payments bank"
		v.run(10*time.Second, 0, 3, 0)
		v.wants(`gossip: orders has been unresponsive since ` + at + `, because its calls to payments fail, and those of payments to bank fail: look at bank\. `)
		if v.finding() != "orders payments bank" {
			t.Errorf("others hear of %q", v.finding())
		}
		if refusals := v.pods[0].CauseHint(clock.Now()); refusals != ", because its calls to payments fail, and those of payments to bank fail: look at bank" {
			t.Errorf("refusals say %q", refusals)
		}
		below = "payments bank ledger" // Its pods now report a longer cause chain.
		v.run(2*time.Second, 0, 3, 0)
		v.wants(`orders has been unresponsive since ` + at + `, because its calls to payments fail, and those of payments to bank fail, and those of bank to ledger fail: look at ledger\. `)

		if v.run(10*time.Second, 5, 0, 0); v.pods[0].CauseHint(clock.Now()) != "" {
			t.Error("refusals still say where to look")
		}

		v = newEvening(t, "orders") // The first response that names a dependency comes late.
		v.run(time.Minute, 5, 0, 0)
		v.run(3*time.Second, 0, 3, 0)
		v.wants(`gossip: orders has been unresponsive on all 3 pods`)
		v.run(3*time.Second, 0, 0, 0, say("payments"))
		v.wants(`gossip: orders has been unresponsive since ` + at + `, because its calls to payments fail: look at payments\. `)
	})
}

// TestOneBadPod checks that the log names an ejected pod once the ejection has lasted, and until
// the pod recovers.
func TestOneBadPod(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		v := newEvening(t, "payments")
		v.w.Cluster = clusterlog.Cluster(func(_, address string) (string, []string) {
			return map[string]string{"10.0.0.1:80": "payments-1"}[address], nil
		})
		v.run(time.Minute, 5, 0, 0)
		avoid := func(share float64) {
			v.pods[0].Publish(model.Advice{AdmitRatio: model.AdmitAll, FreshVerdicts: 3, Eject: model.RatioOf(share), Fault: inspect.FaultSlow})
		}
		avoid(.99)
		v.run(2*time.Second, 5, 0, 0) // it restarts
		avoid(0)
		v.run(3*time.Minute, 5, 0, 0)
		v.wants()
		avoid(.99)
		v.run(20*time.Second, 5, 0, 0)
		v.wants(`payments has been slow on 1 of 3 pods since ` + at + `: look at payments-1 \(10\.0\.0\.1:80\)\. 0 of \d+ calls failed"`)
		avoid(0)
		v.run(2*time.Second, 5, 0, 0)
		v.wants(`payments has recovered`)
	})
}

// Successes from before an ejection must not count as the pod's recovery.
func TestPodEjectedBeforeItFailsHere(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		v := newEvening(t, "payments")
		v.run(time.Minute, 5, 0, 0)
		v.pods[0].Publish(model.Advice{AdmitRatio: model.AdmitAll, FreshVerdicts: 3, Eject: model.RatioOf(.99), Fault: inspect.FaultFails})
		v.run(20*time.Second, 0, 0, 0, func(e *monitor.Endpoint) {
			if e != v.pods[0] {
				send(e, 5, model.Success)
			}
		})
		v.wants(`look at 10\.0\.0\.1:80`)
	})
}

// TestBadPodAfterAnOutage checks that the log names an ejected pod even if the previous episode
// affected the whole service.
func TestBadPodAfterAnOutage(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		v := newEvening(t, "payments")
		v.run(time.Minute, 5, 0, 0)
		v.run(10*time.Second, 0, 0, 2)
		v.run(3*time.Minute, 5, 0, 0)
		v.wants(`payments has been failing on all 3 pods`, `payments has recovered`)
		v.pods[0].Publish(model.Advice{AdmitRatio: model.AdmitAll, FreshVerdicts: 3, Eject: model.RatioOf(.99), Fault: inspect.FaultSlow})
		v.run(20*time.Second, 5, 0, 0)
		v.wants(`payments has been slow on 1 of 3 pods`)
	})
}

// TestOldVerdict checks that the log ignores a recovered pod that the cluster still ejects, and
// closes the episode of the other pods even if they are no longer called.
func TestOldVerdict(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		v := newEvening(t, "payments")
		v.run(time.Minute, 5, 0, 0)
		ejection := &model.Ejection{EjectedAt: clock.Now()}
		v.pods[0].Publish(model.Advice{AdmitRatio: model.AdmitAll, FreshVerdicts: 3, Eject: model.RatioOf(.99), Fault: inspect.FaultFails, Ejection: ejection})
		v.run(time.Minute, 5, 0, 0)
		if st := v.service.Status(clock.Now()); st.Summary != "10.0.0.1:80 is recovering; calls go to 10.0.0.2:80 and 10.0.0.3:80 and succeed" || st.Culprit.Kind != "" {
			t.Errorf("the status is %+v", st)
		}
		v.wants()
		v.pods[0].Publish(model.Advice{AdmitRatio: model.AdmitAll, FreshVerdicts: 3})
		v.run(5*time.Second, 0, 0, 2)
		v.wants(`payments has been failing on all 3 pods since`)
		v.run(70*time.Second, 0, 0, 0)
		v.wants(`96 of 96 calls failed`, `payments has not been called for a minute\. From `+at+` to `+at+` 120 of 120 calls failed`)
	})
}

// TestPodsComeAndGo checks that the replacement of pods is logged once.
func TestPodsComeAndGo(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		v := newEvening(t, "payments")
		users := map[*monitor.Endpoint]*upstream.User{}
		join := func(e *monitor.Endpoint) { users[e] = e.Join(nil) }
		for _, e := range v.pods {
			join(e)
		}
		v.run(time.Minute, 5, 0, 0)
		v.wants()
		for i, e := range v.pods[:3:3] {
			v.pods = append(v.pods, v.pod(fmt.Sprintf("10.0.1.%d:80", i)))
			join(v.pods[3+i])
			users[e].Leave()
			v.run(5*time.Second, 5, 0, 0)
		}
		v.wants()
		v.run(time.Minute, 5, 0, 0)
		v.wants(`level=INFO msg="gossip: payments: 3 pods replaced" service=payments came=3 went=3 pods=3`)
		users[v.pods[5]].Leave()
		v.run(time.Minute, 5, 0, 0)
		v.wants(`payments: 1 pod removed" service=payments came=0 went=1 pods=2`)
	})
}

// TestProblemStateIsDropped checks that a healthy service and its endpoints hold no problem state,
// and that the service drops it again after an episode.
func TestProblemStateIsDropped(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		v := newEvening(t, "payments")
		if v.run(time.Minute, 5, 0, 0); v.service.HasProblem() || v.pods[0].HasHistory() {
			t.Error("a healthy service has notes of trouble")
		}
		v.run(10*time.Second, 1, 0, 2)
		v.run(time.Minute, 5, 0, 0)
		v.wants(`payments has been failing on all 3 pods`, `payments has recovered\. From .* 240 of 360 calls failed`)
		if v.run(2*time.Minute, 5, 0, 0); v.service.HasProblem() {
			t.Error("the service still has notes of trouble")
		}
	})
}

// TestPodsWithCallsInFlightCount checks that one pod's fast errors do not pass for an outage of the
// service while the other pods are still working on their calls.
func TestPodsWithCallsInFlightCount(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		v := newEvening(t, "payments")
		v.run(time.Second, 5, 0, 0)
		v.run(15*time.Second, 0, 0, 0)
		v.run(3*time.Second, 0, 0, 0, func(e *monitor.Endpoint) {
			e.CountDemand(0)
			if e == v.pods[0] {
				send(e, 1, model.Failure)
			}
		})
		v.wants(`payments has been failing on 1 of 3 pods`)
	})
}
