package upstream

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/limiter"
	"github.com/murmuration-go/murmuration/internal/model"
)

// TestSpilloverUserLeaves checks that an endpoint counts as preferred again once its only spillover
// user has left.
func TestSpilloverUserLeaves(t *testing.T) {
	e := NewService("svc").Endpoint("a")
	preferred, guest := e.Join(nil), e.Join(nil)
	preferred.Locate(model.Place{})
	permit, _ := e.Acquire(time.Hour, e.Advice(), Request{Timeout: time.Second})
	e.Release(time.Hour, permit, model.Success, time.Millisecond, time.Second) // the usual concurrency is 1
	guest.Locate(model.Place{Spillover: true})
	enter := func() (refused bool) {
		for range 10 { // more than the initial spillover limit
			_, no := e.Acquire(time.Hour+time.Second, e.Advice(), Request{Timeout: time.Second})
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
