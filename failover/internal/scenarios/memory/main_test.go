package memory

import (
	"runtime"
	"testing"

	"go.uber.org/goleak"

	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

func TestMain(m *testing.M) {
	// Each processor has its own caches, which would make the heap depend on the machine.
	runtime.GOMAXPROCS(1)
	testenv.ReduceGC()
	goleak.VerifyTestMain(m)
}
