package limiter

import (
	"testing"

	"github.com/murmuration-go/murmuration/inspect"
)

// The usual rate is 100 requests a second, so a spike begins at 310. That traffic needs 22 slots.
func TestTrafficSpikes(t *testing.T) {
	sending := func(rate float64, state ...given) *Limiter {
		l := limited(append([]given{limitOf(40), refusedAgo(0), pending(40, 0)}, state...)...)
		l.rate.recent = rate
		return l
	}
	refusal := func(l *Limiter, req Request) Refusal {
		req.Timeout = sec
		_, refusal := l.Acquire(t0, req)
		return refusal
	}
	summed := func(rates ...float64) bool {
		var d Demand
		for _, rate := range rates {
			l := limited().ask(Request{})
			l.rate.recent = rate
			d.Add(l)
		}
		return d.IsSpike()
	}
	checkRules(t, []rule{
		{"below the threshold", refusal(sending(309), Request{}), Full},
		{"at the threshold", refusal(sending(310), Request{}), Spike},
		{"only the limit refuses a request", refusal(sending(600, limitOf(41)), Request{}), None},
		{"moved traffic is no spike", refusal(sending(600), Request{Moved: true}), Full},
		{"a retry is not part of it", refusal(sending(600).ask(Request{}), Request{Retry: true}), Full},
		{"a new process uses the rate of its peers", refusal(sending(160, justStarted), Request{UsualRate: 50}), Spike},
		{"without peers it knows no spike", refusal(sending(600, justStarted), Request{}), Full},
		{"a spike aims at a quarter of the timeout", sending(600).ask(Request{}).aim(t0, sec), 400 * ms},
		{"other traffic aims at half", sending(100).ask(Request{}).aim(t0, sec), 600 * ms},
		{"so does a lenient one", sending(600).ask(Request{Lenient: true}).aim(t0, sec), 600 * ms},
		{"so does one that the limit has not refused", sending(600, limitOf(50), refusedAgo(3*sec)).ask(Request{}).aim(t0, sec), 600 * ms},
		{"the usual traffic keeps its slots", sending(600, limitOf(22)).ask(Request{}).aim(t0, sec), 600 * ms},
		{"the rates of endpoints add up", summed(400, 210), true},
		{"traffic that has only moved between them is no spike", summed(400, 0), false},
	})
}

func TestASpikeIsLimitedEarlyIfItsCallsCanWait(t *testing.T) {
	queues := func(recent float64, requests ...Request) bool {
		l := limited(baselineOf(20 * ms))
		l.estimator.mean = 400 * ms
		l.rate = requestRate{recent: recent}
		for _, req := range requests {
			req.UsualRate = 10
			l.rate.detectSpike(0, &req)
		}
		return l.spikeQueues(500 * ms)
	}
	checkRules(t, []rule{
		{"calls that wait", queues(100, Request{}), true},
		{"not the usual traffic", queues(10, Request{}), false},
		{"not if one of them cannot wait", queues(100, Request{Impatient: true}, Request{}), false},
		{"nor beside a higher class", queues(100, Request{Class: inspect.CriticalPlus}, Request{}), false},
	})
}
