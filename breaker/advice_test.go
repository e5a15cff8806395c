package breaker_test

import (
	"context"
	"errors"
	"math"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// advisor publishes advice on one endpoint, as the driver of a member does.
type advisor struct{ *cluster }

func newAdvisor() *advisor { return &advisor{newCluster()} }

func (c *advisor) publish(a model.Advice) { c.endpoint().Publish(a) }

func (c *advisor) clear() { c.publish(model.Advice{AdmitRatio: model.AdmitAll}) }

func TestThrottlingAdmitsAFraction(t *testing.T) {
	const n = 20_000
	for _, phi := range []float64{0, .01, .25, .9} {
		c := newAdvisor()
		b := breaker.New("a", in(c))
		c.publish(model.Advice{AdmitRatio: model.RatioOf(phi), Mode: inspect.RetryNone, Source: inspect.SourceCluster})
		ran := times(n, b, nil)
		if got := float64(ran) / n; math.Abs(got-phi) > 6*math.Sqrt(phi*(1-phi)/n)+1e-4 {
			t.Errorf("phi %v let %v through", phi, got)
		}
		s := c.endpoint().Sample()
		if s.Totals.Demand != n || s.Totals.OK != uint64(ran) || s.TaggedSent != uint64(ran) {
			t.Errorf("of %d wanted and %d run, %+v was counted", n, ran, s)
		}
		state := breaker.Dimmed
		if phi == 0 {
			state = breaker.Open
		}
		if b.State() != state || b.Status().AdmitRatio != model.RatioOf(phi).Float() {
			t.Errorf("the status is %+v", b.Status())
		}
	}
}

func TestRefusalHasSourceAndEvidence(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		evidence := inspect.Evidence{Aggregator: "m3", State: "dim", Failures: 9, Outcomes: 10, Reporters: 4}
		for _, early := range []bool{false, true} { // early: the advice is published before the breaker exists
			c := newAdvisor()
			a := model.Advice{Mode: inspect.RetryNone, Source: inspect.SourceCluster, Evidence: evidence, AsOf: clock.Now() - 3*time.Second}
			if early {
				c.publish(a)
			}
			b := breaker.New("a", in(c))
			if !early {
				c.publish(a)
			}
			err := b.Do(t.Context(), func(context.Context) error { t.Error("ran"); return nil })
			var e *breaker.OpenError
			if !errors.As(err, &e) || !errors.Is(err, breaker.ErrOpen) {
				t.Fatalf("published early %v: refused with %v", early, err)
			}
			if e.Service != "svc" || e.Endpoint != "a" || e.Source != inspect.SourceCluster || e.Age != 3*time.Second || e.Evidence != evidence || e.Retry {
				t.Errorf("published early %v: the refusal is %+v", early, e)
			}
			if st := b.Status(); st.Source != inspect.SourceCluster || st.Age != 3*time.Second || st.Evidence != evidence || st.Retries != inspect.RetryNone {
				t.Errorf("the status is %+v", st)
			}
		}
	})
}

// TestAdviceBypassesLocalBreaker checks that the local state machine is bypassed while advice is in
// force, and restarts with empty counts when the advice ends.
func TestAdviceBypassesLocalBreaker(t *testing.T) {
	for _, a := range []model.Advice{
		{AdmitRatio: model.AdmitAll, Mode: inspect.RetryRatio, Source: inspect.SourceCluster},
		{AdmitRatio: model.AdmitAll, Mode: inspect.RetryNone, Source: inspect.SourceCluster},
		{AdmitRatio: model.AdmitAll, Source: inspect.SourceOperator}, // forced closed by an override
	} {
		c := newAdvisor()
		b := breaker.New("a", in(c))
		times(row-1, b, errDown)
		c.publish(a)
		if got := times(100, b, errDown); got != 100 || b.State() != breaker.Closed || b.Status().Source != a.Source {
			t.Errorf("%v: %d of 100 ran, %+v", a.Mode, got, b.Status())
		}
		c.clear()
		if got := times(row-1, b, errDown); got != row-1 || b.State() != breaker.Closed {
			t.Errorf("%v: what came before or under the advice was counted: %d ran", a.Mode, got)
		}
		if got := times(row-1, b, errDown); got != 1 || b.State() != breaker.Open || b.Status().AdmitRatio != 0 {
			t.Errorf("%v: then %d ran, %v", a.Mode, got, b.State())
		}
		c.publish(a) // advice also overrules an open local breaker
		if got := times(5, b, errDown); got != 5 {
			t.Errorf("%v: %d of 5 ran over an open machine", a.Mode, got)
		}
		c.clear()
		if b.State() != breaker.Closed {
			t.Errorf("%v: it came back %v", a.Mode, b.State())
		}
	}
}

// TestClusterDoesNotDelayLocalTrip checks that the breaker opens as soon in a coordinated cluster as without one.
func TestClusterDoesNotDelayLocalTrip(t *testing.T) {
	for _, lately := range []bool{false, true} {
		c := newAdvisor()
		rules := in(c)
		rules.ConsecutiveFailures = 10
		b := breaker.New("a", rules)
		c.publish(model.Advice{AdmitRatio: model.AdmitAll, RecentlyCoordinated: lately})
		if ran := times(20, b, errDown); ran != 10 || b.State() != breaker.Open {
			t.Errorf("stewards lately %v: %d calls ran and the breaker is %v, want 10 and open", lately, ran, b.State())
		}
	}
}

// TestClusterHandlesPartialFailures checks that a coordinated cluster handles partial failures, and
// that the local breaker opens only if almost no call succeeds.
func TestClusterHandlesPartialFailures(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		for _, tc := range []struct {
			lately   bool
			failures int // of ten calls
			want     breaker.State
		}{
			{false, 5, breaker.Closed}, {false, 9, breaker.Open},
			{true, 5, breaker.Closed}, {true, 8, breaker.Closed},
			{true, 10, breaker.Open},
		} {
			c := newAdvisor()
			config := in(c)
			config.OpenTimeout = 10 * time.Second
			b := breaker.New("a", config)
			c.publish(model.Advice{AdmitRatio: model.AdmitAll, RecentlyCoordinated: tc.lately})
			for range 60 {
				times(10-tc.failures, b, nil)
				times(tc.failures, b, errDown)
				time.Sleep(100 * time.Millisecond)
			}
			if got := b.State(); got != tc.want {
				t.Errorf("stewards lately %v, %d of 10 calls failing: it is %v, want %v", tc.lately, tc.failures, got, tc.want)
			}
		}
	})
}

func TestRetriesUnderAdvice(t *testing.T) {
	for _, tc := range []struct {
		advice  model.Advice
		goes    bool
		mode    inspect.RetryMode
		refused inspect.Source
	}{
		{advice: model.Advice{AdmitRatio: model.AdmitAll}, goes: true, mode: inspect.RetryAll},
		{advice: model.Advice{AdmitRatio: model.AdmitAll, Mode: inspect.RetryRatio, Source: inspect.SourceCluster}, goes: true, mode: inspect.RetryRatio},
		{advice: model.Advice{AdmitRatio: model.AdmitAll, Mode: inspect.RetryNone, Source: inspect.SourceCluster}, mode: inspect.RetryNone, refused: inspect.SourceCluster},
		{advice: model.Advice{AdmitRatio: model.RatioOf(.9), Mode: inspect.RetryNone, Source: inspect.SourceOperator}, mode: inspect.RetryNone, refused: inspect.SourceOperator},
	} {
		c := newAdvisor()
		b := breaker.New("a", in(c))
		c.publish(tc.advice)
		mode, err := b.Retryable()
		if mode != tc.mode || (err == nil) != tc.goes {
			t.Errorf("%+v: retryable %v, %v", tc.advice, mode, err)
		}
		ran := false
		err = breaker.DoAttempt(t.Context(), b, 2, func(context.Context) error { ran = true; return nil })
		var e *breaker.OpenError
		if ran != tc.goes || ran == errors.As(err, &e) {
			t.Errorf("%+v: a retry ran: %v; %v", tc.advice, ran, err)
		}
		if e != nil && (!e.Retry || e.Source != tc.refused) {
			t.Errorf("%+v: the refusal is %+v", tc.advice, e)
		}
		if s := c.endpoint().Sample(); s.Totals.Demand != 0 || s.Totals.Retries != map[bool]uint64{true: 1}[tc.goes] {
			t.Errorf("%+v: the retry was counted as %+v", tc.advice, s.Totals)
		}
	}
}

// TestRetriesUnderARetryLoop checks that the breaker distinguishes retries from first attempts by
// itself under retry.Do.
func TestRetriesUnderARetryLoop(t *testing.T) {
	c := newAdvisor()
	b := breaker.New("a", in(c))
	err := retry.Do(t.Context(), retry.Policy{BaseDelay: -1}, func(ctx context.Context) error {
		return b.Do(ctx, func(context.Context) error {
			c.publish(model.Advice{AdmitRatio: model.AdmitAll, Mode: inspect.RetryNone, Source: inspect.SourceCluster})
			return errDown
		})
	})
	var e *retry.Error
	if !errors.As(err, &e) || e.Attempts != 1 || !errors.Is(e.Err, errDown) || !errors.Is(e.Stop, breaker.ErrOpen) {
		t.Errorf("got %#v", err)
	}
}

func TestAllowUnderAdvice(t *testing.T) {
	c := newAdvisor()
	b := breaker.New("a", in(c))
	c.publish(model.Advice{Mode: inspect.RetryNone, Source: inspect.SourceCluster})
	if done, err := b.Allow(); !errors.Is(err, breaker.ErrOpen) || done != nil {
		t.Errorf("allowed under phi 0: %v", err)
	}
	c.publish(model.Advice{AdmitRatio: model.AdmitAll, Mode: inspect.RetryNone})
	done, err := b.Allow()
	if err != nil {
		t.Fatal(err)
	}
	done(errDown)
	done(nil) // once only
	if got := c.endpoint().Sample().Totals; got.FailFast != 1 || got.OK != 0 || got.Demand != 2 {
		t.Errorf("counted %+v", got)
	}
}
