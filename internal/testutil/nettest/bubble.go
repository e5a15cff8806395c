// Package nettest provides memberlist transports for tests, with fault injection.
//
//   - Virtual is an in-memory network for a bubble of virtual time (testing/synctest), where
//     sockets do not work. InBubble and InVirtualTime run a test on it, which saves the time that
//     the test would wait for gossip. OnLoopback does so without loss, and also carries HTTP.
//   - Faulty uses real sockets, and can lose, delay and duplicate packets and partition the
//     members. The soak and the incident lab use it too.
//   - Meter counts the traffic of any transport: packets, and the streams over which memberlist
//     exchanges complete lists of members.
package nettest

import (
	"context"
	"log"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// manyTimersCrash reports whether a bubble with many timers can crash the test binary. The race
// detector has crashed when two timers of a bubble fired at once (golang/go#78156). Once a fix
// is confirmed, setting this to false runs the affected tests under the race detector.
const manyTimersCrash = testenv.RaceDetector

// SkipUnderRace skips a test that has many timers in virtual time if the race detector is on.
func SkipUnderRace(t testing.TB) {
	t.Helper()
	if manyTimersCrash {
		t.Skip("many timers in virtual time can crash the race detector")
	}
}

// InBubble runs a test in virtual time. Members that join with the test's context gossip over a
// virtual network. With SLOW=1 the test runs on sockets and in real time instead. It also does with
// the race detector, which copes badly with many timers in one bubble.
func InBubble(t *testing.T, test func(t testing.TB)) {
	t.Helper()
	if testenv.Slow() || manyTimersCrash {
		test(t)
		return
	}
	InVirtualTime(t, test)
}

// InVirtualTime is like InBubble, but always uses virtual time.
func InVirtualTime(t *testing.T, test func(t testing.TB)) {
	t.Helper()
	virtualtime.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // memberlist's goroutines end when they time out
		net := NewVirtual(1)
		var ports atomic.Int64
		test(virtualTB{t, func(host string, port int, logger *log.Logger) (memberlist.Transport, int, error) {
			if port == 0 {
				port = 40_000 + int(ports.Add(1))
			}
			return net.Open(host, port, logger)
		}})
	})
}

// virtualTB is a testing.TB whose context carries a virtual network.
type virtualTB struct {
	testing.TB
	open network.Opener
}

func (w virtualTB) Context() context.Context { return network.With(w.TB.Context(), w.open) }
