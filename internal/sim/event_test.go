package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

// step is an event in a test of delay queues.
type step struct {
	at   time.Duration
	line int // the queue that an outcome is added to, or -1: the attempt ends instead
	call int
}

// happened is an outcome that a client has seen.
type happened struct {
	at   time.Duration
	call int
	o    Outcome
}

func (h happened) String() string { return fmt.Sprintf("%v: call %d %v", h.at, h.call, h.o) }

// recordingClient records the outcomes of its attempts.
type recordingClient struct {
	noRetryClient
	outcomes []happened
}

func (e *recordingClient) End(now time.Duration, a *Attempt, o Outcome, _ time.Duration) {
	e.outcomes = append(e.outcomes, happened{now - Start, a.N, o})
}

const testCalls = 8

// byDelayQueues runs the steps with two delay queues.
func byDelayQueues(steps []step, delays [2]time.Duration) []happened {
	e := &recordingClient{}
	w := New(Config{
		Members: 1, Services: []ServiceConfig{{Load: -1}},
		Strategy: Strategy{New: func(time.Duration, Env) Client { return e }},
	})
	var calls [testCalls]activeCall
	for i := range calls {
		calls[i] = activeCall{service: w.services[0], member: w.members[0], client: e, process: 1}
		calls[i].N = i
	}
	lines := [2]delayQueue{{delay: delays[0]}, {delay: delays[1]}}
	for _, s := range steps {
		w.After(s.at, func() {
			c := &calls[s.call]
			if s.line < 0 {
				c.gen++
				return
			}
			lines[s.line].add(w, c, Outcome(s.line))
		})
	}
	w.Run(time.Hour)
	return e.outcomes
}

// byList runs the steps with one list of all outcomes, which it sorts again each time.
func byList(steps []step, delays [2]time.Duration) (heard []happened) {
	type item struct {
		step
		n   int
		gen int
		due bool // this is an outcome and not a step
	}
	var todo []item
	n := 0
	for _, s := range steps {
		n++
		todo = append(todo, item{step: s, n: n})
	}
	var gen [testCalls]int
	for len(todo) > 0 {
		slices.SortFunc(todo, func(a, b item) int {
			if a.at != b.at {
				return int(a.at - b.at)
			}
			return a.n - b.n
		})
		x := todo[0]
		todo = todo[1:]
		switch {
		case x.due && x.gen == gen[x.call]:
			heard = append(heard, happened{x.at, x.call, Outcome(x.line)})
			gen[x.call]++
		case x.due:
		case x.line < 0:
			gen[x.call]++
		default:
			n++
			late := item{step: x.step, n: n, gen: gen[x.call], due: true}
			late.at += delays[x.line]
			todo = append(todo, late)
		}
	}
	return heard
}

// TestDelayQueues checks that outcomes in delay queues, of which only the heads are in the event
// queue, happen at the same times and in the same order as if all were in the event queue. Outcomes
// of attempts that have ended must not happen.
func TestDelayQueues(t *testing.T) {
	t.Parallel()
	property.Check(t, func(t *rapid.T) {
		var delays [2]time.Duration
		for i := range delays {
			delays[i] = time.Duration(rapid.Int64Range(0, 20).Draw(t, "delay"))
		}
		steps := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) step {
			return step{
				at:   time.Duration(rapid.Int64Range(0, 60).Draw(t, "at")),
				line: rapid.IntRange(-1, 1).Draw(t, "line"),
				call: rapid.IntRange(0, testCalls-1).Draw(t, "call"),
			}
		}), 0, 100).Draw(t, "steps")
		if got, want := byDelayQueues(steps, delays), byList(steps, delays); !slices.Equal(got, want) {
			t.Fatalf("%v, want %v", got, want)
		}
	})
}

// TestLongDelayQueue checks that no outcome is lost or late after a queue has compacted its first
// thousands of items.
func TestLongDelayQueue(t *testing.T) {
	t.Parallel()
	e := &recordingClient{}
	w := New(Config{
		Members: 1, Services: []ServiceConfig{{Load: -1}},
		Strategy: Strategy{New: func(time.Duration, Env) Client { return e }},
	})
	rng := rand.New(rand.NewPCG(1, 2))
	l := delayQueue{delay: time.Second}
	var want []happened
	const n = 30000
	longest := 0
	for i := range n {
		at := time.Duration(i) * 100 * time.Microsecond // 10,000 at a time
		stale := rng.IntN(3) == 0
		if !stale {
			want = append(want, happened{at + time.Second, i, TimedOut})
		}
		w.After(at, func() {
			c := &activeCall{service: w.services[0], member: w.members[0], client: e, process: 1}
			c.N = i
			l.add(w, c, TimedOut)
			if stale {
				c.gen++
			}
			longest = max(longest, len(l.items))
		})
	}
	w.Run(time.Hour)
	if !slices.Equal(e.outcomes, want) {
		t.Errorf("%d outcomes, want %d, or not in order", len(e.outcomes), len(want))
	}
	if len(l.items) > 0 || longest > 2*10000+1 {
		t.Errorf("%d items are left; the line was %d long", len(l.items), longest)
	}
}
