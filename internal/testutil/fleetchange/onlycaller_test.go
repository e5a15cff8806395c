package fleetchange

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
)

// A handover is a service that one replica calls alone, as a leader does, while its route to the
// first pod breaks. Then a healthy replica takes over.
type handover struct {
	pods  []string
	fault faultKind
}

type handoverResult struct {
	first, next tally
	ejections   int // times that the next caller was found to have ejected a pod
}

func (h handover) run(t *testing.T, l layout) *handoverResult {
	const (
		breaks    = 6 * time.Second
		takesOver = 18 * time.Second
		ends      = 24 * time.Second
	)
	r := new(handoverResult)
	inFleet(t, 1, l, func(f *fleet) {
		f.failFast = true // Waiting would hide that a call is refused.
		for _, pod := range h.pods {
			f.serve(pod, 50, 50*time.Millisecond)
		}
		next := f.startHealthy(3)[0]
		first := f.start(routeFaults{h.pods[0]: {{h.fault, breaks, time.Hour}}})
		f.begin()
		f.send(traffic{id: 1, rate: 20, to: takesOver, callers: always(first), tally: &r.first})
		f.send(traffic{id: 2, rate: 4, from: takesOver, to: ends, callers: always(next), tally: &r.next})
		for at := breaks; at < ends; at += 250 * time.Millisecond {
			time.Sleep(at - f.now())
			for _, e := range next.group.Explain().Endpoints {
				if e.Ejected {
					r.ejections++
				}
			}
		}
	})
	return r
}

func TestNextCallerInheritsNoThrottling(t *testing.T) {
	r := handover{pods: []string{"a"}, fault: dropped}.run(t, cluster)
	if r.first.failed == 0 {
		t.Fatal("the broken route has had no effect")
	}
	if r.next.failed > 0 {
		t.Errorf("the next caller: %v", &r.next)
	}
}

func TestNextCallerInheritsNoEjection(t *testing.T) {
	for _, kind := range []faultKind{dropped, refused, unavailable} {
		t.Run(string(kind), func(t *testing.T) {
			h := handover{pods: []string{"a", "b", "c", "d"}, fault: kind}
			got, alone := h.run(t, cluster), h.run(t, separate)
			t.Logf("the only caller in a cluster: %v; without one: %v", &got.first, &alone.first)
			if got.ejections > 0 {
				t.Errorf("the next caller had ejected a pod in %d samples", got.ejections)
			}
			if got.next.failed > 0 {
				t.Errorf("the next caller: %v", &got.next)
			}
			if got.first.losesMoreThan(&alone.first) {
				t.Error("the only caller loses more calls in a cluster")
			}
		})
	}
}

// An only caller's own successes must not count as those of peers, which would make it slower to
// notice an overload.
func TestQuietOnlyCallerInAnOverload(t *testing.T) {
	overload := fault{halfSpeed, 15 * time.Second, 30 * time.Second}
	var got, alone tally
	for l, calls := range map[layout]*tally{cluster: &got, separate: &alone} {
		for seed := range uint64(3) {
			inFleet(t, seed+1, l, func(f *fleet) {
				f.serve("a", 2.8, 350*time.Millisecond, overload)
				caller := f.startHealthy(3)[0]
				f.begin()
				f.send(traffic{id: 1, rate: 1.8, to: time.Minute, callers: always(caller), tally: calls, countedFrom: overload.begins})
			})
		}
	}
	t.Logf("in a cluster: %v; without one: %v", &got, &alone)
	if got.percentFailed() > alone.percentFailed()+6 {
		t.Error("the only caller loses more calls in a cluster")
	}
}

// A fleet whose calls pause is no only caller, so it must not have to find a hanging pod again.
func TestFleetKeepsItsEjectionThroughAPause(t *testing.T) {
	const (
		period = 30 * time.Second
		active = 10 * time.Second
	)
	var got tally
	inFleet(t, 1, cluster, func(f *fleet) {
		f.serve("a", 200, 50*time.Millisecond, fault{hang, 0, time.Hour})
		f.serve("b", 200, 50*time.Millisecond)
		f.serve("c", 200, 50*time.Millisecond)
		callers := f.startHealthy(6)
		f.begin()
		for i := range uint64(6) {
			from := time.Duration(i) * period
			f.send(traffic{id: i, rate: 6, from: from, to: from + active, callers: always(callers...), tally: &got, countedFrom: 2 * period})
		}
	})
	t.Log(&got)
	if got.percentFailed() > 2.5 {
		t.Error("the fleet loses calls at a pod that it had ejected")
	}
}

// The decision that a freeze keeps in force for an only caller is that of its concurrency limit.
func TestFreezeKeepsAnOnlyCallerThrottled(t *testing.T) {
	const (
		rate   = 100
		hangs  = 10 * time.Second
		frozen = 20 * time.Second
		ends   = 30 * time.Second
	)
	for name, failFast := range map[string]bool{"waiting": false, "fail fast": true} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, 1, cluster, func(f *fleet) {
				f.failFast = failFast
				server := f.serve("a", 400, 20*time.Millisecond, fault{hang, hangs, time.Minute})
				caller := f.startHealthy(3)[0]
				f.begin()
				f.send(traffic{id: 1, rate: rate, to: ends, callers: always(caller), tally: new(tally)})
				time.Sleep(frozen)
				f.place(gossip.Freeze)
				time.Sleep(ends - frozen)
				if got := server.load(frozen+time.Second, ends); got > rate/10 {
					t.Errorf("the server that hangs gets %.1f requests a second under the freeze", got)
				}
			})
		})
	}
}

// While the backlog of an overload drains, the concurrency limit delays calls but sends them all.
func TestFreezeKeepsNoThrottlingThatHasEnded(t *testing.T) {
	overload := fault{halfSpeed, 10 * time.Second, 8 * time.Second}
	frozen := overload.ends() + time.Second
	var got tally
	for seed := range uint64(3) {
		inFleet(t, seed+1, cluster, func(f *fleet) {
			f.serve("a", 70, 50*time.Millisecond, overload)
			caller := f.startHealthy(3)[0]
			f.begin()
			f.send(traffic{id: 1, rate: 50, to: 40 * time.Second, callers: always(caller), tally: &got, countedFrom: frozen})
			time.Sleep(frozen)
			f.place(gossip.Freeze)
		})
	}
	if got.percentFailed() > 20 {
		t.Errorf("under the freeze, %v", &got)
	}
}

// No aggregator would restrict an only caller, so it must tolerate no more missed responses than without a cluster.
func TestQuietOnlyCallerInAHang(t *testing.T) {
	const (
		hangs = time.Minute
		ends  = 5 * time.Minute
	)
	load := map[layout]float64{}
	for _, l := range []layout{cluster, separate} {
		inFleet(t, 1, l, func(f *fleet) {
			f.failFast = true
			server := f.serve("a", 1000, 5*time.Millisecond, fault{hang, hangs, ends})
			caller := f.startHealthy(3)[0]
			f.begin()
			f.send(traffic{id: 1, rate: 2, to: ends, callers: always(caller), tally: new(tally)})
			time.Sleep(ends)
			load[l] = server.load(hangs, ends)
		})
	}
	t.Logf("requests a second: %v", load)
	if load[cluster] > 1.2*load[separate] {
		t.Error("the server that hangs gets more requests from a cluster")
	}
}

// What the cluster has seen of the other caller still holds after that one has stopped calling.
func TestOwnPathOutlastsTheOtherCaller(t *testing.T) {
	const (
		breaks     = 10 * time.Second
		otherStops = 25 * time.Second
		ends       = 50 * time.Second
	)
	inFleet(t, 1, cluster, func(f *fleet) {
		f.serve("a", 400, 20*time.Millisecond)
		other := f.startHealthy(2)[0]
		cutOff := f.start(routeFaults{"a": {{refused, breaks, time.Hour}}})
		f.begin()
		f.send(traffic{id: 1, rate: 50, to: otherStops, callers: always(other), tally: new(tally)})
		f.send(traffic{id: 2, rate: 5, to: ends, callers: always(cutOff), tally: new(tally)})
		for _, at := range []time.Duration{otherStops, ends} {
			time.Sleep(at - f.now())
			if len(cutOff.member.Health().OwnPaths) == 0 {
				t.Errorf("after %v, the replica that is cut off does not report its path", at)
			}
		}
	})
}
