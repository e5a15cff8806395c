package incident_test

import (
	"encoding/json"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/internal/monitor/incident"
	"github.com/murmuration-go/murmuration/internal/monitor/incident/handover"
)

var capital = regexp.MustCompile(`([a-z])([A-Z])`)

// TestPage checks the telemetry page's description of records: its keys are names of fields, which
// the reference describes, and its example is a valid record.
func TestPage(t *testing.T) {
	for _, part := range []any{incident.Record{}, incident.Record{}.Evidence, incident.Calls{}, incident.Would{}, incident.Point{}} {
		for f := range reflect.TypeOf(part).Fields() {
			name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			if want := strings.ToLower(capital.ReplaceAllString(f.Name, "${1}_$2")); name != want {
				t.Errorf("%s of a %T is called %s", f.Name, part, name)
			}
		}
	}
	b, err := os.ReadFile("../../../docs/telemetry.md")
	if err != nil {
		t.Fatal(err)
	}
	_, example, _ := strings.Cut(string(b), "```json\n")
	example, _, _ = strings.Cut(example, "```")
	read := json.NewDecoder(strings.NewReader(example))
	read.DisallowUnknownFields()
	var r incident.Record
	if err := read.Decode(&r); err != nil {
		t.Fatal(err)
	}
	if got := handover.Read([]byte(example), r.Ended); got == nil || len(r.Course) == 0 {
		t.Errorf("the example makes no sense: %+v", r)
	}
}
