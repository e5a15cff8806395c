package script_test

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim/guarantee"
	"github.com/murmuration-go/murmuration/internal/sim/script"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// attempt runs a script, and returns a panic as an error.
func attempt(s script.Script) (o *script.Outcome, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	return script.Run(s, script.Options{})
}

// class names the kind of a failure: the broken guarantee, a panic or a faulty script.
func class(err error) string {
	var v *guarantee.ViolationError
	switch {
	case err == nil:
		return ""
	case errors.As(err, &v):
		return v.Guarantee
	case strings.HasPrefix(err.Error(), "panic"):
		return "panic"
	}
	return "script"
}

// tally has the totals of a soak.
type tally struct {
	sync.Mutex
	seeds  int
	events uint64
	hours  float64
	faults map[string]int
	checks map[string]uint64
	probes float64
	calls  int

	used map[string]float64 // largest share of the allowed retries that was used, by kind of budget
}

func (t *tally) add(s script.Script, o *script.Outcome) {
	t.Lock()
	defer t.Unlock()
	t.seeds++
	for _, l := range s {
		t.faults[l.Name]++
	}
	if o == nil {
		return
	}
	t.events += o.Events
	t.hours += o.Elapsed.Hours()
	t.calls += o.Calls.Firsts
	t.probes = max(t.probes, o.Probes)
	t.used[o.Kind] = max(t.used[o.Kind], o.Used)
	for g, n := range o.Checks {
		t.checks[g] += n
	}
}

func (t *tally) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d histories, %.1f hours of %d calls and %d events; at most %.2f of the probes that G5 means\n", t.seeds, t.hours, t.calls, t.events, t.probes)
	b.WriteString("retries over what the budget allows, at most:")
	for _, k := range slices.Sorted(maps.Keys(t.used)) {
		fmt.Fprintf(&b, " %s %.3f", k, t.used[k])
	}
	b.WriteString("\nlines:")
	for _, k := range slices.Sorted(maps.Keys(t.faults)) {
		fmt.Fprintf(&b, " %s %d", k, t.faults[k])
	}
	b.WriteString("\nchecks:")
	for _, g := range guarantee.Guarantees() {
		fmt.Fprintf(&b, " %s %d", g, t.checks[g])
	}
	return b.String()
}

// TestSoak runs random histories and checks all guarantees. The environment variable SEEDS sets the
// number of histories, and START the first seed. Calls wait in the histories with odd seeds, and
// half of those have no AttemptTimeout.
func TestSoak(t *testing.T) {
	seeds, start := testenv.Size(2, 10), 1
	if testenv.Slow() {
		seeds = 150
	}
	live := testing.Verbose()
	for name, to := range map[string]*int{"SEEDS": &seeds, "START": &start} {
		if v := os.Getenv(name); v != "" {
			n, err := strconv.Atoi(v)
			if err != nil || n < 1 {
				t.Fatalf("%s is %q; it must be a number above 0", name, v)
			}
			*to, live = n, true
		}
	}
	sum := &tally{faults: map[string]int{}, checks: map[string]uint64{}, used: map[string]float64{}}
	var next atomic.Int64
	next.Store(int64(start))
	var failed atomic.Int64
	enough := int64(20)
	sought := os.Getenv("MUTANT") // the guarantee that a mutant should break
	var workers sync.WaitGroup
	began := time.Now()
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for {
				seed := uint64(next.Add(1) - 1)
				if seed >= uint64(start+seeds) || sought == "" && failed.Load() > enough {
					return
				}
				s := script.Random(seed)
				if seed%2 == 1 {
					s = script.RandomWaiting(seed)
				}
				o, err := attempt(s)
				sum.add(s, o)
				if err != nil {
					failed.Add(1)
					report(t, seed, s, err)
					if class(err) == sought {
						next.Store(int64(start + seeds)) // found, so stop
					}
				}
			}
		})
	}
	done := make(chan struct{})
	go func() { workers.Wait(); close(done) }()
	tick := time.NewTicker(10 * time.Second)
	defer tick.Stop()
	for running := true; running; {
		select {
		case <-done:
			running = false
		case <-tick.C:
			if n, since := int(next.Load())-start, time.Since(began); live && n > 0 {
				left := time.Duration(float64(since) / float64(n) * float64(seeds-n)).Round(time.Second)
				fmt.Fprintf(os.Stderr, "soak: %d of %d histories, %d failed, %v left\n", n, seeds, failed.Load(), max(left, 0))
			}
		}
	}
	if n := failed.Load(); sought == "" && n > enough {
		t.Errorf("given up after %d failures", n)
	}
	t.Logf("%v\n%.1f ms a history on %d processors", sum, 1000*time.Since(began).Seconds()/float64(max(sum.seeds, 1)), runtime.GOMAXPROCS(0))
}

// report shrinks a failing script and says how to reproduce the failure.
func report(t *testing.T, seed uint64, s script.Script, err error) {
	budget := 400
	if os.Getenv("MUTANT") != "" {
		budget = 0
	}
	kind := class(err)
	small := script.Shrink(s, func(s script.Script) bool {
		_, err := attempt(s)
		return class(err) == kind
	}, budget)
	_, now := attempt(small)
	t.Errorf("seed %d: %v\nto reproduce it:\n  SEEDS=1 START=%d go test -run Soak ./internal/sim/script\nthe smallest script that fails in the same way, with %v:\n\n%v", seed, err, seed, now, small)
}
