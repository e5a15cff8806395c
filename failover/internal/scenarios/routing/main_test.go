package routing

import (
	"testing"

	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

func TestMain(m *testing.M) { testenv.RunInVirtualTime(m) }
