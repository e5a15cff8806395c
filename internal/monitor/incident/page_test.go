package incident_test

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/monitor/incident/handover"
)

// TestPage checks that the example of a record in the manual is valid.
func TestPage(t *testing.T) {
	b, err := os.ReadFile("../../../docs/telemetry.md")
	if err != nil {
		t.Fatal(err)
	}
	_, example, _ := strings.Cut(string(b), "```json\n")
	example, _, _ = strings.Cut(example, "```")
	read := json.NewDecoder(strings.NewReader(example))
	read.DisallowUnknownFields()
	var r inspect.Incident
	if err := read.Decode(&r); err != nil {
		t.Fatal(err)
	}
	if got := handover.Read([]byte(example), r.Ended); got == nil || len(r.Course) == 0 {
		t.Errorf("the example makes no sense: %+v", r)
	}
}
