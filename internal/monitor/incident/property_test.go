package incident

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

// TestTrackerProperties checks, for arbitrary observations, that a record's counts are the
// differences of the counters between its start and end, that records do not overlap, and that
// their time series are bounded and sorted.
func TestTrackerProperties(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		type reading struct {
			at         time.Time
			restricted bool
			c          Counters
		}
		now := start
		read := []reading{{at: now}}
		tracker := New(now, Counters{})
		var records []*inspect.Incident
		s := Observation{Advice: &model.Advice{AdmitRatio: model.AdmitAll}, Breaker: "closed"}
		few := rapid.Uint64Range(0, 20)
		for range rapid.IntRange(1, 200).Draw(t, "ticks") {
			if rapid.IntRange(0, 9).Draw(t, "change") == 0 {
				s.Advice = &model.Advice{
					AdmitRatio: rapid.SampledFrom([]model.Ratio{0, 100, model.AdmitAll / 2, model.AdmitAll, model.AdmitAll}).Draw(t, "phi"),
				}
				s.Breaker = rapid.SampledFrom([]string{"closed", "closed", "open"}).Draw(t, "breaker")
				s.Ejection.Share = rapid.SampledFrom([]float64{0, 0, .9}).Draw(t, "avoided")
			}
			now = now.Add(time.Duration(rapid.SampledFrom([]int{1, 250, 250, 250, 250, 251, 3000, 60000}).Draw(t, "ms")) * time.Millisecond)
			c := &s.Counters
			calls := few.Draw(t, "calls")
			for i, n := range []*uint64{
				&c.Demand, &c.OK, &c.FailSlow, &c.FailFast, &c.Retries, &c.Refused, &c.ByBreaker, &c.Suppressed, &c.Denied, &c.Diverted,
				&c.WouldRefuse.OK, &c.WouldRefuse.Failed, &c.WouldSuppress.OK, &c.WouldSuppress.Failed, &c.WouldDivert,
			} {
				*n += calls * uint64(i%4)
			}
			read = append(read, reading{now, s.Advice.AdmitRatio < model.AdmitAll || s.Breaker == "open" || s.Ejection.Share > 0, *c})
			if r := tracker.Tick(now, &s); r != nil {
				records = append(records, r)
			}
		}
		if r := tracker.Close(); r != nil {
			records = append(records, r)
		}

		// The reference model: an incident is a run of readings in which every gap between two
		// restricted readings is shorter than QuietPeriod.
		for i := 1; i < len(read); i++ {
			if !read[i].restricted {
				continue
			}
			from, till := read[i-1], read[i]
			cut := true
			for i++; i < len(read); i++ {
				if read[i].restricted {
					till, cut = read[i], true
				} else if cut {
					till, cut = read[i], false
				} else if read[i].at.Sub(till.at) >= QuietPeriod {
					break
				}
			}
			if len(records) == 0 {
				t.Fatalf("no record of an incident from %v to %v", from.at, till.at)
			}
			r := records[0]
			records = records[1:]
			check(t, r, from.at, till.at, &from.c, &till.c)
			if r.Cut != cut {
				t.Errorf("cut: %v, want %v", r.Cut, cut)
			}
		}
		if len(records) > 0 {
			t.Errorf("records of nothing: %+v", *records[0])
		}
	})
}

func check(t *rapid.T, r *inspect.Incident, from, till time.Time, was, is *Counters) {
	if !r.Began.Equal(from) || !r.Ended.Equal(till) {
		t.Errorf("from %v to %v, want from %v to %v", r.Began, r.Ended, from, till)
	}
	hold := inspect.Spared{OK: is.WouldSuppress.OK - was.WouldSuppress.OK, Failed: is.WouldSuppress.Failed - was.WouldSuppress.Failed}
	refuse := inspect.Spared{OK: is.WouldRefuse.OK - was.WouldRefuse.OK, Failed: is.WouldRefuse.Failed - was.WouldRefuse.Failed}
	failed := is.FailSlow + is.FailFast - was.FailSlow - was.FailFast + hold.Failed + refuse.Failed
	want := inspect.IncidentCalls{
		Wanted: is.Demand - was.Demand, Attempts: is.OK - was.OK + hold.OK + refuse.OK + failed, Failed: failed,
		Retries: is.Retries - was.Retries + hold.OK + hold.Failed,
		Refused: is.Refused - was.Refused + is.ByBreaker - was.ByBreaker, ByBreaker: is.ByBreaker - was.ByBreaker,
		Held: is.Suppressed - was.Suppressed, Denied: is.Denied - was.Denied, Diverted: is.Diverted - was.Diverted,
	}
	if would := (inspect.ShadowCalls{Refuse: refuse, Hold: hold, Divert: is.WouldDivert - was.WouldDivert}); r.Calls != want || r.Would != would {
		t.Errorf("got %+v and %+v, want %+v and %+v", r.Calls, r.Would, want, would)
	}
	lasted := till.Sub(from)
	if r.Throttled > lasted || r.BreakerOpen > lasted || r.Ejected > lasted || r.Recovery < 0 || r.Recovery > lasted {
		t.Errorf("in %v dimmed for %v, open for %v, recovered in %v", lasted, r.Throttled, r.BreakerOpen, r.Recovery)
	}
	if len(r.Course) > maxPoints {
		t.Errorf("%d points", len(r.Course))
	}
	at, attempts := time.Duration(0), 0.
	for _, p := range r.Course {
		if p.At <= at || p.AdmitRatio < 0 || p.AdmitRatio > 1 {
			t.Errorf("after %v: %+v", at, p)
		}
		attempts += p.Attempts * (p.At - at).Seconds()
		at = p.At
	}
	if n := float64(r.Calls.Attempts); at != lasted || lasted > 0 && (attempts < .98*n || attempts > 1.02*n) {
		t.Errorf("the course has %.0f attempts in %v; the incident %.0f in %v", attempts, at, n, lasted)
	}
}

// TestSplitProperties turns shadow mode on and off at arbitrary times. The resulting records must
// not overlap, and no call may be counted in two of them.
func TestSplitProperties(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		now := start
		tracker := New(now, Counters{})
		s := Observation{Advice: &model.Advice{AdmitRatio: model.AdmitAll}, Breaker: "closed"}
		var records []*inspect.Incident
		for range rapid.IntRange(1, 200).Draw(t, "ticks") {
			if rapid.IntRange(0, 5).Draw(t, "change") == 0 {
				s.Shadow = rapid.Bool().Draw(t, "shadow")
				s.Advice = &model.Advice{AdmitRatio: rapid.SampledFrom([]model.Ratio{0, model.AdmitAll}).Draw(t, "phi")}
			}
			now = now.Add(time.Duration(rapid.SampledFrom([]int{250, 250, 3000, 10000}).Draw(t, "ms")) * time.Millisecond)
			s.Demand += 3
			s.Refused++
			if r := tracker.Tick(now, &s); r != nil {
				records = append(records, r)
			}
		}
		if r := tracker.Close(); r != nil {
			records = append(records, r)
		}
		var sum inspect.IncidentCalls
		till := start
		for _, r := range records {
			if r.Began.Before(till) || !r.Ended.After(r.Began) {
				t.Fatalf("from %v to %v, after one that lasted until %v", r.Began, r.Ended, till)
			}
			till = r.Ended
			sum.Wanted += r.Calls.Wanted
			sum.Refused += r.Calls.Refused
			if r.Calls.Wanted != 3*r.Calls.Refused {
				t.Fatalf("%+v", r.Calls)
			}
		}
		if sum.Wanted > s.Demand || sum.Refused > s.Refused {
			t.Fatalf("%+v in records, of %d and %d", sum, s.Demand, s.Refused)
		}
	})
}
