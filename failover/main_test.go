package failover_test

import (
	"runtime"
	"testing"

	"go.uber.org/goleak"

	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

func TestMain(m *testing.M) {
	testenv.ReduceGC()
	if !testenv.Thorough() && !testenv.RaceDetector {
		runtime.GOMAXPROCS(1) // in virtual time, more threads mostly wake each other
	}
	goleak.VerifyTestMain(m)
}
