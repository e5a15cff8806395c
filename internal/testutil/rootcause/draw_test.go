package rootcause

import (
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"time"
)

// limits bound the size of an application.
type limits struct {
	services, pods int
	rate           float64 // requests a second at the entry service
}

const (
	minServices = 3
	maxWork     = 15 * time.Millisecond

	// callbackShare is the share of the requests that go round a cycle again. It is low, so that they end.
	callbackShare = 0.2
)

var serviceNames = []string{"portal", "search", "basket", "pricing", "stock", "ledger", "profile", "shipping", "reviews", "catalog", "billing", "coupons"}

func draw(k kind, seed uint64, clustered bool, most limits) *plan {
	hash := fnv.New64()
	hash.Write([]byte(k))
	r := rand.New(rand.NewPCG(seed, hash.Sum64()))
	p := &plan{kind: k, seed: seed, clustered: clustered, grpc: r.IntN(2) == 0, repeatable: r.IntN(2) == 0}
	severity := r.Float64()
	p.status = pick(r, 500, 502, 503)
	p.deadline = pick(r, time.Second, 2*time.Second, 5*time.Second)
	p.balanced = r.IntN(2) == 0 && !p.grpc
	if slices.Contains([]kind{badPod, cut, crashLoop, rolling}, k) {
		p.balanced = false // A caller cannot tell the pods behind a load balancer apart.
	}
	p.drawGraph(r, most)
	p.drawLoad(r, most.rate)
	if k == sequence {
		p.drawSequence(r)
	} else {
		p.drawFaults(r, severity)
	}
	p.lag = pick(r, 0, 20*time.Millisecond)
	p.renamed = r.IntN(3) == 0
	return p
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// drawGraph draws the services, with callers before the services that they call.
func (p *plan) drawGraph(r *rand.Rand, most limits) {
	n := minServices + r.IntN(most.services-minServices+1)
	depth := min(n, 3+r.IntN(2))
	tiers := make([]int, n)
	for i := range tiers {
		tiers[i] = i
		if i >= depth {
			tiers[i] = 1 + r.IntN(depth-1)
		}
	}
	slices.Sort(tiers)
	link := func(from, to *service) {
		if !from.callsDirectly(to) {
			from.calls = append(from.calls, edge{to, pick(r, 1, 1, 0.5)})
		}
	}
	for i, tier := range tiers {
		s := &service{name: serviceNames[i], tier: tier, size: 1 + r.IntN(most.pods), parallel: r.IntN(2) == 0}
		if tier > 0 {
			link(pick(r, p.where(func(x *service) bool { return x.tier == tier-1 })...), s)
		}
		p.services = append(p.services, s)
	}
	p.entry = p.services[0]
	if n > minServices {
		shared := p.services[n-1]
		callers := p.where(func(x *service) bool { return 0 < x.tier && x.tier < shared.tier })
		link(pick(r, callers...), shared)
		link(pick(r, callers...), shared)
	}
}

// drawLoad orders the calls of each service, and keeps its pods busy for at most 15 % of the time.
func (p *plan) drawLoad(r *rand.Rand, rate float64) {
	p.entry.rate = rate
	for _, s := range p.services {
		r.Shuffle(len(s.calls), func(i, j int) { s.calls[i], s.calls[j] = s.calls[j], s.calls[i] })
		if len(s.calls) == 1 {
			s.calls[0].share = 1
		}
		for _, e := range s.calls {
			e.to.rate += s.rate * e.share
		}
		s.work = min(s.workAt(0.05+0.1*r.Float64()), maxWork)
	}
}

func (p *plan) drawFaults(r *rand.Rand, severity float64) {
	// The entry's own dependencies are easy to name, so a culprit lies further down if it can.
	leaves := p.where(func(s *service) bool { return len(s.calls) == 0 && s.tier > 1 })
	middles := p.where(func(s *service) bool { return len(s.calls) > 0 && s.tier > 0 })
	odd := p.seed%2 == 1
	f := &fault{culprit: pick(r, leaves...), symptom: p.kind, severity: severity}
	if odd {
		f.culprit = middles[max(r.IntN(len(middles)), r.IntN(len(middles)))]
	}
	p.faults = []*fault{f}
	switch p.kind {
	case badPod:
		f.symptom = drawSymptom(r)
		f.onePod = true
	case flood:
		f.culprit = p.addBatchJob(f.culprit)
	case cut:
		f.culprit = pick(r, append(middles, p.entry)...)
		f.onePod = true
		f.isolated = odd
	case throttled:
		f.culprit = pick(r, leaves...)
		f.culprit.name = "bank"
		f.culprit.external = true
		f.culprit.size = 1
	case twoFaults:
		f.symptom = drawSymptom(r)
		second := &fault{symptom: drawSymptom(r), severity: r.Float64()}
		if odd {
			second.culprit = pick(r, p.where(func(s *service) bool { return s.tier > 0 && s != f.culprit })...)
		} else {
			second.culprit = p.addLeaf("audit", p.entry, 0.5) // The other half of the requests reach the first fault.
		}
		p.faults = append(p.faults, second)
	case optional:
		p.faults = []*fault{p.addOptionalFault(r, pick(r, middles...))}
	case decoy:
		caller := pick(r, middles...)
		if odd {
			caller = f.culprit // This is the hard case: the same requests meet both faults.
		}
		f.symptom = drawSymptom(r)
		f.afterCalls = true
		harmless := p.addOptionalFault(r, caller)
		harmless.begins = decoyBegins
		p.faults = append(p.faults, harmless)
	case join:
		f.symptom = drawSymptom(r)
		p.addLatecomers()
	case cycle:
		f.culprit = p.addCycle(r, pick(r, middles...))[p.seed%3]
		f.symptom = drawSymptom(r)
		f.afterCalls = true
	case crashLoop:
		f.culprit = pick(r, leaves...)
		f.onePod = true
	case rolling:
		f.culprit = pick(r, leaves...)
		f.culprit.size = 2 + r.IntN(3)
	case hangUp:
		f.symptom = hangs
	case none:
		p.faults = nil
	}
	for _, f := range p.faults {
		f.ends = faultEnds
	}
	if f.onePod {
		f.culprit.size = max(f.culprit.size, 2)
	}
}

func drawSymptom(r *rand.Rand) kind { return pick(r, down, hangs, slow, failing) }

// addBatchJob adds a job that usually sends a tenth of the requests of a fairly busy service.
func (p *plan) addBatchJob(target *service) *service {
	target.work = target.workAt(0.4)
	job := &service{name: "batch", size: 1, calls: []edge{{target, 1}}, rate: target.rate / 10}
	p.services = slices.Insert(p.services, 0, job)
	return job
}

// addLeaf adds a service that a share of the caller's requests call first.
func (p *plan) addLeaf(name string, caller *service, share float64) *service {
	leaf := &service{name: name, tier: caller.tier + 1, size: 2, rate: caller.rate * share}
	leaf.work = min(leaf.workAt(0.1), maxWork)
	caller.calls = slices.Insert(caller.calls, 0, edge{leaf, share})
	p.services = append(p.services, leaf)
	return leaf
}

// addOptionalFault adds an optional dependency, and returns a fault that fails all calls to it.
func (p *plan) addOptionalFault(r *rand.Rand, caller *service) *fault {
	adverts := p.addLeaf("adverts", caller, 1)
	adverts.optional = true
	return &fault{culprit: adverts, symptom: pick(r, down, hangs, failing), severity: 1}
}

// addLatecomers adds a replica of the entry service, and a member that calls nothing.
func (p *plan) addLatecomers() {
	p.entry.size++
	p.entry.latecomers = 1
	p.services = append(p.services, &service{name: "observer", size: 1, latecomers: 1})
}

// addCycle lets a dependency of upper call it back. It returns both, and a new dependency of the lower one.
func (p *plan) addCycle(r *rand.Rand, upper *service) [3]*service {
	lower := pick(r, upper.calls...).to
	leaf := p.addLeaf("audit", lower, 1)
	lower.calls = slices.Insert(lower.calls, 0, edge{upper, callbackShare})
	return [3]*service{upper, lower, leaf}
}
