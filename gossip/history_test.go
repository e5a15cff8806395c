package gossip

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func TestHistoryKeepsTheLast(t *testing.T) {
	var p series
	start := time.UnixMilli(1_000_000)
	for i := range 2*maxPoints + 7 {
		p.add(point{at: start.Add(time.Duration(i) * time.Second).UnixMilli(), admitRatio: 1, wanted: float32(i)}, nil)
		kept := p.since(0)
		first := max(i+1-maxPoints, 0)
		if len(kept) != i+1-first || kept[0].Wanted != float64(first) || kept[len(kept)-1].Wanted != float64(i) {
			t.Fatalf("after %d: %d from %v to %v", i+1, len(kept), kept[0].Wanted, kept[len(kept)-1].Wanted)
		}
	}
	last := start.Add((2*maxPoints + 6) * time.Second)
	if got := p.since(last.UnixMilli()); len(got) != 0 {
		t.Errorf("%d points after the last", len(got))
	}
	if got := p.since(last.Add(-3 * time.Second).UnixMilli()); len(got) != 3 || !got[2].At.Equal(last) {
		t.Errorf("the last three are %+v", got)
	}
}

func TestHistoryIsBounded(t *testing.T) {
	var h history
	for i := range maxSeries {
		if h.open("svc", fmt.Sprint(i), model.Totals{}) == nil {
			t.Fatalf("no room for endpoint %d", i)
		}
	}
	if h.open("svc", "more", model.Totals{}) != nil {
		t.Error("room for one too many")
	}
	h.note(1, nil)
	if got := h.read("", 0); len(got.Series) != maxSeries || got.Without != 1 {
		t.Errorf("%d series, %d without", len(got.Series), got.Without)
	}
	if got := h.read("other", 0); len(got.Series) != 0 {
		t.Errorf("%d series of a service that there is not", len(got.Series))
	}
}

// TestHistoryOfAnOpenBreaker checks that AdmitRatio is 0 while this process's own breaker is open,
// whatever the cluster allows.
func TestHistoryOfAnOpenBreaker(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		m := single(t, &lines{})
		b := breaker.New("a", breaker.Config{Service: "svc", Cluster: m, ConsecutiveFailures: 1, OpenTimeout: time.Minute})
		diagnostics.Of(m).History("", time.Time{})
		last := func() diagnostics.Point {
			time.Sleep(3 * time.Second)
			points := diagnostics.Of(m).History("svc", time.Time{}).Series[0].Points
			return points[len(points)-1]
		}
		if p := last(); p.AdmitRatio != 1 {
			t.Errorf("at first %+v", p)
		}
		_ = b.Do(t.Context(), func(context.Context) error { return errors.New("down") })
		if p, e := last(), diagnostics.Of(m).Endpoints()[0]; p.AdmitRatio != 0 || e.AdmitRatio != 1 || e.Breaker != "open" {
			t.Errorf("with an open breaker %+v, %+v", p, e)
		}
	})
}

// TestHistory checks that recording begins with the first call, that there is a point for each
// second, and that the points contain the load of this member and of the whole cluster.
func TestHistory(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const n = 3
		f := launch(t, n, 7)
		f.until(t, "complete lists", 3*time.Minute, f.complete(n))
		load := func(span time.Duration) { // each member makes 20 first attempts a second, and a quarter of them fail
			for i := range int(span / (tick / 5)) {
				for _, ep := range f.eps {
					call(ep, i%4 > 0)
				}
				time.Sleep(tick / 5)
			}
		}
		m := f.members[0]
		load(10 * time.Second)
		if pasts := m.history.series; pasts != nil {
			t.Errorf("recorded unasked: %d", len(pasts))
		}
		if h := diagnostics.Of(m).History("", time.Time{}); len(h.Series) != 0 || h.Without != 0 {
			t.Errorf("at first: %+v", h)
		}
		began := time.Now()
		load(21 * time.Second)
		h := diagnostics.Of(m).History("payments", time.Time{})
		if len(h.Series) != 1 || h.Series[0].Service != "payments" || h.Series[0].Endpoint != "eu" {
			t.Fatalf("history %+v", h)
		}
		points := h.Series[0].Points
		if len(points) < 18 || len(points) > 21 {
			t.Fatalf("%d points in 21 s", len(points))
		}
		for i, p := range points {
			if i > 0 && (p.At.Sub(points[i-1].At) < 900*time.Millisecond || p.At.Sub(points[i-1].At) > 1100*time.Millisecond) || !p.At.After(began) {
				t.Errorf("point %d at %v", i, p.At.Sub(began))
			}
			if p.AdmitRatio < 0 || p.AdmitRatio > 1 || p.Wanted < 15 || p.Wanted > 25 || p.OK+p.Failed < 15 || p.Failed < 3 || p.Retries != 0 {
				t.Errorf("point %d: %+v", i, p)
			}
		}
		if d := points[len(points)-1].Demand; d < 45 || d > 75 {
			t.Errorf("the cluster's demand is %v, want about 60", d)
		}
		if got := diagnostics.Of(m).History("", points[len(points)-2].At).Series[0].Points; len(got) != 1 || got[0] != points[len(points)-1] {
			t.Errorf("since the last but one: %+v", got)
		}
	})
	if h := diagnostics.Of((*Cluster)(nil)).History("", time.Time{}); h.Series != nil || h.Without != 0 {
		t.Errorf("of no cluster: %+v", h)
	}
}
