package failover_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

// If nothing was sent, the error is the refusal of the nearest endpoint.
func TestRefusedOnly(t *testing.T) {
	g := grouptest.New(t, grouptest.Quick("a", "b"))
	grouptest.Trip(g, "a")
	grouptest.Trip(g, "b")
	_, err := call(t, g)
	e, ok := err.(*breaker.OpenError)
	if !ok || e.Endpoint != "a" || e.Service != "svc" || !errors.Is(err, breaker.ErrOpen) {
		t.Fatalf("the error is %#v, want a's refusal as it is", err)
	}
	if _, again := call(t, g); again != err {
		t.Error("the refusal is made anew for each call")
	}
}

func TestErrorAfterAttempts(t *testing.T) {
	g := grouptest.New(t, grouptest.Quick("a", "b"))
	_, err := call(t, g, "a", "b")
	var e *retry.Error
	if !errors.As(err, &e) || e.Attempts != 3 || e.Stop != nil || !errors.Is(err, grouptest.ErrDown) {
		t.Errorf("the error is %#v", err)
	}
	c := grouptest.Quick("a")
	c.Budget = retry.BudgetConfig{Burst: -1, Ratio: -1}
	if _, err := call(t, grouptest.New(t, c), "a"); !errors.Is(err, retry.ErrBudgetExhausted) || !errors.Is(err, grouptest.ErrDown) {
		t.Errorf("without a budget the error is %v", err)
	}
	// The breaker of the only endpoint opens while the retry waits. The error wraps both causes.
	c = grouptest.Quick("a")
	c.Breaker.ConsecutiveFailures = 1
	_, err = call(t, grouptest.New(t, c), "a")
	if !errors.As(err, &e) || e.Attempts != 1 || !errors.Is(e.Err, grouptest.ErrDown) || !errors.Is(e.Stop, breaker.ErrOpen) {
		t.Errorf("the error is %#v", err)
	}
}

func TestValueIsTheLastAttempts(t *testing.T) {
	g := grouptest.New(t, grouptest.Quick("a", "b", "c"))
	v, err := failover.Value(t.Context(), g, func(_ context.Context, e failover.Endpoint) (string, error) {
		if e.Name == "b" {
			return "from b", nil
		}
		return "from " + e.Name, grouptest.ErrDown
	})
	if v != "from b" || err != nil {
		t.Errorf("got %q, %v", v, err)
	}
	v, err = failover.Value(t.Context(), g, func(_ context.Context, e failover.Endpoint) (string, error) {
		return "from " + e.Name, grouptest.ErrDown
	})
	if v != "from c" || err == nil {
		t.Errorf("got %q, %v", v, err)
	}
	// If the retry is refused, by the breaker or by the function itself, the value of the last
	// attempt that was sent is returned with its error.
	n := 0
	v, err = failover.Value(t.Context(), g, func(context.Context, failover.Endpoint) (string, error) {
		if n++; n > 1 {
			return "", &breaker.OpenError{}
		}
		return "half an answer", grouptest.ErrDown
	})
	if v != "half an answer" || !errors.Is(err, breaker.ErrOpen) || !errors.Is(err, grouptest.ErrDown) {
		t.Errorf("got %q, %v", v, err)
	}
	only := grouptest.New(t, grouptest.Quick("a"))
	v, err = failover.Value(t.Context(), only, func(context.Context, failover.Endpoint) (string, error) {
		grouptest.Trip(only, "a")
		return "half an answer", grouptest.ErrDown
	})
	if v != "half an answer" || !errors.Is(err, breaker.ErrOpen) || !errors.Is(err, grouptest.ErrDown) {
		t.Errorf("got %q, %v", v, err)
	}
}

// Pushback from one endpoint does not delay a retry at another.
func TestRetryAfterElsewhere(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		for _, names := range [][]string{{"a", "b"}, {"a"}} {
			c := grouptest.Quick(names...)
			c.Retry.MaxRetryAfter = 10 * time.Second
			g := grouptest.New(t, c)
			start := time.Now()
			n := 0
			err := g.Do(t.Context(), func(context.Context, failover.Endpoint) error {
				if n++; n == 1 {
					return retry.After(grouptest.ErrDown, 9*time.Second)
				}
				return nil
			})
			if waited := time.Since(start) >= 9*time.Second; err != nil || waited != (len(names) == 1) {
				t.Errorf("%q: %v after %v", names, err, time.Since(start))
			}
		}
	})
}

// A retry that is refused after its wait goes to the next endpoint at once.
func TestEndpointOpensDuringTheWait(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var g *failover.Group
		c := grouptest.Quick("a", "b", "c")
		siblings(&c)
		c.Retry.Hooks.Wait = func(context.Context, retry.Attempt, error, time.Duration) { grouptest.Trip(g, "b") }
		g = grouptest.New(t, c)
		var went []string
		start := time.Now()
		err := g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
			if went = append(went, e.Name); e.Name == "a" {
				return grouptest.ErrDown
			}
			return nil
		})
		if err != nil || !slices.Equal(went, []string{"a", "c"}) || time.Since(start) > c.Retry.MaxDelay {
			t.Errorf("went to %q in %v: %v", went, time.Since(start), err)
		}
	})
}

// An endpoint that was skipped before the wait may be asked again after it.
func TestEndpointRecoversDuringTheWait(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := grouptest.Quick("a", "b", "c")
		c.Breaker.OpenTimeout = time.Second
		var g *failover.Group
		c.Retry.Hooks.Wait = func(context.Context, retry.Attempt, error, time.Duration) {
			time.Sleep(2 * time.Second)
			grouptest.Trip(g, "c")
		}
		g = grouptest.New(t, c)
		grouptest.Trip(g, "a")
		var went []string
		err := g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
			if went = append(went, e.Name); e.Name == "b" {
				return grouptest.ErrDown
			}
			return nil
		})
		if err != nil || !slices.Equal(went, []string{"b", "a"}) {
			t.Errorf("went to %q: %v", went, err)
		}
	})
}

// The same without another endpoint: the token is given back, and the call returns the value and
// the error of the attempt that was sent.
func TestOnlyEndpointOpensDuringTheWait(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := grouptest.Quick("a")
		c.Budget = retry.BudgetConfig{Burst: 2, Ratio: -1}
		c.Breaker.OpenTimeout = 10 * time.Second // or else there is a probe half a second later
		g := grouptest.New(t, c)
		time.AfterFunc(time.Second, func() { grouptest.Trip(g, "a") })
		v, err := failover.Value(t.Context(), g, func(context.Context, failover.Endpoint) (int, error) {
			return 7, retry.After(grouptest.ErrDown, 2*time.Second)
		})
		var e *retry.Error
		if v != 7 || !errors.As(err, &e) || e.Attempts != 1 || !errors.Is(e.Stop, breaker.ErrOpen) || !errors.Is(e.Err, grouptest.ErrDown) {
			t.Errorf("got %d, %v", v, err)
		}
		if got := g.Explain().BudgetTokens; got != 2 {
			t.Errorf("%v tokens are left, want 2", got)
		}
	})
}

func TestCallersContext(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := grouptest.Quick("a", "b")
		c.Retry.AttemptTimeout = time.Second
		c.Breaker.OpenTimeout, c.Breaker.Window = time.Hour, time.Hour
		g := grouptest.New(t, c)
		hang := func(ctx context.Context, _ failover.Endpoint) error { <-ctx.Done(); return ctx.Err() }
		for range 20 { // neutral outcomes open neither breaker
			ctx, cancel := context.WithCancel(t.Context())
			time.AfterFunc(100*time.Millisecond, cancel)
			if err := g.Do(ctx, hang); !errors.Is(err, context.Canceled) {
				t.Fatal(err)
			}
		}
		if opened(t, g, "a") {
			t.Fatal("cancelled calls opened the breaker")
		}
		for range 10 { // the attempt's own timeouts are failures
			_ = g.Do(t.Context(), hang)
		}
		for _, name := range []string{"a", "b"} { // the breaker or the concurrency limit, whichever reacts first
			if grouptest.State(t, g, name).State == breaker.Closed {
				t.Errorf("timeouts have not restricted %s", name)
			}
		}
	})
}

func TestHooks(t *testing.T) {
	var told []string
	tell := func(format string, args ...any) { told = append(told, fmt.Sprintf(format, args...)) }
	c := grouptest.Quick("a", "b")
	c.Hooks.Routed = func(_ context.Context, service, endpoint string, attempt int) {
		tell("%s/%s %d", service, endpoint, attempt)
	}
	c.Hooks.Refused = func(_ context.Context, service string, err error) {
		tell("%s refused %v", service, errors.Is(err, breaker.ErrOpen))
	}
	c.Retry.Hooks.CallEnd = func(_ context.Context, i retry.CallInfo) { tell("end %s %d %v", i.Service, i.Attempts, i.Err == nil) }
	c.Retry.Hooks.AttemptEnd = func(_ context.Context, a retry.Attempt, err error) {
		tell("%s %d ended %v", a.Endpoint, a.Number, err)
	}
	g := grouptest.New(t, c)
	_, _ = call(t, g, "a")
	grouptest.Trip(g, "a")
	grouptest.Trip(g, "b")
	_, _ = call(t, g)
	if want := []string{
		"svc/a 1", "a 1 ended down", "svc/b 2", "b 2 ended <nil>", "end svc 2 true",
		"svc refused true", "end svc 0 false",
	}; !slices.Equal(told, want) {
		t.Errorf("told %q\nwant %q", told, want)
	}

	told = nil
	func() {
		defer func() { _ = recover() }()
		c.Hooks = failover.Hooks{}
		_ = grouptest.New(t, c).Do(t.Context(), func(context.Context, failover.Endpoint) error { panic("oh") })
	}()
	if want := []string{"a 1 ended " + retry.ErrNoReturn.Error(), "end svc 0 false"}; !slices.Equal(told, want) {
		t.Errorf("with a panic: told %q\nwant %q", told, want)
	}
}

func TestGroupCallsDoNotAllocate(t *testing.T) {
	if testenv.RaceDetector {
		t.Skip("the race detector allocates")
	}
	ctx := t.Context()
	shadow := upstream.NewService("svc")
	shadow.Shadow(upstream.ShadowByCluster, true)
	for name, cluster := range map[string]failover.Cluster{"alone": nil, "in a cluster": clustertest.Of(upstream.NewService("svc")), "in shadow mode": clustertest.Of(shadow)} {
		c := grouptest.Quick("a", "b")
		c.Cluster = cluster
		g := grouptest.New(t, c)
		fn := func(context.Context, failover.Endpoint) error { return nil }
		do := func() { _ = g.Do(ctx, fn) }
		if n := testing.AllocsPerRun(500, do); n != 0 {
			t.Errorf("%s: a healthy call allocates %v times", name, n)
		}
		grouptest.Trip(g, "a")
		if n := testing.AllocsPerRun(500, do); n != 0 {
			t.Errorf("%s: passing over allocates %v times", name, n)
		}
		grouptest.Trip(g, "b")
		if n := testing.AllocsPerRun(500, do); n != 0 {
			t.Errorf("%s: a refused call allocates %v times", name, n)
		}
		if cluster == nil {
			continue
		}
		c.Await = -1 // otherwise a call without any timeout waits for capacity
		g = grouptest.New(t, c)
		service := upstream.Resolve(cluster, "")
		clustertest.FillLimit(service.Endpoint("a"), 10*time.Second)
		if n := testing.AllocsPerRun(500, do); n != 0 {
			t.Errorf("%s: passing over one that is full allocates %v times", name, n)
		}
		clustertest.FillLimit(service.Endpoint("b"), 10*time.Second)
		if n := testing.AllocsPerRun(500, do); n != 0 {
			t.Errorf("%s: a call for which there is no room allocates %v times", name, n)
		}
		if err := g.Do(ctx, fn); !errors.Is(err, breaker.ErrOpen) {
			t.Errorf("%s: a call for which there is no room ends with %v", name, err)
		}
	}
}
