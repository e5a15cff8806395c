package rootcause

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
)

// This file draws sequences of faults, and checks that each fault is one incident with its own times.

const (
	// afterFault is the time that an incident needs to become final.
	afterFault = 30 * time.Second
	// afterAvoidedPod replaces it for a pod that gets few probes, because each can cost a write.
	afterAvoidedPod = 75 * time.Second
	// minRelapseGap is the shortest pause between two faults of one culprit. A relapse within the quiet period
	// of an incident is a part of that.
	minRelapseGap = 20 * time.Second
	// maxWrongFaults is the percentage of the faults whose history may be wrong.
	maxWrongFaults = 5
	// toleratedWrongFaults replaces it in the limit at which the test fails. The library misses its target by
	// a few points (see doc.go), and the faults of one world are not independent.
	toleratedWrongFaults = 15
)

// drawSequence draws two or three faults. Each follows the one before or overlaps it, at the same service or another.
func (p *plan) drawSequence(r *rand.Rand) {
	p.balanced = false
	leaf := pick(r, p.where(func(s *service) bool { return len(s.calls) == 0 && s.tier > 1 })...)
	leaf.size = 4
	// Half of the requests call this service first, so that its faults hide no others.
	candidates := []*service{leaf, leaf, p.addLeaf("audit", p.entry, 0.5)}
	candidates = append(candidates, pick(r, p.where(func(s *service) bool { return len(s.calls) > 0 && s.tier > 0 })...))
	var begins time.Duration
	for i := range 2 + r.IntN(2) {
		f := &fault{culprit: pick(r, candidates...), symptom: drawSymptom(r), severity: r.Float64(), begins: begins}
		if f.symptom == down && len(f.culprit.calls) > 0 {
			f.symptom = failing // The process of a member cannot start again.
		}
		f.onePod = f.culprit == leaf && r.IntN(2) == 0
		f.pod = i
		for _, earlier := range p.faults {
			f.begins = max(f.begins, p.earliestStart(f, earlier))
		}
		lasts := time.Duration(pick(r, 8, 12, 20, 20, 30, 45, 148)) * time.Second
		f.ends = f.begins + lasts
		p.faults = append(p.faults, f)
		begins = f.begins + pick(r, lasts/2, lasts, lasts+5*time.Second, lasts+time.Minute)
	}
}

// earliestStart returns when a fault can begin if it is to be told from an earlier one. Faults overlap only if
// requests reach both.
func (p *plan) earliestStart(f, earlier *fault) time.Duration {
	onSideBranch := func(f *fault) bool { return f.culprit.name == "audit" }
	switch {
	case f.onePod && earlier.onePod, onSideBranch(f) != onSideBranch(earlier):
		return 0
	case f.culprit == earlier.culprit && f.onePod == earlier.onePod:
		return earlier.ends + minRelapseGap
	}
	return earlier.ends
}

// misjudged returns for each fault what is wrong with its history in a list of incidents, or "". An incident
// that describes no fault counts against the one that began last before it.
func (w *world) misjudged(incidents []inspect.Incident) map[*fault]string {
	origin := *w.origin.Load()
	own := map[*fault][]inspect.Incident{}
	problems := map[*fault]string{}
	for _, r := range incidents {
		began, ended := r.Began.Sub(origin), r.Ended.Sub(origin)
		i := slices.IndexFunc(w.faults, func(f *fault) bool {
			return w.describes(r.RootCause, f) && began <= f.ends+maxDurationError && ended >= f.begins-maxRounding
		})
		if i >= 0 {
			own[w.faults[i]] = append(own[w.faults[i]], r)
			continue
		}
		latest := w.faults[0]
		for _, f := range w.faults {
			if f.begins <= began+maxRounding && f.begins >= latest.begins {
				latest = f
			}
		}
		problems[latest] = "a further incident"
	}
	for _, f := range w.faults {
		if len(own[f]) != 1 {
			problems[f] = fmt.Sprint(len(own[f]), " incidents")
			continue
		}
		problems[f] = cmp.Or(problems[f], w.misjudgedDuration(&own[f][0], f))
	}
	maps.DeleteFunc(problems, func(_ *fault, problem string) bool { return problem == "" })
	return problems
}

// console returns the pod whose history a console would show. The entry service is never at fault in a sequence.
func (w *world) console() *pod { return w.entry.pods[0] }

func (w *world) describeHistory() string {
	var b strings.Builder
	fmt.Fprintln(&b, w.plan)
	w.writeIncidents(&b, w.console())
	return b.String()
}

// TestSequences runs as many sequences in a cluster as -worlds says.
func TestSequences(t *testing.T) {
	if *worldCount == 0 {
		t.Skip("takes minutes; set -worlds, or run .ci/soak rootcause")
	}
	nettest.SkipUnderRace(t)
	murmurctl := buildMurmurctl(t)
	var wrong, bounds, differing share
	for i := range *worldCount {
		w := draw(sequence, *firstSeed+uint64(i), true, selectedLimits(t)).run(t)
		problems := w.misjudged(w.console().incidents)
		for i, f := range w.faults {
			wrong.add(problems[f] != "")
			if problems[f] != "" {
				t.Logf("%s: fault %d has %s", w.name(), i+1, problems[f])
			}
		}
		for _, r := range w.console().incidents {
			bounds.add(r.Cut)
		}
		differing.add(!w.reportListsHistory(t, murmurctl))
		if *transcripts {
			fmt.Println(w.transcript())
		} else if len(problems) > 0 {
			t.Log(w.describeHistory())
		}
	}
	t.Logf("faults with a wrong history: %v; incidents with a bare lower bound: %v; worlds with a different report: %v", wrong, bounds, differing)
	goal{maxWrongFaults, sampled(toleratedWrongFaults, wrong.of).limit}.check(t, "faults with a wrong history", wrong)
	sampled(maxWrongFaults, differing.of).check(t, "worlds whose report differs from the console", differing)
}

// runStory runs a small application in which web calls orders, and that calls four pods of db.
func runStory(t *testing.T, tell func(p *plan, db *service)) *world {
	t.Helper()
	nettest.SkipUnderRace(t)
	db := &service{name: "db", tier: 2, size: 4, rate: 20, work: time.Millisecond}
	orders := &service{name: "orders", tier: 1, size: 1, rate: 20, work: time.Millisecond, calls: []edge{{db, 1}}}
	web := &service{name: "web", size: 1, rate: 20, calls: []edge{{orders, 1}}}
	p := &plan{
		kind: sequence, seed: 1, clustered: true, services: []*service{web, orders, db}, entry: web,
		repeatable: true, status: 503, deadline: time.Second,
	}
	tell(p, db)
	w := p.run(t)
	t.Cleanup(func() {
		if t.Failed() || *transcripts {
			t.Log(w.transcript())
		}
	})
	return w
}

func (w *world) checkHistory(t *testing.T) {
	t.Helper()
	for f, problem := range w.misjudged(w.console().incidents) {
		t.Fatalf("the fault that begins after %v has %s", f.begins, problem)
	}
}

func TestTwoBadPodsAreTwoIncidents(t *testing.T) {
	w := runStory(t, func(p *plan, db *service) {
		p.faults = []*fault{
			{culprit: db, symptom: failing, severity: 1, onePod: true, ends: 8 * time.Second},
			{culprit: db, symptom: failing, severity: 1, onePod: true, pod: 3, begins: 8 * time.Second, ends: 28 * time.Second},
		}
	})
	w.checkHistory(t)
	if began := w.console().incidents[1].Began.Sub(*w.origin.Load()); began < w.faults[1].begins-maxRounding {
		t.Errorf("the second incident begins after %v, while its pod was healthy", began)
	}
}

func TestStoppedPod(t *testing.T) {
	w := runStory(t, func(p *plan, db *service) {
		p.faults = []*fault{{culprit: db, symptom: hangs, onePod: true, ends: 10 * time.Second}}
	})
	w.checkHistory(t)
	if a, asked := w.console().answerAt(w.faults[0].ends + maxOutlasting); !asked || len(a.causes) > 0 {
		t.Errorf("the root causes are still %+v", a.causes)
	}
}

func TestPrimaryIsTheCulpritWhileItFailsItsCheck(t *testing.T) {
	w := runStory(t, func(p *plan, db *service) {
		db.size = 2
		db.activePassive = true
		p.faults = []*fault{{culprit: db, symptom: down, onePod: true, ends: 40 * time.Second}}
	})
	w.checkHistory(t)
	f := w.faults[0]
	if a, _ := w.console().answerAt(f.ends - time.Second); len(a.causes) != 1 || !w.describes(a.causes[0], f) {
		t.Errorf("beside the dead primary, the root causes are %+v", a.causes)
	}
	if a, asked := w.console().answerAt(f.ends + maxOutlasting); !asked || len(a.causes) > 0 {
		t.Errorf("after its recovery, the root causes are %+v", a.causes)
	}
}

func TestSecondFaultHasItsOwnCounts(t *testing.T) {
	w := runStory(t, func(p *plan, db *service) {
		p.faults = []*fault{
			{culprit: db, symptom: failing, severity: 1, ends: 15 * time.Second},
			{culprit: db, symptom: failing, severity: 1, begins: 45 * time.Second, ends: 60 * time.Second},
		}
	})
	w.checkHistory(t)
	for _, r := range w.console().incidents {
		if c := r.Callers; c.Failed < 250 || c.Succeeded > c.Failed/5 {
			t.Errorf("all of about 300 calls have failed, but the record has %+v", c)
		}
	}
}

// The pod gets no probe before the outage, so its record can have only a lower bound.
func TestOutageDoesNotExtendTheFaultOfAPod(t *testing.T) {
	w := runStory(t, func(p *plan, db *service) {
		p.repeatable = false
		p.faults = []*fault{
			{culprit: db, symptom: failing, severity: 1, onePod: true, ends: 8 * time.Second},
			{culprit: db, symptom: down, begins: 13 * time.Second, ends: 33 * time.Second},
		}
	})
	problems := w.misjudged(w.console().incidents)
	if pod, outage := problems[w.faults[0]], problems[w.faults[1]]; pod != "" && pod != shortLowerBound || outage != "" {
		t.Errorf("the fault of the pod has %q, and the outage %q", pod, outage)
	}
}

func TestRestartsAfterLeaveAreNoIncident(t *testing.T) {
	w := runStory(t, func(p *plan, db *service) {
		for i := range db.size {
			begins := time.Duration(i) * 7 * time.Second
			p.faults = append(p.faults, &fault{culprit: db, symptom: leaves, onePod: true, pod: i, begins: begins, ends: begins + 6*time.Second})
		}
	})
	if len(w.records) > 0 {
		t.Errorf("there are %d records", len(w.records))
	}
	if slices.ContainsFunc(w.console().answers, func(a answer) bool { return len(a.causes) > 0 }) {
		t.Error("there was a root cause")
	}
}
