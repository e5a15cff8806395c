package golden

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/retry"
)

const (
	callsPerSecond = 10
	deadline       = 5 * time.Second
	runLength      = 50 * time.Second

	quietCallsPerSecond = 2
	spikeCallsPerSecond = 50
)

// spike follows a quiet minute in the scenarios of that name, which end with it.
var spike = period{time.Minute, 80 * time.Second}

// callRate returns the calls per second at a time, or 0 once the calls have ended.
func (s scenario) callRate(now time.Duration) float64 {
	switch {
	case s.fault != "spike" && now < runLength:
		return callsPerSecond
	case s.fault == "spike" && now < spike.from:
		return quietCallsPerSecond
	case s.fault == "spike" && now < spike.to:
		return spikeCallsPerSecond
	}
	return 0
}

// A call is the trace of one call, which its context carries.
type call struct {
	number   uint64
	attempts []string
	took     time.Duration
	failed   bool
	late     bool // it began after the short fault was over
}

type callKey struct{}

// callOf returns the call of a context, or nil for a health check.
func callOf(ctx context.Context) *call {
	c, _ := ctx.Value(callKey{}).(*call)
	return c
}

// run makes the calls of the scenario, and returns its result.
func (s scenario) run(t *testing.T) string {
	t.Helper()
	servers := newServers(s)
	group, err := failover.New("service", s.config(servers))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { group.Close() })
	if s.topology() == "drained" {
		if err := group.Drain(group.Status().Endpoints[1].Name); err != nil {
			t.Fatal(err)
		}
	}
	do := s.client(t, group, servers)
	arrivals := rand.New(rand.NewPCG(1, 1))
	var running sync.WaitGroup
	for s.callRate(servers.now()) > 0 {
		time.Sleep(time.Duration(arrivals.ExpFloat64() * float64(time.Second) / s.callRate(servers.now())))
		c := servers.newCall()
		running.Go(func() {
			// The odd nanoseconds keep the deadline from coinciding with a timer of the library.
			ctx, cancel := context.WithTimeout(context.WithValue(t.Context(), callKey{}, c), deadline+997)
			defer cancel()
			if s.setting == "timeout" { // Package synctest fires simultaneous timers in a random order.
				ctx = retry.WithAttemptTimeout(ctx, s.timeout()-time.Duration(1+c.number))
			}
			began := time.Now()
			c.failed = do(ctx) != nil
			c.took = time.Since(began)
		})
	}
	running.Wait()
	servers.mu.Lock()
	defer servers.mu.Unlock()
	return summarize(servers.calls)
}

// summarize returns the failed calls of the short and the long fault, the requests at the first
// endpoint and at the others, the mean latency, and a hash of the whole trace.
func summarize(calls []*call) string {
	failed, atFirst := map[bool]int{}, map[bool]int{}
	var took time.Duration
	hash := sha256.New()
	for _, c := range calls {
		line := fmt.Sprintln(c.number, c.attempts, c.took, c.failed)
		fmt.Fprint(hash, line)
		if *trace {
			fmt.Print(line)
		}
		if c.failed {
			failed[c.late]++
		}
		for _, attempt := range c.attempts {
			atFirst[attempt[0] == 'a']++
		}
		took += c.took
	}
	return fmt.Sprintf("failed=%d+%d sent=%d+%d ms=%d %.4x", failed[false], failed[true],
		atFirst[true], atFirst[false], took.Milliseconds()/int64(len(calls)), hash.Sum(nil))
}
