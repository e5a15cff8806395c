package testenv

import (
	"os"
	"runtime/debug"
	"testing"
)

// RunCPUBound is the TestMain of a package whose tests are CPU-bound.
func RunCPUBound(m *testing.M) {
	ReduceGC()
	m.Run()
}

// ReduceGC makes the garbage collector run less often. CPU-bound tests allocate much and retain only
// a few megabytes, so by default it would run constantly. The environment variable GOGC takes
// precedence.
func ReduceGC() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
}
