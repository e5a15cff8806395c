package scenarios

import (
	"runtime"
	"testing"

	"go.uber.org/goleak"

	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

func TestMain(m *testing.M) {
	// In virtual time, more threads mostly wake each other. The other two modes also use real time.
	if !testenv.RaceDetector && !testenv.Slow() {
		runtime.GOMAXPROCS(1)
	}
	testenv.ReduceGC()
	goleak.VerifyTestMain(m)
}
