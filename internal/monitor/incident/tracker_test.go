package incident

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
)

const tick = 250 * time.Millisecond

var start = time.Date(2026, 3, 1, 2, 0, 0, 0, time.UTC)

// stage simulates an endpoint for a Tracker. Callers offer ten first attempts in every tick.
type stage struct {
	Tracker
	now  time.Time
	seen Observation
	over []*inspect.Incident
}

func newStage() *stage {
	return &stage{Tracker: *New(start, Counters{}), now: start, seen: Observation{Breaker: "closed"}}
}

// play advances the time in ticks, with the same advice throughout.
func (s *stage) play(d time.Duration, a model.Advice, each func(*Counters)) {
	s.seen.Advice = &a
	for end := s.now.Add(d); s.now.Before(end); {
		s.now = s.now.Add(tick)
		s.seen.Demand += 10
		each(&s.seen.Counters)
		if r := s.Tick(s.now, &s.seen); r != nil {
			s.over = append(s.over, r)
		}
	}
}

func well(c *Counters)   { c.OK += 10 }
func fails(c *Counters)  { c.FailSlow += 10 }
func dimmed(c *Counters) { c.Refused += 9; c.FailSlow++; c.Suppressed++ }

var (
	full    = model.Advice{AdmitRatio: model.AdmitAll}
	tenth   = model.Advice{AdmitRatio: model.RatioOf(.1), Mode: inspect.RetryNone, Source: inspect.SourceCluster, Evidence: inspect.Evidence{Aggregator: "a", Failures: 41}}
	half    = model.Advice{AdmitRatio: model.RatioOf(.5), Mode: inspect.RetryNone, Source: inspect.SourceCluster, Evidence: inspect.Evidence{Aggregator: "b"}}
	noLoans = model.Advice{AdmitRatio: model.AdmitAll, Mode: inspect.RetryRatio, Source: inspect.SourceCluster}
)

// TestRecord plays one incident each, and checks the record that it leaves.
func TestRecord(t *testing.T) {
	order := &inspect.Override{Kind: inspect.ForceOpen, Author: "ann", Reason: "deploy"}
	for name, c := range map[string]struct {
		play func(*stage)
		want inspect.Incident // The test sets Began and Decided, after 10 healthy seconds.
	}{
		"dimmed, and brought back in steps": {func(s *stage) {
			s.play(time.Second, tenth, dimmed)
			s.play(time.Second, half, dimmed)
			s.play(time.Second, noLoans, well)
		}, inspect.Incident{
			Ended: start.Add(13250 * time.Millisecond), Decided: start.Add(10 * time.Second),
			FoundBy: inspect.SourceCluster, Evidence: tenth.Evidence,
			LowestAdmitRatio: .1, Throttled: 2 * time.Second, Recovery: 1250 * time.Millisecond, Retries: inspect.RetryNone,
			Calls: inspect.IncidentCalls{Wanted: 130, Attempts: 58, Failed: 8, Refused: 72, Held: 8},
		}},
		"only probes, which are a little more at last": {func(s *stage) {
			more := tenth
			more.AdmitRatio = model.RatioOf(.12)
			s.play(time.Second, tenth, dimmed)
			s.play(time.Minute, more, dimmed)
			s.play(time.Second, half, dimmed)
		}, inspect.Incident{
			Ended: start.Add(72250 * time.Millisecond), Decided: start.Add(10 * time.Second),
			FoundBy: inspect.SourceCluster, Evidence: tenth.Evidence,
			LowestAdmitRatio: .1, Throttled: 62 * time.Second, Recovery: 1250 * time.Millisecond, Retries: inspect.RetryNone,
			Calls: inspect.IncidentCalls{Wanted: 2490, Attempts: 258, Failed: 248, Refused: 2232, Held: 248},
		}},
		"only retries are limited": {func(s *stage) {
			s.play(time.Second, noLoans, well)
		}, inspect.Incident{
			Ended: start.Add(11250 * time.Millisecond), Decided: start.Add(10 * time.Second), FoundBy: inspect.SourceCluster,
			LowestAdmitRatio: 1, Retries: inspect.RetryRatio, Calls: inspect.IncidentCalls{Wanted: 50, Attempts: 50},
		}},
		"a relapse within ten seconds": {func(s *stage) {
			s.play(time.Second, tenth, dimmed)
			s.play(9*time.Second, full, well)
			s.play(time.Second, half, dimmed)
		}, inspect.Incident{
			Ended: start.Add(21250 * time.Millisecond), Decided: start.Add(10 * time.Second),
			FoundBy: inspect.SourceCluster, Evidence: tenth.Evidence,
			LowestAdmitRatio: .1, Throttled: 2 * time.Second, Recovery: tick, Retries: inspect.RetryNone,
			Calls: inspect.IncidentCalls{Wanted: 450, Attempts: 378, Failed: 8, Refused: 72, Held: 8},
		}},
		"the own breaker is first, and then the cluster": {func(s *stage) {
			s.seen.Breaker = "open"
			s.play(time.Second, full, func(c *Counters) { c.ByBreaker += 10 })
			s.seen.Breaker = "closed"
			s.play(time.Second, tenth, dimmed)
		}, inspect.Incident{
			Ended: start.Add(12250 * time.Millisecond), Decided: start.Add(11 * time.Second),
			FoundBy: inspect.SourceLocal, Evidence: tenth.Evidence, BreakerOpen: time.Second,
			LowestAdmitRatio: .1, Throttled: time.Second, Recovery: tick, Retries: inspect.RetryNone,
			Calls: inspect.IncidentCalls{Wanted: 90, Attempts: 14, Failed: 4, Refused: 76, ByBreaker: 40, Held: 4},
		}},
		"calls of all classes": {func(s *stage) {
			s.play(time.Second, half, func(c *Counters) {
				c.OK += 5
				c.Refused += 5
				c.ByClass.Sheddable += 4
			})
		}, inspect.Incident{
			Ended: start.Add(11250 * time.Millisecond), Decided: start.Add(10 * time.Second),
			FoundBy: inspect.SourceCluster, Evidence: half.Evidence,
			LowestAdmitRatio: .5, Throttled: time.Second, Recovery: tick, Retries: inspect.RetryNone,
			Calls: inspect.IncidentCalls{Wanted: 50, Attempts: 30, Refused: 20, ByClass: inspect.ClassCounts{Critical: 4, Sheddable: 16}},
		}},
		"an operator": {func(s *stage) {
			s.play(time.Second, model.Advice{Source: inspect.SourceOperator, Override: order}, func(c *Counters) { c.Refused += 10 })
		}, inspect.Incident{
			Ended: start.Add(11250 * time.Millisecond), Decided: start.Add(10 * time.Second), FoundBy: inspect.SourceOperator,
			Override: order.String(), Throttled: time.Second, Recovery: tick,
			Calls: inspect.IncidentCalls{Wanted: 50, Attempts: 10, Refused: 40},
		}},
		"in shadow mode": {func(s *stage) {
			s.seen.Shadow = true
			s.play(time.Second, tenth, func(c *Counters) {
				c.OK++
				c.WouldRefuse.OK += 3
				c.WouldRefuse.Failed += 6
				c.WouldSuppress.Failed += 2
				c.WouldDivert++
				c.Borrowed += .5
			})
		}, inspect.Incident{
			Ended: start.Add(11250 * time.Millisecond), Decided: start.Add(10 * time.Second), Shadow: true,
			FoundBy: inspect.SourceCluster, Evidence: tenth.Evidence,
			LowestAdmitRatio: .1, Throttled: time.Second, Recovery: tick, Retries: inspect.RetryNone, Borrowed: 2,
			Calls: inspect.IncidentCalls{Wanted: 50, Attempts: 58, Failed: 32, Retries: 8},
			Would: inspect.ShadowCalls{Refuse: inspect.Spared{OK: 12, Failed: 24}, Hold: inspect.Spared{Failed: 8}, Divert: 4},
		}},
		"in shadow mode between two ticks": {func(s *stage) {
			s.play(tick, tenth, func(c *Counters) { c.WouldRefuse.OK++; c.OK += 9 })
		}, inspect.Incident{
			Ended: start.Add(10500 * time.Millisecond), Decided: start.Add(10 * time.Second), Shadow: true,
			FoundBy: inspect.SourceCluster, Evidence: tenth.Evidence,
			LowestAdmitRatio: .1, Throttled: tick, Recovery: tick, Retries: inspect.RetryNone,
			Calls: inspect.IncidentCalls{Wanted: 20, Attempts: 20}, Would: inspect.ShadowCalls{Refuse: inspect.Spared{OK: 1}},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStage()
			s.play(10*time.Second, full, well)
			c.play(s)
			s.play(10*time.Second, full, well)
			if len(s.over) > 0 {
				t.Fatalf("over after less than 10 s: %+v", *s.over[0])
			}
			s.play(time.Minute, full, well)
			if len(s.over) != 1 {
				t.Fatalf("%d records", len(s.over))
			}
			got := *s.over[0]
			if len(got.Course) == 0 || got.Course[len(got.Course)-1].At != got.Ended.Sub(got.Began) {
				t.Errorf("course %+v", got.Course)
			}
			got.Course = nil
			c.want.Version, c.want.Began = Version, start.Add(10*time.Second)
			if !reflect.DeepEqual(got, c.want) {
				t.Errorf("got  %+v\nwant %+v", got, c.want)
			}
		})
	}
}

// TestLongIncident checks that the time series of a day-long incident stays short and still shows
// when each event happened.
func TestLongIncident(t *testing.T) {
	s := newStage()
	s.play(12*time.Hour, tenth, dimmed)
	s.play(12*time.Hour, half, fails)
	s.play(time.Minute, full, well)
	if len(s.over) != 1 {
		t.Fatalf("%d records", len(s.over))
	}
	r := s.over[0]
	if r.Throttled != 24*time.Hour || r.Calls.Wanted != 24*3600*40+10 || len(r.Course) < maxPoints/2 || len(r.Course) > maxPoints {
		t.Errorf("dimmed for %v, %d points, %+v", r.Throttled, len(r.Course), r.Calls)
	}
	for _, p := range r.Course {
		switch {
		case p.At <= 12*time.Hour && (p.AdmitRatio != .1 || p.Attempts != 4 || p.Failed != 4 || p.Refused != 36):
			t.Errorf("in the first half: %+v", p)
		case p.At >= 13*time.Hour && p.At < 24*time.Hour && (p.AdmitRatio != .5 || p.Attempts != 40 || p.Failed != 40 || p.Refused != 0):
			t.Errorf("in the second half: %+v", p)
		}
	}
}

// TestCutShort closes a Tracker at different times.
func TestCutShort(t *testing.T) {
	s := newStage()
	if r := s.Close(); r != nil {
		t.Errorf("a record of nothing: %+v", *r)
	}
	s.play(time.Second, full, well)
	s.play(time.Second, tenth, dimmed)
	r := s.Close()
	if r == nil || !r.Cut || r.Ended != start.Add(2*time.Second) || r.Calls.Refused != 36 || r.Recovery != 0 || len(r.Course) != 4 {
		t.Errorf("cut short in the middle: %+v", r)
	}
	if r := s.Close(); r != nil {
		t.Errorf("another record: %+v", *r)
	}
	s.play(time.Second, tenth, dimmed)
	s.play(5*time.Second, full, well)
	r = s.Close()
	if r == nil || r.Cut || r.Ended != start.Add(3*time.Second+tick) || r.Calls.Wanted != 50 || len(r.Course) != 5 {
		t.Errorf("closed when it was over: %+v", r)
	}
}

// TestSwitchedOff has an operator switch the cluster off during an incident, and on again. Each
// period gets its own record, because different rules applied to its calls.
func TestSwitchedOff(t *testing.T) {
	s := newStage()
	s.play(10*time.Second, full, well)
	s.play(2*time.Second, tenth, dimmed)
	s.seen.Shadow = true
	s.play(3*time.Second, tenth, func(c *Counters) { c.WouldRefuse.Failed += 9; c.FailSlow++ })
	s.seen.Shadow = false
	s.play(time.Second, tenth, dimmed) // the first interval still belongs to the part before
	s.play(5*time.Second, full, well)
	s.seen.Shadow = true
	s.play(time.Second, tenth, dimmed) // a relapse within QuietPeriod
	s.play(5*time.Second, full, well)
	s.seen.Shadow = false
	s.play(time.Second, tenth, dimmed)
	s.play(time.Minute, full, well)
	var got []string
	for _, r := range s.over {
		got = append(got, fmt.Sprintf("from %v to %v, shadow %v, cut %v, %d refused, %d would have been, %d in the course",
			r.Began.Sub(start), r.Ended.Sub(start), r.Shadow, r.Cut, r.Calls.Refused, r.Would.Refuse.Failed, len(r.Course)))
	}
	want := []string{
		"from 10s to 12s, shadow false, cut false, 72 refused, 0 would have been, 8 in the course",
		"from 12s to 15.25s, shadow true, cut false, 9 refused, 108 would have been, 13 in the course",
		"from 15.25s to 16.25s, shadow false, cut false, 27 refused, 0 would have been, 4 in the course",
		"from 21s to 22.25s, shadow true, cut false, 36 refused, 0 would have been, 5 in the course",
		"from 27s to 28.25s, shadow false, cut false, 36 refused, 0 would have been, 5 in the course",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// TestIdleBreaker checks that a breaker that is no longer called does not prolong an incident
// indefinitely.
func TestIdleBreaker(t *testing.T) {
	s := newStage()
	s.seen.Breaker = "open"
	s.play(time.Second, full, func(c *Counters) { c.ByBreaker += 10 })
	s.seen.Breaker = "half-open"
	s.play(time.Minute, full, func(c *Counters) { c.ByBreaker += 10 })
	s.play(9*time.Second, full, func(c *Counters) { c.Demand -= 10 })
	if len(s.over) != 0 {
		t.Fatalf("over after %v", s.over[0].Ended.Sub(start))
	}
	s.play(time.Minute, full, func(c *Counters) { c.Demand -= 10 })
	if len(s.over) != 1 || s.over[0].Ended != start.Add(61*time.Second+tick) {
		t.Errorf("%d records", len(s.over))
	}
}

// TestLogLine checks that a record's log line, written as JSON by slog, decodes to that record.
func TestLogLine(t *testing.T) {
	s := newStage()
	s.play(time.Second, tenth, dimmed)
	s.play(time.Minute, full, well)
	r := s.over[0]
	r.ID, r.Member, r.Zone, r.Service, r.Endpoint = "m/1", "m", "z", "payments", "eu"
	r.Shadow, r.Would.Hold.OK = true, 3
	var line bytes.Buffer
	slog.New(slog.NewJSONHandler(&line, nil)).LogAttrs(t.Context(), slog.LevelInfo, "over", Attrs(r)...)
	var got inspect.Incident
	if err := json.Unmarshal(line.Bytes(), &got); err != nil {
		t.Fatal(err)
	}
	want := *r
	want.Course = nil
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
	line.Reset()
	slog.New(slog.NewTextHandler(&line, nil)).LogAttrs(t.Context(), slog.LevelInfo, "over", Attrs(r)...)
	for _, part := range []string{" service=payments endpoint=eu ", " found_by=cluster ", " evidence.steward=a ", " dimmed=1s ", " calls.refused=36 "} {
		if !strings.Contains(line.String(), part) {
			t.Errorf("no%sin %s", part, line.String())
		}
	}
}
