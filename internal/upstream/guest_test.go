package upstream

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/limiter"
	"github.com/murmuration-go/murmuration/internal/model"
)

// TestGuestLeaves checks that an endpoint counts as home again when the one user has left that was a guest there.
func TestGuestLeaves(t *testing.T) {
	e := NewService("svc").Endpoint("a")
	home, guest := e.Join(nil), e.Join(nil)
	home.Locate(model.Place{})
	guest.Locate(model.Place{Away: true})
	enter := func() (refused bool) {
		for range 10 { // more than a guest begins with
			_, no := e.Enter(time.Hour, e.Advice(), Asker{Timeout: time.Second})
			refused = refused || no != limiter.None
		}
		return refused
	}
	if !enter() {
		t.Error("a guest begins with ten calls")
	}
	guest.Leave()
	if enter() {
		t.Error("the guest has left, and who is at home is refused")
	}
}
