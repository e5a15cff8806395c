package breaker_test

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// opened returns a breaker whose open time has just passed, so that the next call is the
// probe.
func opened(t *testing.T, c breaker.Config) *breaker.Breaker {
	t.Helper()
	b := breaker.New("a", c)
	if got := times(20, b, errDown); got != row || b.State() != breaker.Open {
		t.Fatalf("%d ran, then %v; want 10, then open", got, b.State())
	}
	time.Sleep(11*time.Second + 1)
	return b
}

// TestStuckProbeIsGivenUp checks that a probe that never returns does not block the breaker
// forever. It is given up after 10 s, or after the open time if that is longer. After that
// a single failure opens the breaker.
func TestStuckProbeIsGivenUp(t *testing.T) {
	release := make(map[string]func())
	for name, probe := range map[string]func(b *breaker.Breaker){
		"done never called": func(b *breaker.Breaker) {
			if _, err := b.Allow(); err != nil {
				t.Error(err)
			}
		},
		"hangs": func(b *breaker.Breaker) {
			hang, gone := make(chan struct{}), make(chan struct{})
			go func() {
				defer close(gone)
				_ = b.Do(context.Background(), func(context.Context) error { <-hang; return nil })
			}()
			release["hangs"] = func() { close(hang); <-gone }
		},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				b := opened(t, breaker.Config{})
				probe(b)
				synctest.Wait()
				for range 9 { // every second of the wait
					time.Sleep(time.Second)
					if got := times(5, b, nil); got != 0 {
						t.Fatalf("%d calls ran beside the probe", got)
					}
				}
				time.Sleep(2*time.Second + 1)
				if got := times(5, b, errDown); got != 1 || b.State() != breaker.Open {
					t.Errorf("%d calls ran after the probe was given up, then %v; want 1, then open", got, b.State())
				}
				if end := release[name]; end != nil { // a late result, for a machine that has been replaced
					end()
					if b.State() != breaker.Open {
						t.Error("a late result closed it")
					}
				}
				time.Sleep(11*time.Second + 1)
				if got := times(5, b, nil); got != 5 || b.State() != breaker.Closed {
					t.Errorf("%d calls ran after recovery, then %v", got, b.State())
				}
				// Probation is over: the usual rule applies again, even after the success that
				// ended it has left the rolling window.
				time.Sleep(time.Hour)
				if got := times(row-1, b, errDown); got != row-1 || b.State() != breaker.Closed {
					t.Errorf("%d failures ran, then %v", got, b.State())
				}
			})
		})
	}
}

// TestProbeThatDoesNotReturn checks that a probe has failed if it ends its goroutine, or if
// Classify does not return.
func TestProbeThatDoesNotReturn(t *testing.T) {
	for name, how := range map[string]func(){"goexit": runtime.Goexit, "classify": nil} {
		virtualtime.Test(t, func(t *testing.T) {
			asked := false
			b := opened(t, breaker.Config{Classify: func(error) breaker.Outcome {
				if asked {
					panic("no idea")
				}
				return breaker.OutcomeDefault
			}})
			asked = how == nil
			gone := make(chan struct{})
			go func() {
				defer close(gone)
				defer func() { _ = recover() }()
				_ = b.Do(context.Background(), func(context.Context) error {
					if how != nil {
						how()
					}
					return nil
				})
			}()
			<-gone
			if b.State() != breaker.Open {
				t.Errorf("%s: the breaker is %v", name, b.State())
			}
		})
	}
}

// TestIdleStreamAsProbe checks that a probe that has opened a stream blocks other probes for a
// second, and that its result counts unless another probe has decided.
func TestIdleStreamAsProbe(t *testing.T) {
	for name, tc := range map[string]struct {
		err  error
		want breaker.State
	}{
		"answered": {nil, breaker.Closed},
		"failed":   {errDown, breaker.Open},
		"given up": {breaker.Neutral(errDown), breaker.HalfOpen},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			b := opened(t, breaker.Config{})
			w := attempts.NewStopwatch(t.Context(), false)
			end, ended := make(chan error), make(chan struct{})
			go func() {
				defer close(ended)
				_ = b.Do(w, func(context.Context) error { return <-end })
			}()
			time.Sleep(2 * time.Second)
			if got := times(5, b, nil); got != 0 {
				t.Errorf("%s: %d calls ran beside one that has opened nothing yet", name, got)
			}
			w.Open.Store(true)
			if got := times(5, b, breaker.Neutral(errDown)); got != 5 || b.State() != breaker.HalfOpen {
				t.Errorf("%s: %d calls ran beside the stream, then %v", name, got, b.State())
			}
			second, err := b.Allow()
			if err != nil {
				t.Fatal(err)
			}
			if got := times(5, b, nil); got != 0 {
				t.Errorf("%s: %d calls ran beside the second probe", name, got)
			}
			end <- tc.err
			<-ended
			if b.State() != tc.want {
				t.Errorf("%s: the breaker is %v, want %v", name, b.State(), tc.want)
			}
			second(breaker.Neutral(errDown))
			if b.State() != tc.want {
				t.Errorf("%s: late news made it %v", name, b.State())
			}
		})
	}
}

// TestProbationEndsWithASuccess checks that after a stuck probe, one success restores the
// usual rule.
func TestProbationEndsWithASuccess(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		b := opened(t, breaker.Config{})
		_, _ = b.Allow()
		time.Sleep(11*time.Second + 1)
		times(1, b, nil)
		time.Sleep(time.Minute)
		if got := times(row-1, b, errDown); got != row-1 || b.State() != breaker.Closed {
			t.Errorf("%d failures ran, then %v", got, b.State())
		}
	})
}

// TestIdleHalfOpenIsNotStuck checks that a half-open breaker without a probe is not replaced before it
// expires, although that takes longer than a probe may.
func TestIdleHalfOpenIsNotStuck(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var changes []string
		c := breaker.Config{Hooks: breaker.Hooks{StateChange: func(_, _ string, from, to breaker.State) {
			changes = append(changes, fmt.Sprint(from, "-", to))
		}}}
		b := opened(t, c)
		for range 2 {
			if b.State() != breaker.HalfOpen {
				t.Fatalf("the state is %v", b.State())
			}
			time.Sleep(15 * time.Second)
		}
		times(1, b, breaker.Neutral(errDown)) // a probe with a neutral outcome
		time.Sleep(15 * time.Second)
		if b.State() != breaker.HalfOpen {
			t.Errorf("after a neutral probe the state is %v", b.State())
		}
		times(1, b, nil)
		if want := []string{"closed-open", "open-half-open", "half-open-closed"}; !slices.Equal(changes, want) {
			t.Errorf("changes %q, want %q", changes, want)
		}
	})
}

// TestSharedByTests checks that a breaker which one test has opened does not refuse the calls of a later one in virtual
// time, which begins in the year 2000 and would never get as far.
func TestSharedByTests(t *testing.T) {
	b := breaker.New("a", breaker.Config{})
	if times(row, b, errDown); b.State() != breaker.Open {
		t.Fatal(b.State())
	}
	virtualtime.Test(t, func(*testing.T) {
		if times(1, b, nil) != 1 {
			t.Error("refused")
		}
	})
}
