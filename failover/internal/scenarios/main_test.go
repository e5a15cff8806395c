package scenarios

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

func TestMain(m *testing.M) {
	testenv.ReduceThreads()
	testenv.ReduceGC()
	goleak.VerifyTestMain(m)
}
