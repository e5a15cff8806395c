package testenv

import (
	"os"
	"runtime/debug"
	"testing"
)

// RunCPUBound is the TestMain of a package whose tests are CPU-bound. Such tests allocate much and
// retain only a few megabytes, so by default the garbage collector would run constantly. The
// environment variable GOGC takes precedence.
func RunCPUBound(m *testing.M) {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
	m.Run()
}
