package wire

import (
	"errors"
	"reflect"
	"testing"
	"time"
	"unicode/utf8"
	"unsafe"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// FuzzDecode checks that arbitrary bytes neither panic nor use more memory than allowed. What
// is accepted must encode again: to the same bytes if all of it was known, and to the same
// value otherwise.
func FuzzDecode(f *testing.F) {
	for _, m := range goldenMessages() {
		f.Add(mustEncode(f, m))
	}
	f.Add(verdicts(origin, service("s", append(verdictRow("e"), 1, 2)), section(9, 1)))
	f.Add(verdicts(origin, service("s", append(verdictRow("e"), 1, 0))))
	f.Add(verdicts(origin, service("s", append(verdictRow("e"), 0, 0, 3))))
	f.Add(verdicts(origin, service("s", append(verdictRow("e"), 0, 0, 0, 1, 1, 'z', 0, 0, 5, 6))))
	f.Add(verdicts(origin, service("s", append(verdictRow("e", 0, 2, 3), 0, 0, 0, 0, 0, 0, 0, 0, 3))))
	f.Add(verdicts(origin, service("s", goodRow), service("t", goodRow, goodRow)))
	f.Add(report(origin, section(tagQuotas, 3, 1, 'a', 1, 3, 1, 'b', 2)))
	f.Add(verdicts(origin, service("s", goodRow), section(tagQuotas, 2, 1, 'a')))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, skipped, err := decode(b)
		if err != nil {
			var e *Error
			if !errors.As(err, &e) || int(e.Kind) >= NumErrorKinds || m != (Message{}) {
				t.Fatalf("message %+v, error %#v", m, err)
			}
			return
		}
		if held := footprint(m); held > allocBound(len(b)) {
			t.Fatalf("%d bytes held for %d", held, len(b))
		}
		again, err := encode(m)
		if err != nil {
			t.Fatalf("cannot encode what was decoded: %v", err)
		}
		if !skipped {
			if string(again) != string(b) {
				t.Fatalf("encoded again\n%xwant\n%x", again, b)
			}
			return
		}
		back, skipped, err := decode(again)
		if err != nil || skipped || !reflect.DeepEqual(back, m) {
			t.Fatalf("decoded again %+v, skipped %v, error %v\nwant %+v", back, skipped, err, m)
		}
	})
}

// footprint returns the memory that a message holds.
func footprint(m Message) uint64 {
	var n uintptr
	if r := m.Report; r != nil {
		n += unsafe.Sizeof(*r) + uintptr(cap(r.Rows))*unsafe.Sizeof(ReportRow{}) + uintptr(len(r.Origin.Member))
		for _, row := range r.Rows {
			n += uintptr(len(row.Endpoint))
		}
		n += uintptr(cap(r.Quotas)) * unsafe.Sizeof(QuotaRow{})
		for _, row := range r.Quotas {
			n += uintptr(len(row.Name))
		}
	}
	if v := m.Verdicts; v != nil {
		n += unsafe.Sizeof(*v) + uintptr(cap(v.Rows))*unsafe.Sizeof(VerdictRow{}) + uintptr(len(v.Origin.Member))
		for _, row := range v.Rows {
			n += uintptr(len(row.Endpoint))
		}
		n += uintptr(cap(v.Levels)) * unsafe.Sizeof(LevelRow{})
		for _, row := range v.Levels {
			n += uintptr(len(row.Name))
		}
	}
	return uint64(n)
}

// FuzzRoundTrip checks that a message either arrives unchanged or cannot be sent for a
// documented reason.
func FuzzRoundTrip(f *testing.F) {
	f.Add("member", "s", "t", "e", uint64(1), uint64(2), int64(3), int64(4), uint16(65535), uint8(255), uint8(1))
	f.Add("", "s", "s", "\xff", uint64(1)<<60, uint64(1)<<63, int64(-1), int64(1)<<62, uint16(0), uint8(0), uint8(9))
	f.Add("m", "s", "s", "e", uint64(0), uint64(127), int64(1000), int64(1999), uint16(65534), uint8(128), uint8(2))
	f.Fuzz(func(t *testing.T, member, s1, s2, endpoint string, x, y uint64, d1, d2 int64, phi uint16, health, small uint8) {
		o := Origin{Member: member, Incarnation: x, Seq: y}
		a, b := time.Duration(d1), time.Duration(d2)
		sample := model.Sample{
			Endpoint: endpoint, AdmitRatio: model.Ratio(phi), Timeout: a,
			Totals:     model.Totals{Demand: x, OK: y, OKLatency: b, FailSlow: x, FailFast: y, Retries: x, RetriesOK: y},
			TaggedSent: x,
			Pushback:   model.Pushback{Left: a, Ago: b},
			Overridden: x&1 == 1,
			Grounds:    model.Grounds{Failures: x, Outcomes: y, Window: a, Latency: b},
		}
		roundTrip(t, Message{Kind: KindReport, Report: &Report{Origin: o, Rows: []ReportRow{
			{Service: s1, Health: health, Policy: uint32(x), Sample: sample},
			{Service: s2, Health: health, Sample: sample},
		}}}, sendable(member, s1, s2, endpoint) && a >= 0 && b >= 0)

		row := VerdictRow{
			Endpoint: endpoint, AdmitRatio: model.Ratio(phi), Mode: inspect.RetryMode(small & 15), State: State(small >> 4),
			Baseline: a, SlowFrom: b, Latency: a, Window: b, Demand: x, Reporters: y, Failures: x, Outcomes: y,
			Failing: y, Pushback: b, Policy: uint32(y), Drift: x, Program: uint32(x),
		}
		v := &Verdicts{Origin: o, Age: b, Rows: []VerdictRow{row, row}}
		v.Rows[0].Service, v.Rows[1].Service = s1, s2
		roundTrip(t, Message{Kind: KindVerdicts, Verdicts: v},
			sendable(member, s1, s2, endpoint) && a >= 0 && b >= 0 && row.Mode <= coord.LastMode && row.State <= LastState)

	})
}

func sendable(member string, names ...string) bool {
	ok := member != "" && len(member) <= MaxMember && utf8.ValidString(member)
	for _, s := range names {
		ok = ok && s != "" && len(s) <= coord.MaxName && utf8.ValidString(s)
	}
	return ok
}

func roundTrip(t *testing.T, m Message, ok bool) {
	t.Helper()
	b, err := encode(m)
	if !ok {
		if !errors.Is(err, ErrBadName) && !errors.Is(err, ErrBadValue) {
			t.Fatalf("error %v for %+v", err, m)
		}
		return
	}
	if err != nil {
		t.Fatal(err)
	}
	back, skipped, err := decode(b)
	if err != nil || skipped {
		t.Fatalf("decode: skipped %v, error %v", skipped, err)
	}
	if want := onWire(m); !reflect.DeepEqual(back, want) {
		t.Fatalf("decoded %+v\nwant %+v", back, want)
	}
}

// onWire rounds and limits values in place, as guarantee 1 says.
func onWire(m Message) Message {
	span := func(limit time.Duration, ds ...*time.Duration) {
		for _, d := range ds {
			*d = min(*d, limit).Truncate(us)
		}
	}
	count := func(cs ...*uint64) {
		for _, c := range cs {
			*c = min(*c, MaxCount)
		}
	}
	if r := m.Report; r != nil {
		for i := range r.Rows {
			row := &r.Rows[i]
			t := &row.Totals
			span(MaxSpan, &row.Timeout, &row.Pushback.Left, &row.Pushback.Ago, &row.Grounds.Window, &row.Grounds.Latency)
			span(MaxSum, &t.OKLatency)
			count(&t.Demand, &t.OK, &t.FailSlow, &t.FailFast, &t.Retries, &t.RetriesOK)
			count(&row.TaggedSent, &row.Grounds.Failures, &row.Grounds.Outcomes)
		}
	}
	if v := m.Verdicts; v != nil {
		v.Age = min(v.Age, MaxAge).Truncate(ms)
		for i := range v.Rows {
			row := &v.Rows[i]
			span(MaxSpan, &row.Baseline, &row.SlowFrom, &row.Latency, &row.Window, &row.Pushback)
			count(&row.Demand, &row.Reporters, &row.Failures, &row.Outcomes, &row.Failing, &row.Drift)
		}
	}
	return m
}
