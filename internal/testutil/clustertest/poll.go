package clustertest

import (
	"testing"
	"time"
)

const patience = 2 * time.Minute // enough even for a busy machine, and for a member whose leave was lost: that takes most of a minute

// Poll waits until ok returns true. It calls ok every 25 ms, and fails the test after two minutes.
// what describes the condition, for the failure.
func Poll(t testing.TB, what string, ok func() bool) {
	t.Helper()
	late := time.NewTimer(patience)
	defer late.Stop()
	every := time.NewTicker(25 * time.Millisecond)
	defer every.Stop()
	for !ok() {
		select {
		case <-every.C:
		case <-late.C:
			t.Fatal("timed out waiting for " + what)
		}
	}
}
