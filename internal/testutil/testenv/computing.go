package testenv

import (
	"os"
	"runtime/debug"
	"testing"
)

// Computing is the TestMain of a package whose tests only compute. They keep a few megabytes and drop many, so by default
// the garbage collector would run all the time. The environment variable GOGC still has the last word.
func Computing(m *testing.M) {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
	m.Run()
}
