package handover

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
)

var start = time.Date(2026, 3, 1, 2, 0, 0, 0, time.UTC)

// handed is a record in which every field is set.
func handed() *inspect.Incident {
	s := incident.Observation{Shadow: true, Breaker: "closed", Advice: &model.Advice{
		AdmitRatio: model.RatioOf(.1), Mode: inspect.RetryNone, Source: inspect.SourceCluster, Evidence: inspect.Evidence{Aggregator: "a", Failures: 41},
		Override: &inspect.Override{Kind: inspect.ForceOpen, Author: "ann", Reason: "line\nbreak"},
	}}
	s.Demand, s.Refused, s.FailSlow, s.Suppressed = 40, 36, 4, 4
	tracker := incident.New(start, incident.Counters{})
	tracker.Tick(start.Add(time.Second), &s)
	s.Advice, s.Demand, s.OK = &model.Advice{AdmitRatio: model.AdmitAll}, 50, 10
	tracker.Tick(start.Add(1250*time.Millisecond), &s)
	r := tracker.Tick(start.Add(time.Minute), &s)
	r.ID, r.Member, r.Zone, r.Service, r.Endpoint = "m/1", "m", "z", "payments", "eu"
	r.Would.Hold.OK = 3
	r.Ejected, r.Fault = time.Second, inspect.FaultHangs
	return r
}

func TestHandOver(t *testing.T) {
	r := handed()
	want := *r
	want.Course = nil
	if got := Read(incident.Brief(r), r.Ended); got == nil || !reflect.DeepEqual(*got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
	r.Override = strings.Repeat("x", incident.MaxHandoverBytes)
	if incident.Brief(r) != nil {
		t.Error("a record that is too large is handed over")
	}
}

// TestRefused makes one field of a record invalid at a time.
func TestRefused(t *testing.T) {
	for name, alter := range map[string]func(*inspect.Incident){
		"no ID":             func(r *inspect.Incident) { r.ID = "" },
		"another's ID":      func(r *inspect.Incident) { r.ID = "n/1" },
		"no member":         func(r *inspect.Incident) { r.Member = "" },
		"long member":       func(r *inspect.Incident) { r.Member = strings.Repeat("m", maxNameBytes-1); r.ID = r.Member + "/1" },
		"no service":        func(r *inspect.Incident) { r.Service = "" },
		"long endpoint":     func(r *inspect.Incident) { r.Endpoint = strings.Repeat("e", coord.MaxName+1) },
		"long order":        func(r *inspect.Incident) { r.Override = strings.Repeat("o", maxTextBytes+1) },
		"control character": func(r *inspect.Incident) { r.Zone = "\x1b[2J" },
		"later version":     func(r *inspect.Incident) { r.Version++ },
		"no version":        func(r *inspect.Incident) { r.Version = 0 },
		"from the future":   func(r *inspect.Incident) { r.Ended = r.Ended.Add(2 * maxClockSkew) },
		"ends first":        func(r *inspect.Incident) { r.Began = r.Ended.Add(1) },
		"decided too early": func(r *inspect.Incident) { r.Decided = r.Began.Add(-1) },
		"negative time":     func(r *inspect.Incident) { r.Throttled = -1 },
		"too long":          func(r *inspect.Incident) { r.BreakerOpen = time.Hour },
		"avoided too long":  func(r *inspect.Incident) { r.Ejected = time.Hour },
		"phi above 1":       func(r *inspect.Incident) { r.LowestAdmitRatio = 1.1 },
		"negative evidence": func(r *inspect.Incident) { r.Evidence.Demand = -1 },
	} {
		r := handed()
		now := r.Ended
		alter(r)
		if got := Read(incident.Brief(r), now); got != nil {
			t.Errorf("%s: taken as %+v", name, *got)
		}
	}
}

// FuzzRead checks that any record that Read accepts can be printed and handed over again.
func FuzzRead(f *testing.F) {
	whole := incident.Brief(handed())
	f.Add(whole)
	f.Add(whole[:len(whole)/2])
	f.Add(bytes.Replace(whole, []byte("payments"), []byte("\xff\x00"), 1))
	f.Add(bytes.Replace(whole, []byte("2026"), []byte("9999"), -1))
	f.Add([]byte(`{"version":1,"lowest_phi":1e309}`))
	now := start.Add(time.Hour)
	f.Fuzz(func(t *testing.T, b []byte) {
		r := Read(b, now)
		if r == nil {
			return
		}
		for _, text := range []string{r.ID, r.Member, r.Zone, r.Service, r.Endpoint, r.Override, r.Evidence.Aggregator, r.Evidence.State} {
			if !utf8.ValidString(text) || len(text) > maxTextBytes {
				t.Errorf("text %q", text)
			}
		}
		if _, err := json.Marshal(r); err != nil {
			t.Fatal(err)
		}
		if again := incident.Brief(r); again != nil && !reflect.DeepEqual(Read(again, now), r) {
			t.Errorf("changed when handed on: %+v", *r)
		}
	})
}
