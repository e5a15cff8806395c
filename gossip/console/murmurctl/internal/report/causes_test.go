package report

import (
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
)

// TestCauseChains checks that the report adds up the cause chains that several members have
// received.
func TestCauseChains(t *testing.T) {
	a, b := record(1, stall, "orders", "eu", false), record(2, stall, "orders", "eu", false)
	a.Evidence.TimedOut = 41
	a.Because = []inspect.Blame{{Services: []string{"payments", "ledger"}, Responses: 200}, {Responses: 3}}
	b.Because = []inspect.Blame{{Services: []string{"payments", "ledger"}, Responses: 50}, {Services: []string{"\x1b[2J"}, Responses: 1}}
	text, _ := write(t, New(now.AddDate(0, 0, -14), now, []gossip.Incident{a, b}, nil))
	for _, want := range []string{
		"orders was failing, because its calls to payments fail, and those of payments to ledger fail: look at ledger (62 s).",
		"41 of 60 attempts timed out",
		"Failed responses name: payments > ledger (250), none of its calls (3), \uFFFD[2J (1).",
		"REJECTIONS ledger 1 62 s",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the text lacks %q:\n%s", want, text)
		}
	}
	if strings.Contains(text, "\x1b") {
		t.Error("a name can steer the terminal")
	}
}
