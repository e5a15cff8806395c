package breaker

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sony/gobreaker/v2"
	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// settings returns the settings that make a plain gobreaker match a Config.
func settings(c resolvedConfig, openFor time.Duration) gobreaker.Settings {
	return gobreaker.Settings{
		Interval: c.Window, BucketPeriod: c.Window / 10, Timeout: openFor,
		IsExcluded: func(err error) bool { return errors.Is(err, errAside) },
		ReadyToTrip: func(n gobreaker.Counts) bool {
			if n.ConsecutiveFailures >= uint32(c.ConsecutiveFailures) {
				return true
			}
			all := n.TotalFailures + n.TotalSuccesses
			return all >= uint32(c.MinRequests) && float64(n.TotalFailures)/float64(all) >= c.FailureRatio
		},
	}
}

var (
	errAside = errors.New("neither")
	errBad   = errors.New("bad")
)

// results are the ways in which a call may end. The last one is a panic.
var results = []error{nil, nil, errBad, errBad, errBad, Neutral(errAside), errors.New("panic")}

func end(err error) error {
	if err == results[len(results)-1] {
		panic(err)
	}
	return err
}

// swallow runs a call that may panic.
func swallow(call func()) {
	defer func() { _ = recover() }()
	call()
}

// inFlight is a call in progress that both machines have admitted.
type inFlight struct {
	since time.Duration
	end   func(error)
}

// twins runs the same trace on a Breaker and on a plain gobreaker. begin starts a call on
// each. It returns the functions that end them, or nil for a call that was refused.
type twins struct {
	t       *rapid.T
	config  resolvedConfig
	state   func() (ours, theirs string)
	call    func(result error) (ours, theirs bool)
	begin   func() (ours, theirs func(error))
	flying  []inFlight
	openFor time.Duration
}

// checkProperty checks a property in virtual time. Each case has a synctest bubble of its own.
func checkProperty(t *testing.T, prop func(*rapid.T)) {
	property.Check(t, func(r *rapid.T) {
		var failure any
		virtualtime.Test(t, func(*testing.T) {
			defer func() { failure = recover() }()
			prop(r)
		})
		if failure != nil {
			panic(failure)
		}
	})
}

func drawConfig(t *rapid.T) Config {
	c := Config{
		Window:              rapid.SampledFrom([]time.Duration{time.Second, 10 * time.Second}).Draw(t, "window"),
		OpenTimeout:         2 * time.Second,
		MinRequests:         rapid.IntRange(1, 12).Draw(t, "min requests"),
		FailureRatio:        rapid.SampledFrom([]float64{.2, .5, 1}).Draw(t, "ratio"),
		ConsecutiveFailures: rapid.IntRange(1, 6).Draw(t, "in a row"),
		Service:             "svc",
	}
	if rapid.Bool().Draw(t, "in a silent cluster") { // guarantee G2: a cluster that sends no advice changes no decision
		c.Cluster = clustertest.Of(upstream.NewService("svc"))
		c.AttemptTimeout = time.Hour // no response exceeds the target latency, so the limiter admits all calls
	}
	return c
}

func (w *twins) same(what string, ours, theirs any) {
	if ours != theirs {
		w.t.Fatalf("%s: ours %v, gobreaker's %v", what, ours, theirs)
	}
}

func (w *twins) run() {
	defer func() { // ends the calls in progress after a failure of the test
		for _, f := range w.flying {
			f.end(nil)
		}
	}()
	for range rapid.IntRange(1, 80).Draw(w.t, "steps") {
		switch rapid.IntRange(0, 9).Draw(w.t, "action") {
		case 0, 1, 2, 3:
			ours, theirs := w.call(rapid.SampledFrom(results).Draw(w.t, "result"))
			w.same("admitted", ours, theirs)
		case 4, 5:
			ours, theirs := w.begin()
			w.same("admitted", ours != nil, theirs != nil)
			if ours != nil {
				w.flying = append(w.flying, inFlight{clock.Now(), func(err error) { ours(err); theirs(err) }})
			}
		case 6:
			if n := len(w.flying); n > 0 {
				w.land(rapid.IntRange(0, n-1).Draw(w.t, "which"))
			}
		case 7, 8:
			w.step(rapid.SampledFrom([]time.Duration{
				time.Millisecond, w.config.Window / 10, w.config.Window / 3, w.openFor - 1, w.openFor, w.openFor + 1, w.config.Window,
			}).Draw(w.t, "step"))
		case 9:
			ours, theirs := w.state()
			w.same("state", ours, theirs)
		}
	}
	for len(w.flying) > 0 {
		w.land(0)
	}
	ours, theirs := w.state()
	w.same("state at the end", ours, theirs)
}

// land ends a call in progress.
func (w *twins) land(i int) {
	w.flying[i].end(rapid.SampledFrom(results).Draw(w.t, "result"))
	w.flying = append(w.flying[:i:i], w.flying[i+1:]...)
}

// step lets time pass. The two machines differ on purpose if a probe is stuck, or if an
// open machine has been forgotten. To avoid that, step ends calls that could be probes
// before they are stuck, and asks both machines now and then. (They also differ for
// endpoints that were not reached, but such errors are not among the results.)
func (w *twins) step(d time.Duration) {
	for i := len(w.flying) - 1; i >= 0; i-- {
		if clock.Now()+d-w.flying[i].since > model.StuckProbeTimeout {
			w.land(i)
		}
	}
	for ; d > 0; d -= model.IdleExpiry / 2 {
		time.Sleep(min(d, model.IdleExpiry/2))
		w.state()
	}
}

// TestDoFollowsGobreaker checks that, without a cluster or with one that sends no advice, a Breaker
// follows gobreaker's own state machine on every trace of Do.
func TestDoFollowsGobreaker(t *testing.T) {
	checkProperty(t, func(t *rapid.T) {
		b := New("a", drawConfig(t))
		openFor := b.current.Load().openFor()
		g := gobreaker.NewCircuitBreaker[any](settings(*b.config.Load(), openFor))
		our := func(fn func() error) (ran bool) {
			swallow(func() {
				_ = b.Do(context.Background(), func(context.Context) error { ran = true; return fn() })
			})
			return ran
		}
		their := func(fn func() error) (ran bool) {
			swallow(func() { _, _ = g.Execute(func() (any, error) { ran = true; return nil, fn() }) })
			return ran
		}
		w := twins{t: t, config: *b.config.Load(), openFor: openFor,
			state: func() (string, string) { return b.State().String(), g.State().String() },
			call: func(result error) (bool, bool) {
				fn := func() error { return end(result) }
				return our(fn), their(fn)
			},
			begin: func() (func(error), func(error)) { return fly(our), fly(their) },
		}
		w.run()
		if b.current.Load().openFor() != openFor {
			t.Fatal("the machine was replaced on the way")
		}
	})
}

// fly starts a call on a goroutine of its own.
func fly(do func(fn func() error) bool) func(error) {
	result, done := make(chan error), make(chan bool, 1)
	go func() { done <- do(func() error { return end(<-result) }) }()
	synctest.Wait()
	select {
	case <-done:
		return nil
	default:
		return func(err error) { result <- err; <-done }
	}
}

// TestAllowFollowsGobreaker is TestDoFollowsGobreaker for Allow, whose calls overlap
// without goroutines.
func TestAllowFollowsGobreaker(t *testing.T) {
	checkProperty(t, func(t *rapid.T) {
		b := New("a", drawConfig(t))
		openFor := b.current.Load().openFor()
		g := gobreaker.NewTwoStepCircuitBreaker[any](settings(*b.config.Load(), openFor))
		begin := func() (func(error), func(error)) {
			ours, err := b.Allow()
			theirs, refusal := g.Allow()
			if (err == nil) != (ours != nil) || (refusal == nil) != (theirs != nil) {
				t.Fatalf("done and an error, or neither: %v, %v", err, refusal)
			}
			return ours, theirs
		}
		w := twins{t: t, config: *b.config.Load(), openFor: openFor, begin: begin,
			state: func() (string, string) { return b.State().String(), g.State().String() },
			call: func(result error) (bool, bool) {
				ours, theirs := begin()
				if ours != nil && theirs != nil {
					ours(result)
					ours(errBad) // a second report changes nothing
					theirs(result)
				}
				return ours != nil, theirs != nil
			},
		}
		w.run()
	})
}

// TestRareTraces checks traces that hardly ever come up by chance: on them a success does
// more than add to the sum, or does not count because it is too old.
func TestRareTraces(t *testing.T) {
	inRow := Config{ConsecutiveFailures: 3, MinRequests: -1}
	for _, tc := range []struct {
		name   string
		config Config
		trace  func(begin func() func(error))
	}{
		{"a late success ends its bucket's row", inRow, func(begin func() func(error)) {
			a, b, c := begin(), begin(), begin()
			time.Sleep(time.Second)
			next := begin()
			a(errBad)
			next(nil)
			b(nil)
			c(errBad)
			for range 9 {
				time.Sleep(time.Second)
				begin()(Neutral(errAside))
			}
			begin()(errBad)
			begin()(errBad)
		}},
		{"a success that comes too late ends no row", inRow, func(begin func() func(error)) {
			late := begin()
			time.Sleep(10 * time.Second)
			begin()(errBad)
			begin()(errBad)
			late(nil)
			time.Sleep(time.Second)
			begin()(nil)
			begin()(errBad)
		}},
		{"nor is it one of the window's", Config{ConsecutiveFailures: -1, MinRequests: 4}, func(begin func() func(error)) {
			late := []func(error){begin(), begin(), begin()}
			time.Sleep(11 * time.Second)
			begin()(nil)
			for _, end := range late {
				end(nil)
			}
			for range 3 {
				begin()(errBad)
			}
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				b := New("a", tc.config)
				g := gobreaker.NewTwoStepCircuitBreaker[any](settings(*b.config.Load(), b.current.Load().openFor()))
				tc.trace(func() func(error) {
					ours, refused := b.Allow()
					theirs, refusal := g.Allow()
					if refused != nil || refusal != nil {
						t.Fatalf("refused: %v, %v", refused, refusal)
					}
					return func(err error) { ours(err); theirs(err) }
				})
				if ours, theirs := b.State().String(), g.State().String(); ours != theirs {
					t.Errorf("ours is %v, gobreaker %v", ours, theirs)
				}
			})
		})
	}
}
