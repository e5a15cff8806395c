package testenv

import (
	"os"
	"testing"
)

// Slow reports whether slow tests are enabled.
func Slow() bool { return enabled("SLOW") }

func enabled(variable string) bool { return os.Getenv(variable) != "" && os.Getenv(variable) != "0" }

// SlowOnly skips a test unless slow tests are enabled. why says how long the test takes.
func SlowOnly(t testing.TB, why string) {
	t.Helper()
	if !Slow() {
		t.Skip(why + "; set SLOW=1 to run it")
	}
}

// Sample skips a case of a table unless it is in the sample that .ci/run tests, or slow tests are
// enabled.
func Sample(t testing.TB, in bool) {
	t.Helper()
	if !in {
		SlowOnly(t, "only a sample of the cases runs by default")
	}
}
