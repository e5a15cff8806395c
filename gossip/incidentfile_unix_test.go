//go:build unix

package gossip

import (
	"log/slog"
	"path/filepath"
	"syscall"
	"testing"
)

// TestPipeWithoutReader checks that a pipe without a reader blocks neither the driver nor Close.
func TestPipeWithoutReader(t *testing.T) {
	path, log := filepath.Join(t.TempDir(), "pipe"), &lines{}
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Skip("no pipes here: ", err)
	}
	f := openIncidentFile(path, slog.New(slog.NewTextHandler(log, nil)))
	for range 2 * incidentQueue {
		f.write(&Incident{ID: "a"})
	}
	f.close()
	if n := log.count("cannot write to Config.IncidentFile"); n != 1 {
		t.Errorf("%d lines in the log: %s", n, log)
	}
	select {
	case <-f.done:
	default:
		t.Error("something still waits for a reader")
	}
}
