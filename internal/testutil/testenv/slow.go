// Package testenv is for tests that take long, and for tests that fail on machines that are too slow.
//
//	go test ./...                        # some minutes on two cores
//	SLOW=1 go test -timeout 30m ./...    # all tests
//
// SLOW=1 adds clusters in real time, long histories of the simulator, mutants, and all cases of the
// tables of which a sample runs by default. The script .ci/soak sets it.
package testenv

import (
	"os"
	"testing"
)

// Tests reports whether tests may take long.
func Tests() bool { return os.Getenv("SLOW") != "" && os.Getenv("SLOW") != "0" }

// SlowOnly skips a test unless tests may take long. why says how long the test takes.
func SlowOnly(t testing.TB, why string) {
	t.Helper()
	if !Tests() {
		t.Skip(why + "; set SLOW=1 to run it")
	}
}

// Sample skips a case of a table unless it is in the sample that runs by default, or tests may take long.
func Sample(t testing.TB, in bool) {
	t.Helper()
	if !in {
		SlowOnly(t, "only a sample of the cases runs by default")
	}
}
