package gossip

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
)

// idsIn returns the IDs of the incidents in a file. Each line must be one.
func idsIn(t *testing.T, path string) (ids []string) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for line := range bytes.Lines(b) {
		var r Incident
		if err := json.Unmarshal(line, &r); err != nil {
			t.Errorf("%s: %v in %q", path, err, line)
		}
		ids = append(ids, r.ID)
	}
	return ids
}

// TestIncidentFile writes to a file that is renamed in between, and then cannot be made again.
func TestIncidentFile(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "log")
	if err := os.Mkdir(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	path, log := filepath.Join(folder, "incidents"), &lines{}
	write := func(ids ...string) {
		f := openIncidentFile(path, slog.New(slog.NewTextHandler(log, nil)))
		for _, id := range ids {
			f.write(&Incident{ID: id})
		}
		f.close()
	}
	write()
	if info, err := os.Stat(path); err != nil || info.Size() != 0 || runtime.GOOS != "windows" && info.Mode() != fs.FileMode(0o600) {
		t.Fatalf("before there is an incident: %+v, %v", info, err)
	}
	write("a", "b")
	write("c")
	if err := os.Rename(path, path+".1"); err != nil {
		t.Fatal(err)
	}
	write("d")
	if got := idsIn(t, path+".1"); !slices.Equal(got, []string{"a", "b", "c"}) {
		t.Errorf("renamed: %q", got)
	}
	if got := idsIn(t, path); !slices.Equal(got, []string{"d"}) || log.String() != "" {
		t.Errorf("new: %q; log: %s", got, log)
	}
	if err := os.RemoveAll(folder); err != nil {
		t.Fatal(err)
	}
	write("e", "f", "g")
	if n := log.count("cannot write to Config.IncidentFile"); n != 1 {
		t.Errorf("%d lines in the log for three incidents that could not be written", n)
	}
}

// TestIncidentFileWorksAgain checks that recovery from write errors is logged once.
func TestIncidentFileWorksAgain(t *testing.T) {
	folder, log := filepath.Join(t.TempDir(), "log"), &lines{}
	f := &incidentFile{path: filepath.Join(folder, "incidents"), log: slog.New(slog.NewTextHandler(log, nil))}
	write := func() { f.logResult(f.append([]byte("{}\n"))) }
	write()
	if err := os.Mkdir(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	write()
	write()
	if n := log.count("works again"); n != 1 {
		t.Errorf("%d lines in the log say that it works again: %s", n, log)
	}
}

// TestTornLine checks that a line which was written in part, because the disk was full or the process was
// killed, spoils only itself.
func TestTornLine(t *testing.T) {
	path := filepath.Join(t.TempDir(), "incidents")
	if err := os.WriteFile(path, []byte(`{"id":"lo`), 0o600); err != nil {
		t.Fatal(err)
	}
	f := &incidentFile{path: path}
	for _, line := range []string{"{\"id\":\"a\"}\n", "{\"id\":\"b\"}\n"} {
		if err := f.append([]byte(line)); err != nil {
			t.Fatal(err)
		}
	}
	if b, _ := os.ReadFile(path); string(b) != "{\"id\":\"lo\n{\"id\":\"a\"}\n{\"id\":\"b\"}\n" {
		t.Errorf("%q", b)
	}
}

// TestIncidentIsReportedOnClose checks that closing a member during an incident delivers the record
// to the list, the hook, the file and the log.
func TestIncidentIsReportedOnClose(t *testing.T) {
	path, log := filepath.Join(t.TempDir(), "incidents"), &lines{}
	var told []Incident
	m, err := joinOpen(t.Context(), Config{
		Cluster: "test", Bind: "127.0.0.1:0", Zone: "z", IncidentFile: path, Logger: slog.New(slog.NewJSONHandler(log, nil)),
		Hooks: Hooks{Incident: func(r Incident) { told = append(told, r) }},
	})
	if err != nil {
		t.Fatal(err)
	}
	b := breaker.New("eu", breaker.Config{Service: "payments", Cluster: m, ConsecutiveFailures: 2})
	clustertest.Poll(t, "the driver to see the service", func() bool { return diagnostics.Of(m).Health().Services == 1 })
	for range 7 {
		_ = b.Do(t.Context(), func(context.Context) error { return errors.New("no") }) // two fail, and five are refused
	}
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
	if len(told) != 1 {
		t.Fatalf("the hook was called %d times", len(told))
	}
	r := told[0]
	if r.ID != m.name+"/1" || r.Member != m.name || r.Zone != "z" || r.Service != "payments" || r.Endpoint != "eu" || !r.Cut ||
		r.FoundBy != inspect.SourceLocal || !r.Decided.IsZero() || r.Evidence.Failures != 2 || r.Calls.Refused != 5 || r.Calls.ByBreaker != 5 {
		t.Errorf("%+v", r)
	}
	if all := m.Incidents(); !reflect.DeepEqual(all, told) {
		t.Errorf("the list has %+v", all)
	}
	if ids := idsIn(t, path); !slices.Equal(ids, []string{r.ID}) {
		t.Errorf("the file has %q", ids)
	}
	r.Course = nil
	for line := range strings.Lines(log.String()) {
		var got Incident
		if json.Unmarshal([]byte(line), &got) == nil && reflect.DeepEqual(got, r) {
			return
		}
	}
	t.Errorf("no line in the log is the record: %s", log)
}
