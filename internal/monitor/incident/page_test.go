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
	b, err := os.ReadFile("../../../docs/reference.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(b), "\n## Incident records\n")
	_, example, _ := strings.Cut(section, "```json\n")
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
