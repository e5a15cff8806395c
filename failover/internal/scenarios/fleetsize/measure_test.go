package fleetsize

import (
	"fmt"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

const (
	usesDelay    = 6 * time.Second  // within which a new member announces the services that it uses
	warmUpPeriod = 2 * time.Second  // from the first calls, in which the aggregators build their state
	onsetPeriod  = 10 * time.Second // from the fault; the server's load is given separately for it
	probePeriod  = 30 * time.Second // after the onset
)

// A result has the measurements of one fleet.
type result struct {
	size                    int
	join, steady, outage    usage
	joinTime                time.Duration // from the last start until all members know each other
	quietTime               time.Duration // from the last start until the gossip about the starts has ended
	verdictTime             time.Duration // from the fault until all members have the shared breaker open
	onsetRequests           float64
	probesPerSecond         float64
	memberBytes, extraBytes float64 // the memory of a member, and what an aggregator needs beyond it
}

// A usage is what the members have used in one phase.
type usage struct {
	seconds              float64
	ordinary, aggregator counters // the mean of each role
}

// counters are the totals of one member.
type counters struct {
	cpuSeconds        float64
	messagesIn        float64
	bytesIn, bytesOut float64 // of packets
	streamed          float64 // bytes, in both directions of the connections that it has opened
}

func (c *counters) add(other counters, weight float64) {
	c.cpuSeconds += weight * other.cpuSeconds
	c.messagesIn += weight * other.messagesIn
	c.bytesIn += weight * other.bytesIn
	c.bytesOut += weight * other.bytesOut
	c.streamed += weight * other.streamed
}

// cpuPerReport returns the seconds that an aggregator needs beyond an ordinary member, for each
// additional message. Its whole CPU time would favour large fleets, which spread the fixed costs.
func (u usage) cpuPerReport() float64 {
	return (u.aggregator.cpuSeconds - u.ordinary.cpuSeconds) / (u.aggregator.messagesIn - u.ordinary.messagesIn)
}

// measure takes a fleet through its phases. It must run in a bubble.
func measure(t *testing.T, p *profiler, size int, steady time.Duration) result {
	r := result{size: size}
	bytesBefore := liveBytes()
	f := newFleet(t, size)
	r.join = f.usageIn(p, "join", func() {
		lastStart := time.Now().Add(startPeriod)
		f.start()
		f.await("the complete membership", func(r *replica) bool { return r.known.Load() == int64(size) })
		r.joinTime = time.Since(lastStart)
		f.markAggregators()
		time.Sleep(time.Until(lastStart.Add(usesDelay)))
		f.awaitQuiet()
		r.quietTime = time.Since(lastStart)
	})

	aggregatorBytes := retainedByAggregators(func() {
		f.startCalls()
		time.Sleep(warmUpPeriod)
	})
	r.steady = f.usageIn(p, "steady", func() { time.Sleep(steady) })
	r.memberBytes = (liveBytes() - bytesBefore - aggregatorBytes) / float64(size)
	r.extraBytes = aggregatorBytes / quorum.Aggregators

	r.outage = f.usageIn(p, "outage", func() {
		fault := time.Now()
		f.server.requests.Store(0)
		f.server.failing.Store(true)
		f.await("the verdict", func(r *replica) bool { return r.group.Explain().Endpoints[0].Shared })
		r.verdictTime = time.Since(fault)
		time.Sleep(onsetPeriod - r.verdictTime)
		r.onsetRequests = float64(f.server.requests.Swap(0))
		time.Sleep(probePeriod)
		r.probesPerSecond = float64(f.server.requests.Load()) / probePeriod.Seconds()
	})
	return r
}

// usageIn runs a phase, and returns what the members have used in it.
func (f *fleet) usageIn(p *profiler, name string, phase func()) usage {
	size := len(f.replicas)
	var before []counters
	for _, r := range f.replicas {
		before = append(before, r.traffic())
	}
	began := time.Now()
	cpu := p.measure(f.t, fmt.Sprint(name, "-", size), phase)
	u := usage{seconds: time.Since(began).Seconds()}
	for i, r := range f.replicas {
		used := r.traffic()
		used.add(before[i], -1)
		used.cpuSeconds = (cpu[r.addr] + cpu[r.name]).Seconds()
		if r.aggregator {
			u.aggregator.add(used, 1.0/quorum.Aggregators)
		} else {
			u.ordinary.add(used, 1/float64(size-quorum.Aggregators))
		}
	}
	return u
}

func (r *replica) traffic() counters {
	h := diagnostics.Of(r.member).Health()
	return counters{
		messagesIn: float64(h.Received), bytesIn: float64(h.BytesIn), bytesOut: float64(h.BytesOut),
		streamed: float64(r.meter.Sent().Bytes) - float64(h.BytesOut),
	}
}
