package wire

import (
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
)

// TestNewerMinor decodes what a later release of the same major version may write: unknown
// sections, and longer rows and origins.
func TestNewerMinor(t *testing.T) {
	longOrigin := section(tagOrigin, 1, 'm', 5, 7, 0xde, 0xad)
	row := verdictRow("e", 1, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10)
	full := append(slices.Clone(row), 11, 12, 13, 1, 1, 'z', 100, 14, 0, 0, 15, 16)
	unheard := append(make([]byte, 30), 0xff, 0xff, 0xff) // leaves space for fields that may be added
	longRow := slices.Concat(full, unheard)
	unknown := slices.Concat(section(9, 1, 2, 3), section(9), section(300, make([]byte, 200)...))
	want := &Verdicts{
		Origin: Origin{Member: "m", Incarnation: 5, Seq: 7},
		Rows: []VerdictRow{
			{
				Service: "s", Endpoint: "e", AdmitRatio: model.AdmitAll - 1, Mode: inspect.RetryRatio, State: Throttled,
				Baseline: 3 * us, SlowFrom: 4 * us, Latency: 5 * us, Window: 6 * us,
				Demand: 7, Reporters: 8, Failures: 9, Outcomes: 10, Failing: 11, Pushback: 12 * us,
				Policy: 15, Drift: 16,
			},
			{Service: "s", Endpoint: "f", AdmitRatio: model.AdmitAll},
		},
	}
	plain := section(tagOrigin, 1, 'm', 5, 7)
	for name, in := range map[string][]byte{
		"longer origin":    verdicts(longOrigin, service("s", full, verdictRow("f"))),
		"longer row":       verdicts(plain, service("s", longRow, verdictRow("f"))),
		"unknown sections": verdicts(plain, service("s", full, verdictRow("f")), unknown),
		"all":              verdicts(longOrigin, service("s", longRow, slices.Concat(verdictRow("f"), unheard)), unknown),
	} {
		t.Run(name, func(t *testing.T) {
			m, skipped, err := decode(in)
			if err != nil {
				t.Fatal(err)
			}
			if !skipped {
				t.Error("nothing skipped")
			}
			if !reflect.DeepEqual(m.Verdicts, want) {
				t.Errorf("got %+v\nwant %+v", m.Verdicts, want)
			}
		})
	}
}

func TestNewerMinorReport(t *testing.T) {
	want := Message{Kind: KindReport, Report: typicalReport(1)}
	row := &codec{}
	want.Report.Rows[0].fields(row)
	in := report(
		section(tagOrigin, append(block([]byte("web-7f9c-k2x4q")...), 1, 0xe7, 0xf8, 2, 99)...),
		service("payments", append(append(row.b, make([]byte, 30)...), 0xff, 0xff)),
		section(77, 1),
	)
	m, skipped, err := decode(in)
	if err != nil || !skipped {
		t.Fatalf("skipped %v, error %v", skipped, err)
	}
	if !reflect.DeepEqual(m, want) {
		t.Errorf("got %+v\nwant %+v", m, want)
	}
}

// TestOlderMinor decodes rows of earlier releases: without optional fields, and with the first
// of them.
func TestOlderMinor(t *testing.T) {
	for n, optional := range [][]byte{{}, {11}, {11, 12}, {0, 12}} {
		m, skipped, err := decode(verdicts(origin, service("s", append(verdictRow("e", 1), optional...))))
		if err != nil || skipped {
			t.Fatalf("%d: skipped %v, error %v", n, skipped, err)
		}
		want := VerdictRow{Service: "s", Endpoint: "e", AdmitRatio: model.AdmitAll - 1}
		if len(optional) > 0 {
			want.Failing = uint64(optional[0])
		}
		if len(optional) > 1 {
			want.Pushback = time.Duration(optional[1]) * us
		}
		if got := m.Verdicts.Rows[0]; !reflect.DeepEqual(got, want) {
			t.Errorf("%d: got %+v\nwant %+v", n, got, want)
		}
	}
}

// TestOlderZones decodes rows with zones from the time before a policy followed them. It checks
// that rows which end in a policy of zero or in half a zone are refused.
func TestOlderZones(t *testing.T) {
	zones := append(verdictRow("e"), 0, 0, 0, 2, 1, 'y', 100, 14, 1, 'z', 0, 0)
	for name, c := range map[string]struct {
		row  []byte
		want VerdictRow
		ok   bool
	}{
		"no policy":      {zones, VerdictRow{}, true},
		"policy":         {append(slices.Clone(zones), 0, 0, 5), VerdictRow{Policy: 5}, true},
		"both":           {append(slices.Clone(zones), 0, 0, 5, 6), VerdictRow{Policy: 5, Drift: 6}, true},
		"drift":          {append(slices.Clone(zones), 0, 0, 0, 6), VerdictRow{Drift: 6}, true},
		"zero":           {append(slices.Clone(zones), 0), VerdictRow{}, false},
		"zeros":          {append(slices.Clone(zones), 0, 0, 5, 0), VerdictRow{}, false},
		"half a zone":    {zones[:len(zones)-1], VerdictRow{}, false},
		"a large policy": {append(slices.Clone(zones), 0, 0, 0x80, 0x80, 0x80, 0x80, 0x10), VerdictRow{}, false},
	} {
		m, skipped, err := decode(verdicts(origin, service("s", c.row)))
		if (err == nil) != c.ok {
			t.Errorf("%s: skipped %v, error %v", name, skipped, err)
		}
		if !c.ok {
			continue
		}
		want := c.want
		want.Service, want.Endpoint, want.AdmitRatio = "s", "e", model.AdmitAll
		if got := m.Verdicts.Rows[0]; !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v\nwant %+v", name, got, want)
		}
	}
}

// TestRetiredFields decodes messages of earlier releases that have values in retired fields. Everything
// else is used.
func TestRetiredFields(t *testing.T) {
	files, err := filepath.Glob("testdata/retired/*.hex")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	messages := goldenMessages()
	messages["verdicts-relief"] = Message{Kind: KindVerdicts, Verdicts: &Verdicts{Origin: Origin{Member: "m"}, Rows: []VerdictRow{
		{Service: "s", Endpoint: "e", AdmitRatio: model.AdmitAll}, {Service: "s", Endpoint: "f", AdmitRatio: model.AdmitAll},
	}}}
	for _, file := range files {
		want := messages[strings.TrimSuffix(filepath.Base(file), ".hex")]
		if want.Report != nil {
			for i := range want.Report.Rows {
				want.Report.Rows[i].Policy = 0
			}
		} else {
			for i := range want.Verdicts.Rows {
				want.Verdicts.Rows[i].Policy, want.Verdicts.Rows[i].Drift = 0, 0
			}
		}
		if m, skipped, err := decode(readHex(t, file)); err != nil || !skipped || !reflect.DeepEqual(m, want) {
			t.Errorf("%s: skipped %t, %v, %+v\nwant %+v", file, skipped, err, m, want)
		}
	}
}

// TestReleasedMessages decodes messages as the last release encodes them, with values in the fields that are
// now written as zero.
func TestReleasedMessages(t *testing.T) {
	files, err := filepath.Glob("testdata/released/*.hex")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	for _, file := range files {
		want := goldenMessages()[strings.TrimSuffix(filepath.Base(file), ".hex")]
		if m, err := Decode(readHex(t, file)); err != nil || !reflect.DeepEqual(m, want) {
			t.Errorf("%s: %v, %+v\nwant %+v", file, err, m, want)
		}
	}
}

// TestLimits checks that a value too large or too precise for the format is written as the
// nearest one that fits.
func TestLimits(t *testing.T) {
	huge := time.Duration(1<<63 - 1)
	r := &Report{Origin: Origin{Member: "m"}, Rows: []ReportRow{{Service: "s", Sample: model.Sample{
		Endpoint: "e", Timeout: huge,
		Totals: model.Totals{Demand: 1<<64 - 1, OKLatency: huge},
	}}}}
	m, err := Decode(mustEncode(t, Message{Kind: KindReport, Report: r}))
	if err != nil {
		t.Fatal(err)
	}
	got := m.Report.Rows[0]
	if got.Timeout != MaxSpan || got.Totals.Demand != MaxCount || got.Totals.OKLatency != MaxSum {
		t.Errorf("got %+v", got)
	}
	v := &Verdicts{Origin: Origin{Member: "m"}, Age: huge}
	if m, err = Decode(mustEncode(t, Message{Kind: KindVerdicts, Verdicts: v})); err != nil || m.Verdicts.Age != MaxAge {
		t.Errorf("age %v, error %v", m.Verdicts.Age, err)
	}
}

// TestMinRows checks that the shortest rows have the length that countRows assumes.
func TestMinRows(t *testing.T) {
	var w codec
	(&ReportRow{Health: 255, Sample: model.Sample{Endpoint: "e", AdmitRatio: model.AdmitAll}}).fields(&w)
	if len(w.b) != minReportRow {
		t.Errorf("the shortest report row has %d bytes, not %d", len(w.b), minReportRow)
	}
	w.b = nil
	(&VerdictRow{Endpoint: "e", AdmitRatio: model.AdmitAll}).fields(&w)
	if len(w.b) != minVerdictRow {
		t.Errorf("the shortest verdict row has %d bytes, not %d", len(w.b), minVerdictRow)
	}
}
