package records

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
)

func enc(t *testing.T, v any, indent string) string {
	t.Helper()
	b, err := json.MarshalIndent(v, "", indent)
	if indent == "" {
		b, err = json.Marshal(v)
	}
	if err != nil {
		t.Fatal(err)
	}
	return string(b) + "\n"
}

// logged returns the line of a record in a log. The way, if there is one, is how a logger writes times and durations.
func logged(t *testing.T, r *gossip.Incident, text bool, way func(slog.Value) slog.Value) string {
	t.Helper()
	var b strings.Builder
	o := &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if way != nil {
			a.Value = way(a.Value)
		}
		return a
	}}
	var h slog.Handler = slog.NewJSONHandler(&b, o)
	if text {
		h = slog.NewTextHandler(&b, o)
	}
	slog.New(h).LogAttrs(t.Context(), slog.LevelInfo, "gossip: record of an incident of an endpoint", incident.Attrs(r)...)
	return b.String()
}

func row(t *testing.T, comma rune, cells ...string) string {
	t.Helper()
	var b strings.Builder
	w := csv.NewWriter(&b)
	w.Comma = comma
	if err := w.Write(cells); err != nil {
		t.Fatal(err)
	}
	w.Flush()
	return b.String()
}

// TestSaved reads the same records from files as people, consoles and log stores save them.
func TestSaved(t *testing.T) {
	want := []gossip.Incident{record(1), record(2), record(3)}
	want[1].Course = []inspect.IncidentPoint{{At: time.Second, AdmitRatio: .5, Attempts: 10, Failed: 2}, {At: 2 * time.Second, AdmitRatio: 1}}
	want[1].Service, want[2].Service = `café "1"; 2, 3`, "日本"
	var lines, texts, semicolons, pretty, mac string
	var grafana, elastic, loki []any
	var journal, listed string
	logs := []gossip.Incident{want[0], want[1], want[2]}
	for i := range want {
		logs[i].Course = nil
		line := enc(t, want[i], "")
		lines += line
		mac += strings.Replace(line, "\n", "\r", 1)
		pretty += enc(t, want[i], "\t")
		text, js := logged(t, &want[i], true, nil), logged(t, &want[i], false, nil)
		texts += row(t, ',', "1700000000", text, "shop-1")
		semicolons += row(t, ';', "1700000000", js, "shop-1")
		grafana = append(grafana, map[string]any{"line": js, "timestamp": "1700000000", "fields": map[string]any{"lowest_phi": "0.05", "calls_wanted": "12"}})
		elastic = append(elastic, map[string]any{"_id": "x", "_source": map[string]any{"message": text}, "fields": map[string]any{"lowest_phi": []float64{.05}}})
		var coloured []int // as journalctl writes a message with colours
		for _, b := range []byte("\x1b[32mINFO\x1b[0m " + text) {
			coloured = append(coloured, int(b))
		}
		journal += enc(t, map[string]any{"MESSAGE": coloured, "PRIORITY": "6"}, "")
		lists := map[string][]string{}
		for name, value := range flat(t, &want[i]) {
			lists[name] = []string{value}
		}
		listed += enc(t, map[string]any{"_id": "x", "fields": lists}, "")
		loki = append(loki, []string{"1700000000", enc(t, map[string]string{"log": js}, "")})
	}
	for name, tt := range map[string]struct {
		file string
		want []gossip.Incident
	}{
		"the answer of a console":            {enc(t, want, ""), want},
		"the same for people":                {enc(t, want, "  "), want},
		"a record over several lines each":   {pretty, want},
		"a list with a record a line":        {"[\n" + strings.ReplaceAll(lines, "}\n", "},\n") + "]", want},
		"what jq -C prints":                  {strings.NewReplacer("{", "\x1b[1;39m{", "\":", "\"\x1b[0m:", ",\n", "\x1b[0m,\n").Replace(pretty), want},
		"old line ends":                      {mac, want},
		"a download from Grafana":            {enc(t, grafana, ""), logs},
		"an answer of Elasticsearch":         {enc(t, map[string]any{"hits": map[string]any{"hits": elastic}}, " "), logs},
		"an answer of Loki":                  {enc(t, map[string]any{"data": map[string]any{"result": []any{map[string]any{"values": loki}}}}, ""), logs},
		"journalctl -o json, with colours":   {journal, logs},
		"fields that are lists":              {listed, logs},
		"CSV with lines of text":             {texts, logs},
		"CSV with semicolons and JSON":       {semicolons, logs},
		"after a line that looks unfinished": {"{\"a\": [\n{\n" + pretty, want},
		"after half a record":                {lines[:300] + lines, want},
	} {
		for code, e := range map[string]encoding.Encoding{
			"UTF-8": unicode.UTF8, "UTF-8 with a mark": unicode.UTF8BOM,
			"UTF-16":                       unicode.UTF16(unicode.LittleEndian, unicode.UseBOM),
			"UTF-16, the other way around": unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
		} {
			file, err := e.NewEncoder().String(tt.file)
			if err != nil {
				t.Fatal(err)
			}
			var s Set
			if err := s.Read("saved", strings.NewReader(file)); err != nil {
				t.Errorf("%s, %s: %v", name, code, err)
			}
			if got := s.All(); !reflect.DeepEqual(got, tt.want) {
				t.Errorf("%s, %s: %v\n%+v\nwant\n%+v", name, code, s.FirstBroken, got, tt.want)
			}
			if half := name == "after half a record"; s.Duplicates != 0 || (s.Broken > 0) != half {
				t.Errorf("%s, %s: %d again, %d broken: %v", name, code, s.Duplicates, s.Broken, s.FirstBroken)
			}
		}
	}
}

// TestUnits reads records from loggers that write times and durations as numbers of some unit.
func TestUnits(t *testing.T) {
	number := func(unit time.Duration) func(slog.Value) slog.Value {
		return func(v slog.Value) slog.Value {
			switch v.Kind() {
			case slog.KindTime:
				return slog.Float64Value(float64(v.Time().UnixMicro()) / float64(unit/time.Microsecond))
			case slog.KindDuration:
				return slog.Float64Value(float64(v.Duration()) / float64(unit))
			default:
				return v
			}
		}
	}
	words := func(layout string) func(slog.Value) slog.Value {
		return func(v slog.Value) slog.Value {
			switch v.Kind() {
			case slog.KindTime:
				return slog.StringValue(v.Time().Format(layout))
			case slog.KindDuration:
				return slog.StringValue(v.Duration().String())
			default:
				return v
			}
		}
	}
	want := record(1)
	for name, way := range map[string]func(slog.Value) slog.Value{
		"seconds": number(time.Second), "milliseconds": number(time.Millisecond), "zap": words("2006-01-02T15:04:05.000Z0700"),
		"with a space": words("2006-01-02 15:04:05.999Z07:00"), "words": words("2006-01-02 15:04:05.999999999 -0700 MST"),
	} {
		for _, text := range []bool{false, true} {
			var s Set
			line := logged(t, &want, text, way)
			if err := s.Read("log", strings.NewReader(line)); err != nil {
				t.Fatal(err)
			}
			if got := s.All(); len(got) != 1 || !reflect.DeepEqual(got[0], want) {
				t.Errorf("%s: %v\n%+v\nwant\n%+v\nfrom %s", name, s.FirstBroken, got, want, line)
			}
		}
	}

	// Was the endpoint throttled for 300 s or for 300 ms of the 10 minutes?
	unclear := record(2)
	unclear.Ended = unclear.Began.Add(10 * time.Minute)
	unclear.Throttled, unclear.Recovery, unclear.BreakerOpen, unclear.Ejected, unclear.Evidence = 300*time.Second, 0, 0, 0, inspect.Evidence{}
	var s Set
	if err := s.Read("log", strings.NewReader(logged(t, &unclear, false, number(time.Second)))); err != nil || len(s.All()) != 0 || s.Broken != 1 || !strings.Contains(s.FirstBroken.Error(), "seconds, milliseconds") {
		t.Errorf("%v, %v, %+v", err, s.FirstBroken, s.All())
	}
}

// TestPacked reads records from a file in an archive, and refuses what the standard library cannot unpack.
func TestPacked(t *testing.T) {
	archive := func(name, content string) string {
		var b bytes.Buffer
		z := zip.NewWriter(&b)
		w, err := z.Create(name)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(w, content); err != nil {
			t.Fatal(err)
		}
		if err := z.Close(); err != nil {
			t.Fatal(err)
		}
		return b.String()
	}
	line := enc(t, record(1), "")
	deep := line
	for range 6 {
		deep = archive("log.zip", deep)
	}
	bz, err := base64.StdEncoding.DecodeString(bzipped)
	if err != nil {
		t.Fatal(err)
	}
	latin, err := charmap.Windows1252.NewEncoder().String(strings.Replace(line, `"payments"`, `"café"`, 1))
	if err != nil {
		t.Fatal(err)
	}
	for name, tt := range map[string]struct {
		file    string
		n       int
		problem string
	}{
		"zip":                         {archive("app.log", line), 1, ""},
		"zip in zip":                  {archive("a.zip", archive("app.log", line)), 1, ""},
		"bzip2":                       {string(bz), 1, ""},
		"xz":                          {"\xfd7zXZ\x00\x00", 0, "xz -dc FILE | murmurctl"},
		"zstd":                        {"\x28\xb5\x2f\xfd\x00", 0, "zstd -dc FILE | murmurctl"},
		"spreadsheet":                 {archive("[Content_Types].xml", "<Types/>"), 0, "save it as plain text or CSV"},
		"too deep":                    {deep, 0, "unpack it first"},
		"a web page":                  {"<!DOCTYPE html>\n<html lang=\"en\">", 0, "is a web page, perhaps one to log in. The records are at api/v1/incidents"},
		"a snapshot":                  {`{"seq":12,"at":"2026-12-15T14:02:11Z"}`, 0, "is a snapshot of a console. The records are at"},
		"its health":                  {`{"mode":"coordinated","reason":"4 members"}`, 0, "is the health of a console"},
		"its members":                 {"[\n  {\n    \"name\": \"web-1\",\n    \"addr\": \"10.0.0.7:7960\"", 0, "is the list of members of a console"},
		"its endpoints":               {`[{"service":"payments","name":"eu","phi":0,`, 0, "is the list of endpoints or decisions of a console"},
		"its history":                 {`{"without":0,"series":[]}`, 0, "is the history of a console"},
		"its overrides":               {`{"cluster":"shop","overrides":[]}`, 0, "is the list of overrides of a console"},
		"broken zip":                  {"PK\x03\x04", 0, "zip: not a valid zip file"},
		"tar":                         {tarred(t, "\x1f\x8b\x08"), 0, "tar -xf"},
		"tar with text":               {tarred(t, line), 1, ""},
		"PDF":                         {"%PDF-1.4\n1 0 obj", 0, "application/pdf"},
		"a code page":                 {latin, 0, "convert it first, as in iconv"},
		"a code page in text":         {strings.ReplaceAll(logged(t, new(record(1)), true, nil), "payments", "\"caf\xe9\""), 0, "convert it first, as in iconv"},
		"a number that is missing":    {strings.Replace(line, `"dimmed":42000000000`, `"dimmed":null`, 1), 0, `dimmed is ""`},
		"a field that may be missing": {strings.Replace(line, `"zone":"eu"`, `"zone":null,"would":null`, 1), 1, ""},
		"floats":                      {strings.Replace(line, `"wanted":1200`, `"wanted":1200.0`, 1), 1, ""},
		"after a crash":               {strings.Repeat("\x00", 5000) + line, 1, ""},
		"a text without any":          {"hello\n", 0, ""},
		"an empty file":               {"", 0, ""},
		"cut off within a sum":        {logged(t, new(record(1)), true, nil)[:900], 0, "cut off"},
	} {
		var s Set
		err := s.Read("saved", strings.NewReader(tt.file))
		if err == nil {
			err = s.FirstBroken
		}
		if len(s.All()) != tt.n || (err == nil) != (tt.problem == "") || err != nil && !strings.Contains(err.Error(), tt.problem) {
			t.Errorf("%s: %d records, %v", name, len(s.All()), err)
		}
	}
}

// tarred returns a tar archive with one file.
func tarred(t *testing.T, content string) string {
	t.Helper()
	var b strings.Builder
	w := tar.NewWriter(&b)
	if err := w.WriteHeader(&tar.Header{Name: "app.log", Mode: 0o600, Size: int64(len(content)), Format: tar.FormatUSTAR}); err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(w, content); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// TestJoined reads files that were made of several kinds. What cannot be read must not go unnoticed.
func TestJoined(t *testing.T) {
	one, two := enc(t, record(1), ""), enc(t, record(2), "")
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(two)
	if err != nil {
		t.Fatal(err)
	}
	var packed strings.Builder
	z := gzip.NewWriter(&packed)
	if _, err := io.WriteString(z, two); err != nil {
		t.Fatal(err)
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	for name, tt := range map[string]struct{ file, problem string }{
		"UTF-16 after UTF-8":        {one + wide, "a part of it is in UTF-16"},
		"UTF-8 after UTF-16":        {wide + one, "a part of it is in UTF-16"},
		"the same, shifted by half": {wide + "\n" + one, "a part of it is in UTF-16"},
		"gzip after text":           {one + packed.String(), "compressed data follows text"},
		"text after gzip":           {packed.String() + one, "something else follows the compressed text"},
	} {
		var s Set
		err := s.Read("saved", strings.NewReader(tt.file))
		if err == nil {
			err = s.FirstBroken
		}
		if len(s.All()) != 1 || err == nil || !strings.Contains(err.Error(), tt.problem) {
			t.Errorf("%s: %d records, %v", name, len(s.All()), err)
		}
	}
}

// TestLongLine skips a line that is too long, and says so if it had a record.
func TestLongLine(t *testing.T) {
	for _, sign := range []string{"lowest_phi", ""} {
		var s Set
		long := io.MultiReader(strings.NewReader(sign), io.LimitReader(zeros{}, maxLine), strings.NewReader("\n"+enc(t, record(1), "")))
		if err := s.Read("log", long); err != nil || len(s.All()) != 1 || (s.Broken == 1) != (sign != "") {
			t.Errorf("%q: %v, %v, %d records", sign, err, s.FirstBroken, len(s.All()))
		}
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = '0'
	}
	return len(p), nil
}

// bzipped is a record compressed by bzip2, which the standard library only reads.
const bzipped = "QlpoOTFBWSZTWf/wQ1AAAKjbgAIQUAf/EAQQv+/fqjAA2JhqnlNqan6p5G1T1GgaD1AyPUKaanqbUNAADRoAASppMEIMmEM0QzUGSG9QPBEBEBBAQUdrCUufX5xNYuTb7PS5mjpkNnvnFKNyeu6xIoMrWXNWZGJM0tXSpBirzBmKZQbEzEGsG8CBQEHOJkKAcKB4vOoL8L3krdNSWX5/0h8KhKRGVlBbkYhQSDRaOZYQBudpXWUlgvMEz47lR+FXzCVMThNM2uRdDB3IjpW478eN7bGjfqSNiki01kkQNJIIZWBQoBUBrYYmCgRCM31jnfi7kinChIf/ghqA"

// TestWithoutInfo reads a log that lacks the level at which records are written.
func TestWithoutInfo(t *testing.T) {
	page, err := os.ReadFile("../../../../../docs/reference.md")
	if err != nil {
		t.Fatal(err)
	}
	if w := warnings[0]; !strings.Contains(string(page), string(w)) { // the others are of earlier releases
		t.Errorf("the log has no line with %q any more", w)
	}
	const line = `level=WARN msg="gossip: the cluster lets only part of the calls to an endpoint through" service=payments endpoint=eu`
	for name, text := range map[string]string{
		"text": line, "behind a prefix": "checkout-1  | " + line, "in JSON": fmt.Sprintf("{\n\"log\": %q\n}", line), "a record": enc(t, record(1), ""), "another line": "hello",
	} {
		var s Set
		if err := s.Read("log", strings.NewReader(text+"\n")); err != nil {
			t.Fatal(err)
		}
		if told := s.WarningCount == 1; told != strings.Contains(text, "WARN") || s.WarningCount > 1 {
			t.Errorf("%s: %d lines tell of trouble", name, s.WarningCount)
		}
	}
}
