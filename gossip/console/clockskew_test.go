package console

import (
	"strings"
	"testing"
	"time"
)

// TestClockSkewWarning checks the warning for the author of an override if the console's clock
// differs from those of most members.
func TestClockSkewWarning(t *testing.T) {
	for behind, says := range map[time.Duration]string{
		0: "", 30 * time.Second: "", -30 * time.Second: "", 150 * time.Second: "2m30s behind those of most others", -time.Minute: "1m0s ahead of those",
	} {
		if got := clockSkewWarning(behind); !strings.Contains(got, says) || (got == "") != (says == "") {
			t.Errorf("%v behind: %q", behind, got)
		}
	}
}
