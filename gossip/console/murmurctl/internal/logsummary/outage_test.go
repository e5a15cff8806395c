package logsummary

import (
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/monitor"
)

// night is what the logs of two replicas of orders, and of a gateway, have of an outage around midnight, and of another one.
const night = `2026/12/23 23:59:58 WARN gossip: payments hangs on all 3 pods since 23:59:56, and no cause behind it is known. 9 of 10 calls failed service=payments
2026/12/24 00:00:17 INFO gossip: payments answers again. From 23:59:56 to 00:00:16 90 of 100 calls failed, 40 of them not sent service=payments
time=2026-12-24T00:00:01.250+01:00 level=WARN msg="gossip: payments fails since 23:59:59, because its calls to bank fail: look at bank. 3 of 3 calls failed" service=payments
2026-12-23T23:00:20Z stdout F time=2026-12-24T00:00:20.250+01:00 level=INFO msg="gossip: payments answers again. From 23:59:59 to 00:00:19 10 of 20 calls failed. No answer yet from 1 of 3 pods" service=payments
{"time":"2026-12-24T00:00:02.5+01:00","level":"WARN","msg":"failover: orders fails since 00:00:00, because its calls to payments fail: look at payments. 1 of 2 calls failed"}
2026/12/24 03:00:10 WARN gossip: payments is slow on 1 of 3 pods since 03:00:00: look at payments-1 (10.0.0.1:80). 0 of 300 calls failed
2026/12/24 03:02:10 INFO gossip: payments answers again. From 03:00:00 to 03:02:05 0 of 300 calls failed
2026/12/24 05:00:00 INFO gossip: mail has not been called for a minute. From 04:58:00 to 04:58:30 4 of 4 calls failed
2026/12/24 05:00:01 INFO gossip: started`

// TestMerge checks that the lines of several replicas become one outage, which names the dependency
// if any replica does.
func TestMerge(t *testing.T) {
	var all []Line
	for text := range strings.Lines(night) {
		if l, ok := Read([]byte(text)); ok {
			all = append(all, l)
		}
	}
	var got []string
	for _, x := range Merge(all) {
		got = append(got, x.When()+" "+x.String())
	}
	want := `2026-12-24 04:58:00 mail was degraded for 30 s. 4 of 4 calls failed
2026-12-24 03:00:00 payments is slow on 1 of 3 pods for 2 min: look at payments-1 (10.0.0.1:80). No call failed
2026-12-24 00:00:00 orders fails since 00:00:00, because its calls to payments fail: look at payments. 1 of 2 calls failed
2026-12-23 23:59:56 payments fails for 23 s, because its calls to bank fail: look at bank. 100 of 120 calls of 2 replicas failed, 40 of them not sent`
	if s := strings.Join(got, "\n"); s != want {
		t.Errorf("got\n%s\nwant\n%s", s, want)
	}
}

// TestCurrentWording reads the lines that this version logs. The other tests have those of earlier releases.
func TestCurrentWording(t *testing.T) {
	var all []Line
	for text := range strings.Lines(`gossip: stock has been unresponsive on all 3 pods since 16:06:08; no downstream cause is known. 9 of 10 calls failed
gossip: stock has recovered. From 16:06:08 to 16:06:28 40 of 42 calls failed
gossip: payments has been degraded since 17:00:00: eu is unresponsive; calls go to us and succeed. 0 of 35 calls failed`) {
		l, ok := Read([]byte(text))
		if !ok {
			t.Fatalf("not read: %s", text)
		}
		all = append(all, l)
	}
	for i, want := range []string{
		"payments has been degraded since 17:00:00: eu is unresponsive; calls go to us and succeed. No call failed",
		"stock was unresponsive on all 3 pods for 20 s; no downstream cause is known. 40 of 42 calls failed",
	} {
		if got := Merge(all)[i].String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// TestWithoutDates checks that lines without a date are shown with the time only.
func TestWithoutDates(t *testing.T) {
	l, ok := Read([]byte("gossip: pay\x1bments hangs since 23:59:56, and no cause behind it is known. 9 of 10 calls failed"))
	if all := Merge([]Line{l}); !ok || all[0].When() != "23:59:56" || all[0].String() != "pay\uFFFDments hangs since 23:59:56, and no cause behind it is known. 9 of 10 calls failed" {
		t.Errorf("%v, %s %s", ok, all[0].When(), all[0])
	}
}

// TestEndings reads each ending of the log's sentences, beside the lines of two replicas that know no culprit.
func TestEndings(t *testing.T) {
	const unknown = "gossip: stock has been slow since 16:06:08; no downstream cause is known. 1 of 9 calls failed"
	for _, tt := range []struct {
		culprit model.Culprit
		prevail bool
	}{
		{model.Culprit{Kind: model.CulpritDependency}, false},
		{model.Culprit{Kind: model.CulpritNetworkPath}, false},
		{model.Culprit{Kind: model.CulpritDependency, Chain: []string{"payments", "bank"}}, true},
		{model.Culprit{Kind: model.CulpritEndpoint, Endpoint: "10.0.0.1:80"}, true},
		{model.Culprit{Kind: model.CulpritFlood}, true},
	} {
		ending := monitor.CauseSuffix("stock", &tt.culprit)
		l, ok := Read([]byte("gossip: stock has been throttling requests since 16:06:08" + ending + ". 9 of 10 calls failed"))
		if !ok || l.Service != "stock" || l.Why != ending || l.Failed != 9 {
			t.Errorf("%q is read as %+v", ending, l)
		}
		other, _ := Read([]byte(unknown))
		if got := Merge([]Line{other, other, l})[0].String(); strings.Contains(got, ending) != tt.prevail {
			t.Errorf("%q is merged into %q", ending, got)
		}
	}
}

// TestNoCulprit reads the line that accuses no service.
func TestNoCulprit(t *testing.T) {
	const why = ", although no attempt counts against it; they may have had too little time. "
	l, ok := Read([]byte("gossip: calls to stock have failed or waited since 16:06:08" + why + "9 of 10 calls failed"))
	if !ok || l.Service != "stock" {
		t.Fatalf("read as %+v", l)
	}
	if got, want := Merge([]Line{l})[0].String(), "calls to stock have been affected since 16:06:08"+why+"9 of 10 calls failed"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
