package clustertest

import (
	"testing"
	"time"
)

// pollTimeout is long enough for a busy machine, and for detecting a member whose leave message was
// lost, which takes most of a minute.
const pollTimeout = 2 * time.Minute

// Poll waits until ok returns true. It calls ok every 25 ms, and fails the test after two minutes.
// what describes the condition, for the failure.
func Poll(t testing.TB, what string, ok func() bool) {
	t.Helper()
	late := time.NewTimer(pollTimeout)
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
