// Package discovery decides which of the pods behind a name are in use, given the answers of
// lookups and what calls have met. It is pure: names, the time and random numbers go in, and the
// pods come out.
//
// # Rules
//
//  1. A lookup that fails and an answer without pods change nothing. So once there were pods,
//     there always are some.
//  2. A pod that the latest answer lacks is missing. An answer with as many pods as are in use is
//     complete, and so is one that lacks at most a third of them: what is missing is dropped at once.
//  3. If more are missing, the answer may be wrong. The pods stay until answers have lacked them
//     for Doubt, or until a call does not reach them or gets no answer in time.
//  4. Some name servers tell only a part of many pods, another one each time. Then no pod is
//     dropped before answers have lacked it for Absence, unless a call does not reach it. Answers
//     are parts if they have Part pods and never had more, unless they were once the same for
//     Steady, or if pods come back that seemed to have been replaced. That ends once no pod is
//     missing. A single pod is always the whole.
//  5. A new pod starts with a tenth of its share of the calls, and has all of it after Warmup.
//     But its share is never so small that it would give another pod more than half as much
//     again as an even share. If none of the pods in use is in the answer, or there were none,
//     the new ones have their whole share at once.
//  6. The order of an answer means nothing.
//  7. If answers are authoritative, a missing pod is dropped at once, in place of rules 2 to 4.
package discovery

import (
	"maps"
	"slices"
	"time"
)

const (
	// Every is the usual time between lookups. The answers of a net.Resolver do not say how long
	// they are valid, so all names have the same.
	Every = 5 * time.Second
	// Soon is the time until the next lookup after one has failed, or if a call has not reached a
	// pod. It doubles as long as that brings no news.
	Soon = time.Second
	// Doubt is how long answers must lack many pods at once until that is believed.
	Doubt = 30 * time.Second
	// Part is the most that Route 53 and Cloud Map tell of the pods behind a name.
	Part = 8
	// Steady is for how long answers of so many pods must be the same to be the whole. Parts change
	// when a name server has forgotten the last answer, after some minutes at most.
	Steady = 10 * time.Minute
	// Absence is how long a pod may be missing in answers that are only parts.
	Absence = time.Hour
	// Warmup is the time in which a new pod gets its whole share of the calls.
	Warmup = 10 * time.Second
	// Step is how often the shares of new pods change.
	Step = time.Second
)

const (
	cold  = .1  // the share with which a new pod begins
	crowd = 1.5 // the most that a pod may get of its even share because others are new
)

// Pods are the pods behind one name. The zero value is ready for use. It is not safe for
// concurrent use.
type Pods struct {
	// Authoritative declares that every answer is complete; see rule 7.
	Authoritative bool

	all   map[string]*pod
	asked time.Duration // when the last lookup ended, or began if it failed
	wait  time.Duration // from then until the next one
	vain  int           // lookups in a row that were made soon and brought no news
	hurry bool          // a call has not reached a pod since the last lookup

	most     int                      // pods in one answer
	same     time.Duration            // since when answers have had the same pods
	whole    bool                     // they were so for Steady
	replaced map[string]time.Duration // when pods were dropped that others seemed to replace
	turns    bool                     // such pods have come back
}

type pod struct {
	since   time.Duration // when its share began to grow
	missing bool          // in the latest answer
	from    time.Duration // since when it is missing
}

// Pod is a pod in use.
type Pod struct {
	Name    string
	Share   float64 // of the calls that it would get if it were not new; above 0 and at most 1
	Missing bool    // in the latest answer
}

// Answer takes the names of the pods that a lookup has found. random is in [0, 1) and spreads the
// lookups of many processes.
func (p *Pods) Answer(now time.Duration, random float64, names []string) {
	if len(names) == 0 {
		p.Failed(now, random)
		return
	}
	listed := make(map[string]bool, len(names))
	for _, name := range names {
		listed[name] = true
	}
	news, missing := false, 0
	for name, q := range p.all {
		if q.missing == listed[name] { // it has gone, or is back
			news, q.missing, q.from = true, !q.missing, now
		}
		if q.missing {
			missing++
		}
	}
	stay := len(p.all) - missing
	news = news || stay < len(listed)
	if news {
		p.same = now
	}
	if parts := p.parts(now, listed); missing == 0 {
		p.turns = false
	} else {
		p.drop(now, parts, missing, len(listed))
	}
	since := now
	if stay == 0 {
		since = now - Warmup
	}
	if p.all == nil {
		p.all, p.replaced = make(map[string]*pod, len(listed)), map[string]time.Duration{}
	}
	for name := range listed {
		if p.all[name] == nil {
			p.all[name] = &pod{since: since}
		}
	}
	p.next(now, random, false, news)
}

// parts reports whether answers are only parts, by rule 4.
func (p *Pods) parts(now time.Duration, listed map[string]bool) bool {
	p.most = max(p.most, len(listed))
	maps.DeleteFunc(p.replaced, func(name string, at time.Duration) bool {
		p.turns = p.turns || listed[name]
		return listed[name] || now-at >= Absence
	})
	p.whole = (p.whole || now-p.same >= Steady) && !p.turns
	return len(listed) > 1 && p.turns || len(listed) == Part && p.most == Part && !p.whole
}

// drop drops the missing pods that rules 2 to 4 do not keep.
func (p *Pods) drop(now time.Duration, parts bool, missing, listed int) {
	complete, few := listed >= len(p.all), 3*missing <= len(p.all)
	maps.DeleteFunc(p.all, func(name string, q *pod) bool {
		switch {
		case !q.missing:
			return false
		case p.Authoritative:
			return true
		case parts:
			return now-q.from >= Absence
		case complete:
			if listed > 1 {
				p.replaced[name] = now
			}
			return true
		}
		return few || now-q.from >= Doubt
	})
}

// Clear drops all pods. It keeps the schedule of lookups, including its backoff.
func (p *Pods) Clear() { clear(p.all) }

// Failed notes that a lookup has failed. began is when it began, so that one that has waited long for
// an answer is followed by the next one at once.
func (p *Pods) Failed(began time.Duration, random float64) { p.next(began, random, true, false) }

// next sets the time of the next lookup.
func (p *Pods) next(now time.Duration, random float64, failed, news bool) {
	if (failed || p.hurry) && !news {
		p.vain++
	} else {
		p.vain = 0
	}
	p.asked, p.hurry = now, false
	p.wait = Every
	if failed {
		p.wait = p.soon()
	}
	p.wait = time.Duration(float64(p.wait) * (.8 + .4*random))
}

// soon returns Soon, doubled for each lookup in vain but the first, and at most Every.
func (p *Pods) soon() time.Duration { return min(Soon<<min(max(p.vain-1, 0), 10), Every) }

// Unreached notes that a call has not reached a pod, or the name itself as long as there are no
// pods. It reports whether the pod is dropped because of that.
func (p *Pods) Unreached(name string) (dropped bool) {
	p.hurry = true
	if q := p.all[name]; q == nil || !q.missing {
		return false
	}
	delete(p.all, name)
	return true
}

// InUse returns the pods in use, in the order of their names.
func (p *Pods) InUse(now time.Duration) []Pod {
	list := make([]Pod, 0, len(p.all))
	shares := make([]float64, 0, len(p.all))
	for _, name := range slices.Sorted(maps.Keys(p.all)) {
		q := p.all[name]
		list = append(list, Pod{name, q.share(now), q.missing})
		shares = append(shares, list[len(list)-1].Share)
	}
	least := level(shares, float64(len(list))/crowd)
	for i := range list {
		list[i].Share = max(list[i].Share, least)
	}
	return list
}

func (q *pod) share(now time.Duration) float64 {
	grown := float64((now-q.since)/Step) / float64(Warmup/Step)
	return min(cold+(1-cold)*max(grown, 0), 1)
}

// level returns the least number to which the lower of the shares must be raised so that their
// sum is at least want.
func level(shares []float64, want float64) float64 {
	slices.Sort(shares)
	rest := 0.
	for _, s := range shares {
		rest += s
	}
	if rest >= want {
		return 0
	}
	for k, s := range shares {
		rest -= s
		if l := (want - rest) / float64(k+1); k+1 == len(shares) || l <= shares[k+1] {
			return l
		}
	}
	return 0
}

// LookUp returns when the next lookup is due.
func (p *Pods) LookUp() time.Duration {
	if p.hurry {
		return p.asked + min(p.wait, p.soon())
	}
	return p.asked + p.wait
}

// Changes returns when InUse will return other shares, or 0 if only an answer can change them.
func (p *Pods) Changes(now time.Duration) (at time.Duration) {
	for _, q := range p.all {
		if age := now - q.since; age < Warmup {
			if next := q.since + age.Truncate(Step) + Step; at == 0 || next < at {
				at = next
			}
		}
	}
	return at
}
