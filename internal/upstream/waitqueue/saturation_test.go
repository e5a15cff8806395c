package waitqueue

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

// wastedRetries makes calls at a slower server, and retries each until it succeeds or the server counts
// as full. It returns the failed retries, and the calls that were given up.
func wastedRetries(seed uint64, calls int, firstFails, retryFails float64) (wasted, givenUp int) {
	r, random := newRig(), rand.New(rand.NewPCG(seed, 0))
	for range calls {
		r.now += 100 * ms
		c, chance := new(Call), firstFails
		for {
			if random.Float64() >= chance {
				r.Succeeded(r.now, nil, Success{Latency: 2 * usual, Median: usual, Retried: c.failures > 0})
				break
			}
			if c.failures > 0 {
				wasted++
			}
			if r.fail(c).Saturated {
				givenUp++
				break
			}
			chance = retryFails
		}
	}
	return wasted, givenUp
}

func TestCreditTellsAFullServerFromAFlakyOne(t *testing.T) {
	const runs, calls = 100, 200
	var wastedIfFull, givenUpIfFlaky int
	for seed := range uint64(runs) {
		wasted, _ := wastedRetries(seed, calls, 0.5, 0.75)
		wastedIfFull += wasted
		_, givenUp := wastedRetries(seed, calls, 0.3, 0.3)
		givenUpIfFlaky += givenUp
	}
	if mean := wastedIfFull / runs; mean > 15 {
		t.Errorf("%d calls waste %d retries at a full server, want at most 15", calls, mean)
	}
	if percent := 100 * givenUpIfFlaky / (runs * calls); percent > 2 {
		t.Errorf("%d %% of the calls get no prompt retry at a flaky server, want at most 2 %%", percent)
	}
}

func TestRejectedCallsRest(t *testing.T) {
	rules[bool]{
		{"after failed retries", unchanged, true},
		{"not while retries have credit", func(r *rig, c *Call) { r.credit = initialCredit }, false},
		{"a new call does not", func(r *rig, c *Call) { c.failures = 0 }, false},
		{"not after the rest", func(r *rig, c *Call) { r.now += restPeriod }, false},
		{"a failed retry does not prolong it", func(r *rig, c *Call) { r.now += restPeriod; r.fail(c) }, false},
		{"a rejected new call does", func(r *rig, c *Call) { r.now += restPeriod; r.fail(new(Call)) }, true},
		{"at most for half of its wait", func(r *rig, c *Call) { c.request.Until = c.since + 2*sec; r.now += sec }, false},
		{"not if a success has shown no queue", func(r *rig, c *Call) { r.now += ms; r.succeed(nil, usual); r.fail(c); r.credit = minCredit }, false},
		{"not behind the shared breaker", func(r *rig, c *Call) { r.gated = true }, false},
		{"not at a closed port", func(r *rig, c *Call) {
			r.Failed(r.now, new(Call), Failure{Reason: inspect.WaitUnavailable, Unreached: true})
		}, false},
	}.check(t, func(r *rig, c *Call) {
		for range 3 {
			r.fail(c)
		}
		r.join(c, Request{Until: r.now + 30*time.Second})
	}, func(r *rig, c *Call) bool { return r.rests(r.now, c) })
}
