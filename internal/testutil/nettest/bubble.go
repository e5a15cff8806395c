// Package nettest spares a test of members on loopback the time for which it would wait for them.
package nettest

import (
	"context"
	"log"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// InBubble runs a test in virtual time. Members that join with the test's context gossip over a virtual network. With SLOW=1
// it runs the test on sockets and in real time, and also with the race detector, which many timers in one bubble trouble.
func InBubble(t *testing.T, test func(t testing.TB)) {
	t.Helper()
	if testenv.Tests() || testenv.RaceDetector {
		test(t)
		return
	}
	InVirtualTime(t, test)
}

// InVirtualTime is Test for a test that must always run in virtual time.
func InVirtualTime(t *testing.T, test func(t testing.TB)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // memberlist's goroutines end when they time out
		net := NewVirtual(1)
		var ports atomic.Int64
		test(within{t, func(host string, port int, logger *log.Logger) (memberlist.Transport, int, error) {
			if port == 0 {
				port = 40_000 + int(ports.Add(1))
			}
			return net.Open(host, port, logger)
		}})
	})
}

// within is a test whose context leads to a virtual network.
type within struct {
	testing.TB
	open network.Opener
}

func (w within) Context() context.Context { return network.With(w.TB.Context(), w.open) }
