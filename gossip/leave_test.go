package gossip

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
)

// TestLeaveWithoutTime checks that a member announces its departure even if its context has already
// expired, as after a slow server shutdown. The other members must not suspect a crash.
func TestLeaveWithoutTime(t *testing.T) {
	t.Parallel()
	nettest.SkipUnderRace(t)
	nettest.OnLoopback(t, testLeaveWithoutTime)
}

func testLeaveWithoutTime(t testing.TB) {
	a := join(t, Config{})
	b := join(t, Config{Seeds: []string{a.Addr()}})
	a.waitMembers(t, 2)
	b.waitMembers(t, 2)
	over, cancel := context.WithDeadline(t.Context(), time.Now())
	defer cancel()
	if err := b.Leave(over); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Leave says %v", err)
	}
	if err := b.Close(); err != nil {
		t.Error(err)
	}
	a.waitMembers(t, 1)
	if a.log.count("Suspect") > 0 {
		t.Errorf("the other one took it for crashed:\n%s", a.log)
	}
}

// TestAllLeaveTogether checks that no member waits until its timeout for peers to announce its
// departure to, as when all replicas are stopped at once.
func TestAllLeaveTogether(t *testing.T) {
	t.Parallel()
	nettest.OnLoopback(t, testAllLeaveTogether)
}

func testAllLeaveTogether(t testing.TB) {
	a := join(t, Config{})
	all := []*hooked{a, join(t, Config{Seeds: []string{a.Addr()}}), join(t, Config{Seeds: []string{a.Addr()}})}
	for _, m := range all {
		m.waitMembers(t, len(all))
	}
	left := make(chan error)
	for _, m := range all {
		go func() {
			err := m.Leave(t.Context())
			_ = m.Close()
			left <- err
		}()
	}
	for range all {
		if err := <-left; err != nil {
			t.Error(err)
		}
	}
}
