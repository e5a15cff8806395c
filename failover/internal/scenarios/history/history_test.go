package history

import (
	"flag"
	"fmt"
	"math"
	"regexp"
	"runtime"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed")
	histories = flag.Uint64("histories", testenv.Size[uint64](1, 12), "the number of seeds")
	only      = flag.String("only", "", "a regular expression for the descriptions of the histories to run")
	trace     = flag.Bool("requests", false, "print the failed calls, and the requests during incidents")
)

// runs is how often each of the two processes runs before a difference counts. The library's jitter
// and the order of simultaneous calls change the results.
const runs = 3

func TestMain(m *testing.M) {
	runtime.GOMAXPROCS(1) // In virtual time, more threads mostly wake each other.
	testenv.RunCPUBound(m)
}

// TestAPastCostsNothing allows a small loss in one history plus one of 100, and a large one in none.
func TestAPastCostsNothing(t *testing.T) {
	nettest.SkipUnderRace(t)
	selected := regexp.MustCompile(*only)
	all, worse := 0, 0
	for seed := *firstSeed; seed < *firstSeed+*histories; seed++ {
		h := draw(seed)
		if !selected.MatchString(h.String()) {
			continue
		}
		all++
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			with, without := compare(t, h)
			if h.small().exceededBy(with, without) {
				worse++
				t.Log("the past has caused a loss")
			}
			if h.large().exceededBy(with, without) {
				t.Error("that loss is large")
			}
		})
	}
	t.Logf("the past has caused a loss in %d of %d histories", worse, all)
	if worse > 1+all/100 {
		t.Error("that is too many; -v shows which")
	}
}

// TestPastsThatUsedToCostCalls has one history for each kind of state that has outlived its incident.
func TestPastsThatUsedToCostCalls(t *testing.T) {
	nettest.SkipUnderRace(t)
	const sec = time.Second
	for _, tc := range []struct {
		state, topology string
		past, fault     incident
		idle            bool // The rest has no calls.
	}{
		{"the concurrency limit in an overload", "standby", incident{"pause", "a", 15 * sec}, incident{"small", "a", 15 * sec}, false},
		{"the concurrency limit in a hang", "only", incident{"hang", "a", 15 * sec}, incident{"hang", "a", 15 * sec}, false},
		{"the score of a standby", "standby", incident{"refused", "abc", 2 * sec}, incident{"429", "a", 15 * sec}, false},
		{"the scores of all pods", "pods", incident{"500", "abc", 15 * sec}, incident{"pause", "a", 15 * sec}, true},
		{"the tail latency", "standby", incident{"slow", "abc", 90 * sec}, incident{"hang", "a", 15 * sec}, false},
	} {
		t.Run(tc.state, func(t *testing.T) {
			testenv.QuickSample(t, tc.topology != "standby")
			h := history{
				seed: 1, entry: "HTTP", topology: tc.topology, replicas: 1, rate: 40, writes: true,
				latency: 30 * time.Millisecond, deadline: 5 * sec,
				past: []event{{kind: "incident", incident: tc.past}}, rest: period{10 * time.Minute, 20}, fault: tc.fault,
			}
			if tc.idle {
				h.rest.rate = 0
			}
			if h.small().exceededBy(compare(t, h)) {
				t.Error("the past has caused a loss")
			}
		})
	}
}

// compare returns the best results with the past, and the worst ones without it. It stops as soon as
// they are about equal.
func compare(t *testing.T, h history) (with, without result) {
	t.Helper()
	fresh := h
	fresh.past = nil
	with = result{failed: math.MaxInt, load: math.MaxInt}
	for range runs {
		old, young := h.run(t), fresh.run(t)
		with = result{min(with.failed, old.failed), min(with.load, old.load)}
		without = result{max(without.failed, young.failed), max(without.load, young.load)}
		if !h.small().exceededBy(with, without) {
			break
		}
	}
	t.Logf("%v\nwith the past %+v, without it %+v", h, with, without)
	return with, without
}

// A tolerance says by how much a count may exceed that of a process without a past.
type tolerance struct{ factor, calls float64 }

// small is a quarter, plus the calls of half a second.
func (h history) small() tolerance { return tolerance{1.25, max(h.rate/2, 5)} }

// large is as many again, plus the calls of two seconds.
func (h history) large() tolerance { return tolerance{2, max(2*h.rate, 20)} }

func (t tolerance) exceededBy(with, without result) bool {
	exceeds := func(count, other int) bool { return float64(count) > t.factor*float64(other)+t.calls }
	return exceeds(with.failed, without.failed) || exceeds(with.load, without.load)
}
