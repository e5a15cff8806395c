package upstream

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

type state string

func (s state) OwnPath() bool { return s == "open" }
func (s state) State() string { return string(s) }

// TestUsers checks that each property comes from the most recent user that reports it.
func TestUsers(t *testing.T) {
	e := NewService("payments").Endpoint("a")
	check := func(when, breaker string, target uint16, avoided float64) {
		t.Helper()
		if b, p, a := e.Breaker(), e.Sample().Place.Target, e.Ejection(0).Share; b != breaker || p != target || a != avoided || e.OwnPathBroken(0) != (breaker == "open") {
			t.Errorf("%s: breaker %s, target %d, avoided %v; want %s, %d, %v", when, b, p, a, breaker, target, avoided)
		}
	}
	check("nobody", "closed", 0, 0)
	group := e.Join(state("open"))
	group.Locate(model.Place{Target: 1})
	group.SetEjectionFunc(func(time.Duration) model.Avoidance { return model.Avoidance{Share: .9} })
	check("a group", "open", 1, .9)
	single := e.Join(state("half-open"))
	check("a breaker that knows no place", "half-open", 1, .9)
	single.Locate(model.Place{Target: 2})
	check("and then does", "half-open", 2, .9)
	group.Leave()
	group.Leave()
	check("the group has left", "half-open", 2, 0)
	single.Leave()
	check("all have left", "half-open", 2, 0)
	e.Join(nil)
	check("somebody comes back", "closed", 0, 0)
}
