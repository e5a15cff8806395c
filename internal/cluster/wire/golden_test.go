package wire

import (
	"encoding/hex"
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/quota"
)

var update = flag.Bool("update", false, "rewrite the golden files of the current version")

const (
	us = time.Microsecond
	ms = time.Millisecond
)

func typicalReport(rows int) *Report {
	r := &Report{Origin: Origin{Member: "web-7f9c-k2x4q", Incarnation: 1, Seq: 48231}}
	for i := range rows {
		r.Rows = append(r.Rows, ReportRow{
			Service: "payments",
			Health:  255,
			Sample: model.Sample{
				Endpoint:   fmt.Sprintf("10.4.17.%d:8443", 100+i),
				AdmitRatio: model.AdmitAll,
				Timeout:    time.Second,
				Totals: model.Totals{
					Demand: 812345, OK: 811002, OKLatency: 9_718_334_201 * us,
					FailSlow: 941, FailFast: 377, Retries: 1204, RetriesOK: 1077,
				},
				TaggedSent: 51230,
			},
		})
	}
	return r
}

func typicalVerdicts() *Verdicts {
	return &Verdicts{
		Origin: Origin{Member: "web-7f9c-k2x4q", Incarnation: 1, Seq: 977},
		Age:    1234 * ms,
		Rows: []VerdictRow{
			{
				Service: "payments", Endpoint: "10.4.17.100:8443", AdmitRatio: 16384, Mode: inspect.RetryNone, State: Throttled,
				Baseline: 11840 * us, SlowFrom: 111840 * us, Latency: 402113 * us, Window: 5 * time.Second,
				Demand: 1_204_250, Reporters: 41, Failures: 3120, Outcomes: 4417,
			},
			{
				Service: "payments", Endpoint: "10.4.17.101:8443", AdmitRatio: model.AdmitAll, Mode: inspect.RetryRatio, State: NotLoad,
				Baseline: 9001 * us, SlowFrom: 99010 * us, Latency: 9100 * us, Window: 5 * time.Second,
				Demand: 980_000, Reporters: 40, Failures: 310, Outcomes: 4800,
			},
			{Service: "search", Endpoint: "east", AdmitRatio: model.AdmitAll},
		},
	}
}

// pushedReport and pushedVerdicts have rows with all, some and none of the optional fields.
func pushedReport() *Report {
	r := typicalReport(3)
	r.Rows[0].Pushback = model.Pushback{Left: 9750 * ms, Ago: 250 * ms}
	r.Rows[1].Pushback = model.Pushback{Left: 2 * time.Second}
	return r
}

func pushedVerdicts() *Verdicts {
	v := typicalVerdicts()
	v.Rows[0].Failing, v.Rows[0].Pushback = 37, 8250*ms
	v.Rows[1].Failing = 12
	v.Rows[2].Pushback = 30 * time.Second
	return v
}

// largestVerdictRow has the longest value in every field.
func largestVerdictRow() VerdictRow {
	row := VerdictRow{
		Service: strings.Repeat("s", coord.MaxName), Endpoint: strings.Repeat("e", coord.MaxName), Mode: inspect.RetryNone, State: Throttled,
		Baseline: MaxSpan, SlowFrom: MaxSpan, Latency: MaxSpan, Window: MaxSpan,
		Demand: MaxCount, Reporters: MaxCount, Failures: MaxCount, Outcomes: MaxCount, Failing: MaxCount, Pushback: MaxSpan,
	}
	return row
}

// largestReportRow has the longest value in every field.
func largestReportRow() ReportRow {
	return ReportRow{
		Service: strings.Repeat("s", coord.MaxName),
		Sample: model.Sample{
			Endpoint: strings.Repeat("e", coord.MaxName),
			Timeout:  MaxSpan,
			Totals: model.Totals{
				Demand: MaxCount, OK: MaxCount, OKLatency: MaxSum,
				FailSlow: MaxCount, FailFast: MaxCount, Retries: MaxCount, RetriesOK: MaxCount,
			},
			TaggedSent: MaxCount,
		},
	}
}

func largestPushedRow() ReportRow {
	row := largestReportRow()
	row.Pushback = model.Pushback{Left: MaxSpan, Ago: MaxSpan}
	return row
}

func longestVerdictRow() VerdictRow {
	row := largestVerdictRow()
	row.Policy, row.Drift = math.MaxUint32, MaxCount
	return row
}

func longestReportRow() ReportRow {
	row := largestPushedRow()
	row.Flow = model.Flow{Sent: MaxCount, SlowOK: MaxCount}
	row.Place = model.Place{Zone: strings.Repeat("z", coord.MaxName), Spillover: true, Capacity: maxRate / 1000}
	row.Policy = math.MaxUint32
	row.Grounds = model.Grounds{Failures: MaxCount, Outcomes: MaxCount, Window: MaxSpan, Latency: MaxSpan}
	return row
}

// policyReport and policyVerdicts have rows with a policy that follows all, some and none of
// the fields before it.
func policyReport() *Report {
	r := typicalReport(4)
	r.Rows[0].Policy = 0xfeedface
	r.Rows[1].Policy, r.Rows[1].Place.Zone = 1, "east\x00"
	r.Rows[2].Place.Zone = "east\x00"
	return r
}

func policyVerdicts() *Verdicts {
	v := pushedVerdicts()
	v.Rows[0].Policy, v.Rows[0].Drift = 0xfeedface, 3
	v.Rows[1].Policy = 1
	return v
}

// programVerdicts have rows with a program that follows all, some and none of the fields before it.
func programVerdicts() *Verdicts {
	v := policyVerdicts()
	v.Rows[0].Program, v.Rows[0].Target, v.Rows[0].Avoid, v.Rows[0].Fault = 0xcafebabe, 41, 512, 2
	v.Rows[1].Program = 7
	v.Rows[2].Program, v.Rows[2].Pushback = math.MaxUint32, 0
	return v
}

var largestOrigin = Origin{Member: strings.Repeat("m", MaxMember), Incarnation: 1<<64 - 1, Seq: 1<<64 - 1}

func goldenMessages() map[string]Message {
	several := typicalReport(3)
	several.Rows[1].Service = "search"
	several.Rows[2].Service = "payments" // the name of the service is written again
	several.Rows[2].AdmitRatio, several.Rows[2].Health = 655, 128
	report := func(r *Report) Message { return Message{Kind: KindReport, Report: r} }
	verdicts := func(v *Verdicts) Message { return Message{Kind: KindVerdicts, Verdicts: v} }
	return map[string]Message{
		"report":           report(typicalReport(2)),
		"report-services":  report(several),
		"report-empty":     report(&Report{Origin: Origin{Member: "m"}}),
		"report-largest":   report(&Report{Origin: largestOrigin, Rows: []ReportRow{largestReportRow()}}),
		"report-pushed":    report(pushedReport()),
		"report-longest":   report(&Report{Origin: largestOrigin, Rows: []ReportRow{largestPushedRow()}}),
		"report-zero-row":  report(&Report{Origin: Origin{Member: "m"}, Rows: []ReportRow{{Service: "s", Sample: model.Sample{Endpoint: "é"}}}}),
		"verdicts":         verdicts(typicalVerdicts()),
		"verdicts-pushed":  verdicts(pushedVerdicts()),
		"verdicts-empty":   verdicts(&Verdicts{Origin: Origin{Member: "m"}}),
		"verdicts-largest": verdicts(&Verdicts{Origin: largestOrigin, Age: MaxAge, Rows: []VerdictRow{largestVerdictRow()}}),
		"report-zone": report(&Report{Origin: Origin{Member: "m"}, Rows: []ReportRow{
			{Service: "s", Health: 255, Sample: model.Sample{Endpoint: "e", AdmitRatio: model.AdmitAll, Flow: model.Flow{Sent: 7, SlowOK: 1}, Place: model.Place{Zone: "z", Spillover: true, Capacity: 400}}},
			{Service: "s", Health: 255, Sample: model.Sample{Endpoint: "f", AdmitRatio: model.AdmitAll, Flow: model.Flow{Sent: 7}}},
		}}),
		"report-policy": report(policyReport()),
		"report-late": report(&Report{Origin: Origin{Member: "m"}, Rows: []ReportRow{
			{Service: "s", Health: 255, Sample: model.Sample{Endpoint: "e", AdmitRatio: model.AdmitAll, Flow: model.Flow{Sent: 700, InFlight: 41, Late: 12}}},
			{Service: "s", Health: 255, Sample: model.Sample{Endpoint: "f", AdmitRatio: model.AdmitAll, Flow: model.Flow{Sent: 700, InFlight: 41}}},
		}}),
		"report-ordered": report(&Report{Origin: Origin{Member: "m"}, Rows: []ReportRow{
			{Service: "s", Health: 255, Sample: model.Sample{Endpoint: "e", Overridden: true}},
			{Service: "s", Health: 255, Policy: 7, Sample: model.Sample{Endpoint: "f", AdmitRatio: model.AdmitAll, Overridden: true, Place: model.Place{Zone: "east\x00"}}},
		}}),
		"report-grounds": report(&Report{Origin: Origin{Member: "m"}, Rows: []ReportRow{
			{Service: "s", Health: 255, Sample: model.Sample{Endpoint: "e", AdmitRatio: 655, Grounds: model.Grounds{Failures: 41, Outcomes: 52, Window: 750 * ms, Latency: 310 * ms}}},
			{Service: "s", Health: 255, Sample: model.Sample{Endpoint: "f", AdmitRatio: 655, Grounds: model.Grounds{Failures: 3, Outcomes: 3, Window: 500 * ms}}},
		}}),
		"verdicts-policy": verdicts(policyVerdicts()),
		"verdicts-patience": verdicts(&Verdicts{Origin: Origin{Member: "m"}, Rows: []VerdictRow{
			{Service: "s", Endpoint: "e", AdmitRatio: 655, Mode: inspect.RetryNone, State: Throttled, CallerTimeout: 300 * ms},
			{Service: "s", Endpoint: "f", AdmitRatio: 655, Mode: inspect.RetryNone, State: Throttled},
		}}),
		"report-mix": report(&Report{Origin: Origin{Member: "m"}, Rows: []ReportRow{
			{Service: "s", Health: 255, Sample: model.Sample{Endpoint: "e", AdmitRatio: 655, Mix: model.Mix{Plus: 42, SheddablePlus: 3, Sheddable: 40}, ShedsByClass: true}},
			{Service: "s", Health: 255, Sample: model.Sample{Endpoint: "f", AdmitRatio: model.AdmitAll, Mix: model.Mix{Plus: 127}}},
		}}),
		"verdicts-mix": verdicts(&Verdicts{Origin: Origin{Member: "m"}, Rows: []VerdictRow{
			{Service: "s", Endpoint: "e", AdmitRatio: 655, Mode: inspect.RetryNone, State: Throttled, Mix: model.Mix{Plus: 42, SheddablePlus: 3, Sheddable: 40}},
			{Service: "s", Endpoint: "f", AdmitRatio: model.AdmitAll, Mix: model.Mix{Sheddable: 1}},
		}}),
		"report-demand": report(&Report{Origin: Origin{Member: "m"}, Rows: []ReportRow{
			{Service: "s", Sample: model.Sample{Endpoint: "e", Flow: model.Flow{Denied: 3}, Place: model.Place{Target: 41}, Totals: model.Totals{ProbeDemand: 7}}},
		}}),
		"report-backlog": report(&Report{Origin: Origin{Member: "m"}, Rows: []ReportRow{
			{Service: "s", Sample: model.Sample{Endpoint: "e", Flow: model.Flow{Backlog: 300}}},
		}}),
		"verdicts-outage": verdicts(&Verdicts{Origin: Origin{Member: "m"}, Rows: []VerdictRow{
			{Service: "s", Endpoint: "e", Back: 3, Silent: 6, Outage: model.Outage{State: model.Unresponsive, ProbeChance: 655}},
		}}),
		"verdicts-own-callers": verdicts(&Verdicts{Origin: Origin{Member: "m"}, Rows: []VerdictRow{
			{Service: "s", Endpoint: "e", Spillover: 2.5, OwnCallers: 200},
		}}),
		"verdicts-release-rate": verdicts(&Verdicts{Origin: Origin{Member: "m"}, Rows: []VerdictRow{
			{Service: "s", Endpoint: "e", ReleaseRate: 1.25},
		}}),
		"report-quota-windows": report(&Report{Origin: Origin{Member: "m"}, Quotas: []QuotaRow{
			{Name: "p", Report: quota.Report{Opens: true}}, {Name: "q", Report: quota.Report{Windows: true}},
		}}),
		"report-quota-turns": report(&Report{Origin: Origin{Member: "m"}, Quotas: []QuotaRow{
			{Name: "p", Report: quota.Report{Held: true, Yields: true}}, {Name: "q", Report: quota.Report{Held: true, Yields: true, Urgency: 1500 * ms}},
		}}),
		"report-retry-budget": report(&Report{Origin: Origin{Member: "m"}, Quotas: []QuotaRow{{Name: "q", Report: quota.Report{
			Retries: quota.RetryReport{Lent: 1.5, Capacity: 2, Spent: 3, Borrowed: 4, Denied: 5, Request: 6, Waiting: 7},
		}}}}),
		"verdicts-retry-budget": verdicts(&Verdicts{Origin: Origin{Member: "m"}, Levels: []LevelRow{{Name: "q", Allocation: quota.Allocation{
			Retries: quota.RetryAllocation{Members: 1, Tokens: 2.5, Lent: 3.5, Spent: 4.5, Denied: 5.5, Allowance: 6, Request: 7},
		}}}}),
		"verdicts-quota-opens": verdicts(&Verdicts{Origin: Origin{Member: "m"}, Levels: []LevelRow{{Name: "q", Allocation: quota.Allocation{Opens: true}}}}),
		"verdicts-program":     verdicts(programVerdicts()),
		"report-full":          report(&Report{Origin: largestOrigin, Rows: []ReportRow{longestReportRow()}}),
		"verdicts-full":        verdicts(&Verdicts{Origin: largestOrigin, Age: MaxAge, Rows: []VerdictRow{longestVerdictRow()}}),
		"report-quotas": report(&Report{Origin: typicalVerdicts().Origin, Rows: typicalReport(1).Rows, Quotas: []QuotaRow{
			{Name: "openai/gpt-x/tokens", Report: quota.Report{
				Want: 8333.25, Next: 1, Urgent: true, Limit: 16666.666667, Burst: 1e5, Used: 7_812_345, Refused: 2000, Lately: 4100,
				Pause: 1500 * ms, HasLeft: true, Left: -41000, Unit: 2000,
			}},
			{Name: "rest", Report: quota.Report{}},
			{Name: "weather", Report: quota.Report{Want: .25, Next: 4, Limit: .000116, Burst: 1, Held: true, Safe: true, Used: 3}},
		}}),
		"report-quota-only": report(&Report{Origin: Origin{Member: "m"}, Quotas: []QuotaRow{{Name: "q", Report: quota.Report{HasLeft: true}}}}),
		"verdicts-quotas": verdicts(&Verdicts{Origin: typicalVerdicts().Origin, Levels: []LevelRow{
			{Name: "openai/gpt-x/tokens", Allocation: quota.Allocation{Level: 833.333333, Limit: 16666.666667, Others: 12.5, Spare: 3.25, Wanted: 33000}},
			{Name: "paused", Allocation: quota.Allocation{}},
			{Name: "unknown", Allocation: quota.Allocation{Level: maxAmount}},
		}}),
		"verdicts-max-age": verdicts(&Verdicts{Origin: Origin{Member: "m"}, Age: MaxAge, Rows: []VerdictRow{{Service: "s", Endpoint: "e"}}}),
	}
}

// encode encodes m, whichever kind of message it is.
func encode(m Message) ([]byte, error) { return appendMessage(nil, m) }

func appendMessage(dst []byte, m Message) ([]byte, error) {
	if m.Kind == KindReport {
		return AppendReport(dst, m.Report)
	}
	return AppendVerdicts(dst, m.Verdicts)
}

func mustEncode(t testing.TB, m Message) []byte {
	t.Helper()
	b, err := encode(m)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestGolden pins the bytes of version 1. A build that writes other bytes, or reads these
// differently, cannot share a cluster with existing members.
func TestGolden(t *testing.T) {
	dir := filepath.Join("testdata", fmt.Sprintf("v%d", Version))
	for name, m := range goldenMessages() {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(dir, name+".hex")
			got := mustEncode(t, m)
			if *update {
				if err := os.MkdirAll(dir, 0o755); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(file, []byte(hexLines(got)), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			want := readHex(t, file)
			if string(got) != string(want) {
				t.Errorf("encoded\n%swant\n%s", hexLines(got), hexLines(want))
			}
			back, skipped, err := decode(want)
			if err != nil || skipped {
				t.Fatalf("decode: skipped %v, error %v", skipped, err)
			}
			if !reflect.DeepEqual(back, m) {
				t.Errorf("decoded %+v\nwant %+v", back, m)
			}
		})
	}
}

// wantGolden compares a message with a file in testdata, which holds the bytes that running members
// send and expect. The flag -update creates a missing file, but never rewrites one.
func wantGolden(t *testing.T, name string, got []byte) {
	t.Helper()
	file := filepath.Join("testdata", name+".hex")
	if _, missing := os.Stat(file); *update && missing != nil {
		if err := os.WriteFile(file, []byte(hexLines(got)), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want := readHex(t, file); string(got) != string(want) {
		t.Errorf("%s is encoded as %x; want %x", name, got, want)
	}
}

// TestEveryFieldHasAGoldenFile fails if a field is added to a message, but to no golden file.
func TestEveryFieldHasAGoldenFile(t *testing.T) {
	set := map[string]bool{}
	markFields(set, "Message", reflect.ValueOf(goldenMessages()))
	markFields(set, "switchover.Message", reflect.ValueOf(goldenSwitchovers()))
	markFields(set, "healthcheck.Report", reflect.ValueOf(checkReport()))
	for _, notSent := range []string{"Implicit", "Place.Standby"} {
		delete(set, "Message.Report.Rows.Sample."+notSent)
	}
	for field, covered := range set {
		if !covered {
			t.Errorf("%s is zero in all golden files", field)
		}
	}
}

// markFields records for each exported field within v whether it has ever been other than zero.
func markFields(set map[string]bool, path string, v reflect.Value) {
	set[path] = set[path] || !v.IsZero()
	switch kind := v.Kind(); {
	case kind == reflect.Pointer && !v.IsNil():
		markFields(set, path, v.Elem())
	case kind == reflect.Slice, kind == reflect.Map:
		for _, element := range v.Seq2() {
			markFields(set, path, element)
		}
	case kind == reflect.Struct:
		for i := range v.NumField() {
			if field := v.Type().Field(i); field.IsExported() {
				markFields(set, path+"."+field.Name, v.Field(i))
			}
		}
	}
}

func hexLines(b []byte) string {
	var s strings.Builder
	for len(b) > 0 {
		n := min(32, len(b))
		fmt.Fprintf(&s, "%x\n", b[:n])
		b = b[n:]
	}
	return s.String()
}

func readHex(t testing.TB, file string) []byte {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	b, err := hex.DecodeString(strings.Join(strings.Fields(string(text)), ""))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestRowSize checks the row size on which the traffic estimates rest.
func TestRowSize(t *testing.T) {
	two := len(mustEncode(t, Message{Kind: KindReport, Report: typicalReport(2)}))
	four := len(mustEncode(t, Message{Kind: KindReport, Report: typicalReport(4)}))
	if row := (four - two) / 2; row < 40 || row > 60 {
		t.Errorf("a typical report row has %d bytes, want 40 to 60", row)
	}
}
