package console

import (
	"strings"
	"testing"
	"time"
)

// TestApart checks what the author of an order is told whose console has another time than most members.
func TestApart(t *testing.T) {
	for behind, says := range map[time.Duration]string{
		0: "", 30 * time.Second: "", -30 * time.Second: "", 150 * time.Second: "2m30s behind those of most others", -time.Minute: "1m0s ahead of those",
	} {
		if got := clockSkewWarning(behind); !strings.Contains(got, says) || (got == "") != (says == "") {
			t.Errorf("%v behind: %q", behind, got)
		}
	}
}
