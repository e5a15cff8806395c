package records

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"log/slog"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
)

var began = time.Date(2026, 12, 15, 14, 2, 11, 250e6, time.UTC)

// record returns a record that uses every kind of field.
func record(n int) gossip.Incident {
	return gossip.Incident{
		Version: 1, ID: fmt.Sprintf("shop-1/%d", n), Member: "shop-1", Zone: "eu", Service: "payments", Endpoint: `a "b" <img src=x> {c}`,
		Shadow: true, Began: began, Ended: began.Add(90 * time.Second), FoundBy: inspect.SourceCluster, Decided: began.Add(250 * time.Millisecond),
		Evidence:         inspect.Evidence{Aggregator: "shop-2", State: "dim", Reporters: 5, Failures: 41, Outcomes: 60, Window: 2 * time.Second, Latency: 1200 * time.Millisecond, Baseline: 40 * time.Millisecond, Demand: 81.5},
		Override:         `freeze by ada until 2026-12-15T15:00:00Z: "carts = broken"`,
		LowestAdmitRatio: .05, Throttled: 42 * time.Second, Recovery: 12 * time.Second, Retries: inspect.RetryNone, BreakerOpen: time.Second, Ejected: 70 * time.Second, Fault: inspect.FaultHangs,
		Because:  []inspect.Blame{{Services: []string{"ledger", "fraud > (7) checks"}, Responses: 41}, {Responses: 3}, {Services: []string{`"quoted" store`}, Responses: 1}},
		Calls:    inspect.IncidentCalls{Wanted: 1200, Attempts: 1300, Failed: 400, Retries: 100, Refused: 9, ByBreaker: 9, Held: 1, Denied: 2, Diverted: 3},
		Would:    inspect.ShadowCalls{Refuse: inspect.Spared{OK: 1, Failed: 300}, Hold: inspect.Spared{OK: 2, Failed: 30}, Divert: 200, Miss: inspect.Missed{Sent: 50, Lost: 3}, ByClass: inspect.ClassCounts{Critical: 1, Sheddable: 300}},
		Borrowed: 3.5,
	}
}

// Records are found in the lines of every handler of slog, and in those of a file.
func TestFormats(t *testing.T) {
	want := record(1)
	file := want
	file.Course = []inspect.IncidentPoint{{At: time.Second, AdmitRatio: .5, Attempts: 10, Failed: 2}}
	logged := func(h func(io.Writer) slog.Handler, with ...any) string {
		var b strings.Builder
		slog.New(h(&b)).With(with...).LogAttrs(t.Context(), slog.LevelInfo, "gossip: record of an incident of an endpoint", incident.Attrs(&want)...)
		return b.String()
	}
	asJSON := func(w io.Writer) slog.Handler { return slog.NewJSONHandler(w, nil) }
	asText := func(w io.Writer) slog.Handler { return slog.NewTextHandler(w, nil) }
	grouped := func(w io.Writer) slog.Handler { return slog.NewJSONHandler(w, nil).WithGroup("lib") }
	groupedText := func(w io.Writer) slog.Handler { return slog.NewTextHandler(w, nil).WithGroup("lib") }
	enc := func(v any) string {
		b, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		return string(b) + "\n"
	}
	clash := []any{"service", "checkout", "version", "v1.2.3"} // common attributes of a program's logger
	for _, tt := range []struct {
		name, line string
		want       gossip.Incident
	}{
		{"file", enc(file), file},
		{"JSON", logged(asJSON), want},
		{"JSON with common attributes", logged(asJSON, clash...), want},
		{"JSON in a group", logged(grouped), want},
		{"text", logged(asText), want},
		{"text with common attributes", logged(asText, clash...), want},
		{"text in a group", logged(groupedText), want},
		{"slog's default", slogDefault(t, want), want},
		{"Docker", enc(map[string]string{"log": logged(asJSON), "stream": "stderr"}), want},
		{"Docker, text", enc(map[string]string{"log": logged(asText), "stream": "stderr"}), want},
		{"containerd", "2026-12-15T14:03:51.1Z stderr F " + logged(asJSON), want},
		{"kubectl logs --prefix", "[pod/shop-{1}/main] " + logged(asText), want},
	} {
		var s Set
		if err := s.Read("log", strings.NewReader("a line\n"+tt.line+"another, service=x\n")); err != nil || s.Broken > 0 {
			t.Errorf("%s: %v, %v", tt.name, err, s.FirstBroken)
		}
		if all := s.All(); len(all) != 1 || !reflect.DeepEqual(all[0], tt.want) {
			t.Errorf("%s:\n%+v\nwant\n%+v\nfrom %s", tt.name, all, tt.want, tt.line)
		}
	}
}

// Services and endpoints may have any names, which slog quotes only if it must.
func TestOddNames(t *testing.T) {
	for _, name := range []string{"`a`", "'b'", `"c"`, "100%d", "a=b", "lowest_phi=1", "{d}", `e\`, "f\tg\n", "ü 日本", "\u200b", "-", "//", "[h]"} {
		r := record(1)
		r.Service, r.Endpoint = name, name+name
		var text, js bytes.Buffer
		for _, h := range []slog.Handler{slog.NewTextHandler(&text, nil), slog.NewJSONHandler(&js, nil)} {
			slog.New(h).LogAttrs(t.Context(), slog.LevelInfo, "gossip: record of an incident of an endpoint", incident.Attrs(&r)...)
		}
		for _, line := range []string{text.String(), js.String(), slogDefault(t, r)} {
			var s Set
			if err := s.Read("log", strings.NewReader(line)); err != nil {
				t.Fatal(err)
			}
			if all := s.All(); len(all) != 1 || !reflect.DeepEqual(all[0], r) {
				t.Errorf("%q is not read from %s", name, line)
			}
		}
	}
}

// Some releases wrote the phrase of a cause to text logs, instead of its name.
func TestCauseInATextLog(t *testing.T) {
	r := record(1)
	r.Cause = "health_check"
	line := slogDefault(t, r)
	if !strings.Contains(line, "cause=health_check") {
		t.Fatalf("the name of the cause is missing from %s", line)
	}
	for _, cause := range []string{"health_check", `"failing the health check"`} {
		var s Set
		if err := s.Read("log", strings.NewReader(strings.Replace(line, "health_check", cause, 1))); err != nil {
			t.Fatal(err)
		}
		if all := s.All(); len(all) != 1 || all[0].Cause != r.Cause {
			t.Errorf("%s is read as %+v", cause, all)
		}
	}
}

// slogDefault returns the line that a program writes which has never configured slog.
func slogDefault(t *testing.T, r gossip.Incident) string {
	var b strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&b)
	slog.Default().LogAttrs(t.Context(), slog.LevelInfo, "gossip: record of an incident of an endpoint", incident.Attrs(&r)...)
	return b.String()
}

// TestUntidy reads lines that are truncated, duplicated, or from a later release.
func TestUntidy(t *testing.T) {
	line := func(r any) string {
		b, err := json.Marshal(r)
		if err != nil {
			t.Fatal(err)
		}
		return string(b) + "\n"
	}
	one, two := record(1), record(2)
	withCourse := one
	withCourse.Course = []inspect.IncidentPoint{{At: time.Second, AdmitRatio: 1}}
	wrong := record(3)
	wrong.Ended = wrong.Began.Add(-time.Hour)
	absurd := record(4)
	absurd.Course = []inspect.IncidentPoint{{At: time.Second, Attempts: 1e300}}
	later := strings.Replace(line(record(5)), `"version":1`, `"version":2,"new":{"a":[1]}`, 1)
	newField := strings.Replace(line(two), `"version":1`, `"version":1,"new":{"a":[1]}`, 1)
	newField = strings.Replace(newField, `"found_by":"cluster"`, `"found_by":"somebody new"`, 1)
	log := line(one) + line(withCourse) + line(one) + newField + later + line(wrong) + line(absurd) + "\x00\xff\n" + strings.TrimSpace(line(record(6)))[:200]

	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	if _, err := io.WriteString(z, log); err != nil {
		t.Fatal(err)
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	for name, in := range map[string]io.Reader{"plain": strings.NewReader(log), "gzip": &packed} {
		var s Set
		if err := s.Read(name, in); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		all := s.All()
		if len(all) != 3 || len(all[0].Course) != 1 || all[1].ID != two.ID || all[1].FoundBy != inspect.SourceCluster || all[2].Course != nil {
			t.Errorf("%s: %+v", name, all)
		}
		if s.Duplicates != 2 || s.Later != 1 || s.Broken != 2 || !strings.Contains(s.FirstBroken.Error(), "line 6: the record is damaged") {
			t.Errorf("%s: %d again, %d later, %d broken: %v", name, s.Duplicates, s.Later, s.Broken, s.FirstBroken)
		}
	}
}

// TestTornGzip checks that a truncated compressed log is read up to the truncation.
func TestTornGzip(t *testing.T) {
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	e := json.NewEncoder(z)
	for i := range 1000 {
		if err := e.Encode(record(i)); err != nil {
			t.Fatal(err)
		}
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	var s Set
	err := s.Read("old.gz", bytes.NewReader(packed.Bytes()[:packed.Len()/2]))
	if n := len(s.All()); err == nil || !strings.Contains(err.Error(), "cannot read old.gz from line") || n == 0 || n == 1000 {
		t.Errorf("%d records, %v", n, err)
	}
}

func FuzzRead(f *testing.F) {
	b, err := json.Marshal(record(1))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(string(b))
	f.Add(criEntry("stderr", string(b[:50]), false) + criEntry("stdout", "", true) + criEntry("stderr", string(b[50:]), true))
	f.Add("2026-12-15T14:03:51Z stderr P\n2026-12-15T14:03:51Z stderr F:x")
	f.Add(`{"log":"{\"lowest_","stream":"stdout"}` + "\n" + `{"log":"phi\":1}\n","stream":"stdout"}`)
	f.Add("{}{\n\n} [\n1] {")
	f.Add("INFO x version=1 lowest_phi=.5 service=a began=2026-12-15T14:03:51Z calls.wanted=\"1")
	f.Add(`{"log":"{\"lowest_phi\":1}"}`)
	f.Add(`1700,"{""version"":1,""id"":""a"",""lowest_phi"":1}"`)
	f.Add("[\n{\"found_by\": [\r\n\"\xff\xfe")
	f.Fuzz(func(t *testing.T, log string) {
		var s Set
		_ = s.Read("log", strings.NewReader(log)) // it may be no text, or a broken archive
		for _, r := range s.All() {
			if r.Service == "" || r.Ended.Before(r.Began) || !(r.LowestAdmitRatio >= 0 && r.LowestAdmitRatio <= 1) || r.FoundBy > inspect.SourceOperator {
				t.Errorf("%+v", r)
			}
		}
	})
}
