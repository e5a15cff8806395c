package script_test

import (
	"testing"

	"github.com/murmuration-go/murmuration/internal/sim/script"
)

// In this history a member that had rarely called a dead endpoint suddenly sends it a burst. It must
// follow the shared circuit breaker, because its last probe has timed out.
func TestBurstAfterFailedProbeIsRejected(t *testing.T) {
	if _, err := attempt(script.Random(246)); err != nil {
		t.Error(err)
	}
}
