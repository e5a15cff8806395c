package gossip

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

func TestDisagreements(t *testing.T) {
	verdict := func(phi float64, mode inspect.RetryMode) member.Verdict {
		return member.Verdict{Row: &member.CompactVerdict{AdmitRatio: model.RatioOf(phi), Mode: mode}, Fresh: true}
	}
	healthy, throttled := verdict(1, inspect.RetryAll), verdict(.1, inspect.RetryNone)
	stale, elsewhere := throttled, throttled
	stale.Fresh, elsewhere.Elsewhere = false, true
	for _, test := range []struct {
		name         string
		others, last member.Verdict // two aggregators have the former
		want         int
	}{
		{"unanimously healthy", healthy, healthy, 0},
		{"unanimously throttled", throttled, throttled, 0},
		{"one throttles", healthy, verdict(.9, inspect.RetryAll), 1},
		{"one limits retries", healthy, verdict(1, inspect.RetryRatio), 1},
		{"not fresh", healthy, stale, 0},
		{"about another server", healthy, elsewhere, 0},
		{"a step ahead", throttled, verdict(.19, inspect.RetryNone), 0},
		{"a step behind", throttled, verdict(.055, inspect.RetryNone), 0},
		{"far ahead", throttled, verdict(.25, inspect.RetryNone), 1},
		{"far behind", throttled, verdict(.01, inspect.RetryNone), 1},
		{"one does not throttle", throttled, healthy, 1},
		{"no quorum", stale, healthy, 0},
	} {
		var s verdictSummary
		test.last.Origin.Member = "m"
		s.add("svc", "a", []member.Verdict{test.others, test.others, test.last})
		var h diagnostics.Health
		s.fillHealth(&h)
		if h.Disagree != test.want || len(h.Disagreements) != test.want {
			t.Errorf("%s: %d disagree: %+v", test.name, h.Disagree, h.Disagreements)
		}
		want := diagnostics.Disagreement{
			Service: "svc", Endpoint: "a", Aggregator: "m",
			Says: diagnostics.OpinionOf(test.last.Row.AdmitRatio, test.last.Row.Mode), InForce: diagnostics.OpinionOf(test.others.Row.AdmitRatio, test.others.Row.Mode),
		}
		for _, d := range h.Disagreements {
			if d != want {
				t.Errorf("%s: %+v", test.name, d)
			}
		}
	}
}

func TestStanding(t *testing.T) {
	var h diagnostics.Health
	new(verdictSummary).fillHealth(&h)
	if h.VerdictAgeP50 != 0 || h.VerdictAgeP99 != 0 || h.Disagree != 0 {
		t.Errorf("of no verdicts: %+v", h)
	}
	var s verdictSummary
	for i := 200; i > 0; i-- {
		v := member.Verdict{
			Origin: wire.Origin{Member: fmt.Sprintf("m%03d", i)}, Row: &member.CompactVerdict{AdmitRatio: 1},
			Age: time.Duration(i) * time.Millisecond, Fresh: true,
		}
		healthy := member.Verdict{Row: &member.CompactVerdict{AdmitRatio: model.AdmitAll}, Age: v.Age, Fresh: true}
		s.add("svc", "a", []member.Verdict{healthy, healthy, v})
	}
	s.fillHealth(&h)
	if h.VerdictAgeP50 != 100*time.Millisecond || h.VerdictAgeP99 != 198*time.Millisecond {
		t.Errorf("percentiles of 1 to 200 ms: %v, %v", h.VerdictAgeP50, h.VerdictAgeP99)
	}
	if h.Disagree != 200 || len(h.Disagreements) != maxListed || h.Disagreements[0].Aggregator != "m001" {
		t.Errorf("%d of %d disagreements are shown, from %q on", len(h.Disagreements), h.Disagree, h.Disagreements[0].Aggregator)
	}
}

func TestEndpoints(t *testing.T) {
	joined := make(chan *Cluster, 1)
	m, err := Join(t.Context(), Config{Cluster: "test", Bind: "127.0.0.1:0", Hooks: Hooks{Joined: func(c *Cluster) { joined <- c }}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = m.Close() })
	if c := <-joined; c != m {
		t.Error("another cluster was told of")
	}
	if all := diagnostics.Of(m).Endpoints(); len(all) != 0 {
		t.Errorf("endpoints of nobody: %+v", all)
	}
	why := inspect.Evidence{Aggregator: "m1", State: "dim", Reporters: 3, Failures: 9, Outcomes: 10}
	upstream.Resolve(m, "b").Endpoint("x").Publish(model.Advice{
		AdmitRatio: 1, Mode: inspect.RetryNone, Source: inspect.SourceCluster, FreshVerdicts: 3, AsOf: clock.Now(), Evidence: why,
	})
	upstream.Resolve(m, "a").Endpoint("y").Publish(model.Advice{AdmitRatio: model.AdmitAll, FreshVerdicts: 2, AsOf: clock.Now(), Evidence: why})
	upstream.Resolve(m, "a").Endpoint("x").Publish(model.Advice{AdmitRatio: model.AdmitAll})
	all := diagnostics.Of(m).Endpoints()
	for i := range all {
		if e := &all[i]; e.DecidedBy == "cluster" {
			if e.Age < 0 || e.Age > time.Minute {
				t.Errorf("evidence is %v old", e.Age)
			}
			e.Age = 0
		}
	}
	want := []diagnostics.Endpoint{
		{Service: "a", Name: "x", Opinion: diagnostics.Opinion{AdmitRatio: 1, Retries: "all"}, Breaker: "closed", State: "closed", DecidedBy: "local", RetriesDecidedBy: "local", Spill: 1, Reason: "well"},
		{Service: "a", Name: "y", Opinion: diagnostics.Opinion{AdmitRatio: 1, Retries: "all"}, Breaker: "closed", State: "closed", DecidedBy: "local", RetriesDecidedBy: "local", Spill: 1, Fresh: 2, Reason: "well"},
		{Service: "b", Name: "x", Opinion: diagnostics.OpinionOf(1, inspect.RetryNone), Breaker: "closed", State: "dimmed", Cause: inspect.CauseOverloaded, DecidedBy: "cluster", RetriesDecidedBy: "cluster", Fresh: 3, Evidence: why, Reason: "answers are late"},
	}
	if !slices.Equal(all, want) {
		t.Errorf("endpoints %+v, want %+v", all, want)
	}
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
	if all := diagnostics.Of(m).Endpoints(); all != nil {
		t.Errorf("endpoints of a closed cluster: %+v", all)
	}
}
