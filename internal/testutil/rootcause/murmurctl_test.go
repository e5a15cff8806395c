package rootcause

import (
	"bytes"
	"encoding/json"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"
)

// buildMurmurctl returns the path of the program.
func buildMurmurctl(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "murmurctl")
	build := exec.CommandContext(t.Context(), "go", "build", "-o", path, "github.com/murmuration-go/murmuration/gossip/console/murmurctl")
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building murmurctl: %v\n%s", err, output)
	}
	return path
}

// askMurmurctl gives the incident records of all processes to the program, and adds what it says.
func (w *world) askMurmurctl(t *testing.T, path string) {
	t.Helper()
	if len(w.records) == 0 {
		return
	}
	var input bytes.Buffer
	shift := w.now() - time.Hour // It ignores records from the year 2000, in which virtual time begins.
	for _, r := range w.records {
		r.Began = r.Began.Add(shift)
		r.Ended = r.Ended.Add(shift)
		if !r.Recovered.IsZero() {
			r.Recovered = r.Recovered.Add(shift)
		}
		r.Decided = time.Time{}
		input.Write(append(must(json.Marshal(r)), '\n'))
	}
	command := exec.CommandContext(t.Context(), path, "incidents")
	command.Stdin = &input
	output, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("murmurctl: %v\n%s", err, output)
	}
	statements := parseIncidents(string(output))
	if len(statements) == 0 {
		t.Errorf("%s: parseIncidents finds no incident in the output for %d records:\n%s", w.name(), len(w.records), output)
	}
	w.statements = append(w.statements, statements...)
}

// reportListsHistory reports whether murmurctl, given the records of all members, lists the incidents that a
// console shows.
func (w *world) reportListsHistory(t *testing.T, path string) bool {
	t.Helper()
	w.askMurmurctl(t, path)
	var listed, shown []string
	for _, s := range filter(w.statements, func(s statement) bool { return s.view == inMurmurctl }) {
		listed = append(listed, adviceText.FindString(s.text))
	}
	for _, r := range w.console().incidents {
		shown = append(shown, adviceText.FindString(r.RootCause.Says))
	}
	slices.Sort(listed)
	slices.Sort(shown)
	if !slices.Equal(listed, shown) {
		t.Logf("%s: the report has %q, and the console %q", w.name(), listed, shown)
		for _, p := range w.pods() {
			w.writeIncidents(t.Output(), p)
		}
	}
	return slices.Equal(listed, shown)
}

var adviceText = regexp.MustCompile(`look at (the log of )?\S+`)

// incidentLine matches the start with its zone, four counts, and a summary that begins with the service.
var incidentLine = regexp.MustCompile(`(?m)^\d\S+ \S+ \S+(?:\s+[\d-]+){4}\s+((\w+).*)$`)

// parseIncidents returns a statement for each incident that "murmurctl incidents" has printed.
func parseIncidents(output string) (all []statement) {
	for _, m := range incidentLine.FindAllStringSubmatch(output, -1) {
		all = append(all, statement{inMurmurctl, worldEnds, nil, m[2], m[1]})
	}
	return all
}
