package records

import (
	"fmt"
	"io"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
)

// runtimes format one part of a line as a container runtime does.
var runtimes = map[string]func(t *testing.T, stream, part string, last bool) string{
	"CRI": func(_ *testing.T, stream, part string, last bool) string { return criEntry(stream, part, last) },
	"CRI with CRLF and a prefix": func(_ *testing.T, stream, part string, last bool) string {
		return "pods/shop/0.log:" + strings.ReplaceAll(criEntry(stream, part, last), "\n", "\r\n")
	},
	"Docker": func(t *testing.T, stream, part string, last bool) string {
		if last {
			part += "\n"
		}
		return dockerEntry(t, stream, part)
	},
}

func criEntry(stream, part string, last bool) string {
	tag := "P"
	if last {
		tag = "F"
	}
	return fmt.Sprintf("2026-12-15T14:03:51.000000001+01:00 %s %s %s\n", stream, tag, part)
}

func dockerEntry(t *testing.T, stream, log string) string {
	return strings.TrimSpace(enc(t, map[string]string{"log": log, "stream": stream, "time": "2026-12-15T14:03:51Z"}, "")) + "\n"
}

// recordLine returns the log line of a record, with some padding before it and without a line feed.
func recordLine(t *testing.T, r gossip.Incident, text bool, padding int) string {
	var b strings.Builder
	var h slog.Handler = slog.NewJSONHandler(&b, nil)
	if text {
		h = slog.NewTextHandler(&b, nil)
	}
	// The time is fixed because JSON omits its trailing zeros, and tests need lines of the same length.
	entry := slog.NewRecord(time.Date(2026, 12, 15, 14, 3, 51, 123456789, time.UTC), slog.LevelInfo, "gossip: record of an incident of an endpoint", 0)
	entry.AddAttrs(slog.String("padding", strings.Repeat("x", padding)))
	entry.AddAttrs(incident.Attrs(&r)...)
	if err := h.Handle(t.Context(), entry); err != nil {
		t.Fatal(err)
	}
	return strings.TrimSuffix(b.String(), "\n")
}

func wantRecords(t *testing.T, log string, want ...gossip.Incident) {
	t.Helper()
	var s Set
	if err := s.Read("log", strings.NewReader(log)); err != nil || s.Broken+s.TooLong > 0 || !reflect.DeepEqual(s.All(), want) {
		t.Errorf("got %d of %d records, or other ones: %v, %v", len(s.All()), len(want), err, s.FirstBroken)
	}
}

// Two records are written to stdout and stderr at once, and complete lines of other origins come
// between their parts.
func TestSplitLines(t *testing.T) {
	for name, format := range runtimes {
		for _, text := range []bool{false, true} {
			for _, size := range []int{7, 100, 333, dockerPartSize} {
				t.Run(fmt.Sprintf("%s/text=%v/%d", name, text, size), func(t *testing.T) {
					var parts [2][][]byte
					for i := range parts {
						parts[i] = slices.Collect(slices.Chunk([]byte(recordLine(t, record(i), text, max(2*size-500, 0))), size))
					}
					var log strings.Builder
					for n := range parts[0] {
						for i, stream := range []string{"stdout", "stderr"} {
							log.WriteString(format(t, stream, string(parts[i][n]), n == len(parts[i])-1))
						}
						log.WriteString("another line\n")
					}
					log.WriteString(format(t, "stderr", recordLine(t, record(2), text, 0), true))
					wantRecords(t, log.String(), record(0), record(1), record(2))
				})
			}
		}
	}
}

func TestSplitAtEveryByte(t *testing.T) {
	want := record(1)
	want.Zone = "Zürich"
	line := "\x1b[32mINFO\x1b[0m " + strings.Replace(recordLine(t, want, true, 0), "service=", "\x1b[2mservice=\x1b[0m", 1)
	for i := range len(line) + 1 {
		wantRecords(t, criEntry("stderr", line[:i], false)+criEntry("stderr", line[i:], true), want)
	}
}

func TestLineWithoutLastPart(t *testing.T) {
	line := recordLine(t, record(1), false, 0)
	wantRecords(t, criEntry("stderr", line[:50], false)+criEntry("stderr", line[50:], false), record(1))

	var s Set
	log := "a line\n" + criEntry("stderr", line[:50], false) + criEntry("stderr", line[50:len(line)-50], false)
	if err := s.Read("log", strings.NewReader(log)); err != nil || s.Broken != 1 || !strings.Contains(s.FirstBroken.Error(), "line 2:") {
		t.Errorf("a line that is cut off: %v, %d damaged, %v", err, s.Broken, s.FirstBroken)
	}
}

// Log shippers use Docker's format for complete lines, but remove the line feeds.
func TestExportedLinesAreNotJoined(t *testing.T) {
	log := strings.Repeat(dockerEntry(t, "stderr", "another line"), maxShortParts+1)
	for i := range 2 {
		log += dockerEntry(t, "stderr", recordLine(t, record(i), true, 0))
	}
	wantRecords(t, log+dockerEntry(t, "stderr", recordLine(t, record(2), true, 0)+"\n"), record(0), record(1), record(2))
}

// A line that is too long is reported wherever it occurs, and the rest of the log is still read.
func TestTooLongIsReported(t *testing.T) {
	long := func(before string) io.Reader {
		return io.MultiReader(strings.NewReader(before), io.LimitReader(zeros{}, maxLine+1))
	}
	repeat := func(before, line, after string) io.Reader {
		all := []io.Reader{strings.NewReader(before)}
		for range maxLine/len(line) + 1 {
			all = append(all, strings.NewReader(line))
		}
		return io.MultiReader(append(all, strings.NewReader(after))...)
	}
	megabyte := strings.Repeat("0", 1<<20)
	for name, tc := range map[string]struct {
		log  io.Reader
		line int
	}{
		"plain":            {long("a line\n"), 2},
		"within a value":   {long("[\n"), 2},
		"within a table":   {long("service,began,lowest_phi\n\"a\n"), 3},
		"joined":           {repeat("a line\n", criEntry("stdout", megabyte, false), criEntry("stdout", "", true)), 2},
		"multi-line value": {repeat("[\n", `"`+megabyte+"\",\n", "0]"), 1},
	} {
		var s Set
		err := s.Read("log", io.MultiReader(tc.log, strings.NewReader("\n"+enc(t, record(1), ""))))
		if want := fmt.Sprint("log, line ", tc.line); err != nil || len(s.All()) != 1 || s.TooLong != 1 || s.FirstTooLong != want {
			t.Errorf("%s: %v, %d records, %d too long, the first at %q", name, err, len(s.All()), s.TooLong, s.FirstTooLong)
		}
	}
}
