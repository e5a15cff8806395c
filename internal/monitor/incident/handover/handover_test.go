package handover

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
)

var start = time.Date(2026, 3, 1, 2, 0, 0, 0, time.UTC)

// handed is a record in which every field is set.
func handed() *incident.Record {
	s := incident.Observation{Shadow: true, Breaker: "closed", Advice: &model.Advice{
		AdmitRatio: model.RatioOf(.1), Mode: coord.RetryNone, Source: model.SourceCluster, Evidence: model.Evidence{Steward: "a", Failures: 41},
		Override: &model.Override{Kind: model.ForceOpen, Author: "ann", Reason: "line\nbreak"},
	}}
	s.Demand, s.Refused, s.FailSlow, s.Suppressed = 40, 36, 4, 4
	tracker := incident.New(start, incident.Counters{})
	tracker.Tick(start.Add(time.Second), &s)
	s.Advice, s.Demand, s.OK = &model.Advice{AdmitRatio: model.AdmitAll}, 50, 10
	tracker.Tick(start.Add(1250*time.Millisecond), &s)
	r := tracker.Tick(start.Add(time.Minute), &s)
	r.ID, r.Member, r.Zone, r.Service, r.Endpoint = "m/1", "m", "z", "payments", "eu"
	r.Would.Hold.OK = 3
	r.Avoided, r.Fault = time.Second, model.FaultHangs
	return r
}

func TestHandOver(t *testing.T) {
	r := handed()
	want := *r
	want.Course = nil
	if got := Read(r.Hand(), r.Ended); got == nil || !reflect.DeepEqual(*got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
	r.Override = strings.Repeat("x", incident.MaxHandoverBytes)
	if r.Hand() != nil {
		t.Error("a record that is too large is handed over")
	}
}

// TestRefused makes one field of a record invalid at a time.
func TestRefused(t *testing.T) {
	for name, alter := range map[string]func(*incident.Record){
		"no ID":             func(r *incident.Record) { r.ID = "" },
		"another's ID":      func(r *incident.Record) { r.ID = "n/1" },
		"no member":         func(r *incident.Record) { r.Member = "" },
		"long member":       func(r *incident.Record) { r.Member = strings.Repeat("m", maxNameBytes-1); r.ID = r.Member + "/1" },
		"no service":        func(r *incident.Record) { r.Service = "" },
		"long endpoint":     func(r *incident.Record) { r.Endpoint = strings.Repeat("e", coord.MaxName+1) },
		"long order":        func(r *incident.Record) { r.Override = strings.Repeat("o", maxTextBytes+1) },
		"control character": func(r *incident.Record) { r.Zone = "\x1b[2J" },
		"later version":     func(r *incident.Record) { r.Version++ },
		"no version":        func(r *incident.Record) { r.Version = 0 },
		"from the future":   func(r *incident.Record) { r.Ended = r.Ended.Add(2 * maxClockSkew) },
		"ends first":        func(r *incident.Record) { r.Began = r.Ended.Add(1) },
		"decided too early": func(r *incident.Record) { r.Decided = r.Began.Add(-1) },
		"negative time":     func(r *incident.Record) { r.Dimmed = -1 },
		"too long":          func(r *incident.Record) { r.BreakerOpen = time.Hour },
		"avoided too long":  func(r *incident.Record) { r.Avoided = time.Hour },
		"phi above 1":       func(r *incident.Record) { r.LowestPhi = 1.1 },
		"negative evidence": func(r *incident.Record) { r.Evidence.Demand = -1 },
	} {
		r := handed()
		now := r.Ended
		alter(r)
		if got := Read(r.Hand(), now); got != nil {
			t.Errorf("%s: taken as %+v", name, *got)
		}
	}
}

// FuzzRead checks that any record that Read accepts can be printed and handed over again.
func FuzzRead(f *testing.F) {
	whole := handed().Hand()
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
		for _, text := range []string{r.ID, r.Member, r.Zone, r.Service, r.Endpoint, r.Override, r.Evidence.Steward, r.Evidence.State} {
			if !utf8.ValidString(text) || len(text) > maxTextBytes {
				t.Errorf("text %q", text)
			}
		}
		if _, err := json.Marshal(r); err != nil {
			t.Fatal(err)
		}
		if again := r.Hand(); again != nil && !reflect.DeepEqual(Read(again, now), r) {
			t.Errorf("changed when handed on: %+v", *r)
		}
	})
}
