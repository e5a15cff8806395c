package breaker_test

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestHasten checks that Hasten lets one probe through after half a second, and that the breaker
// follows its OpenTimeout again if that probe fails.
func TestHasten(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		b := breaker.New("a", breaker.Config{OpenTimeout: 10 * time.Second})
		if breaker.RecordOf(b).Hasten(false) {
			t.Error("a closed breaker has a probe to hasten")
		}
		times(row, b, errDown)
		time.Sleep(500 * time.Millisecond)
		if breaker.RecordOf(b).Hasten(false) || times(5, b, nil) != 0 {
			t.Error("a probe went too soon")
		}
		time.Sleep(1)
		if got := times(5, b, nil); got != 0 {
			t.Errorf("%d calls ran that nobody had hastened", got)
		}
		if !breaker.RecordOf(b).Hasten(false) {
			t.Fatal("no probe after half a second")
		}
		if got := times(5, b, errDown); got != 1 || b.State() != breaker.Open {
			t.Errorf("%d calls ran, then %v; want 1, then open", got, b.State())
		}
		time.Sleep(9 * time.Second)
		if got := times(5, b, nil); got != 0 {
			t.Errorf("%d calls ran before the open time was over", got)
		}
		if !breaker.RecordOf(b).Hasten(false) || times(5, b, nil) != 5 || b.State() != breaker.Closed {
			t.Errorf("a probe that went well left it %v", b.State())
		}
	})
}

// TestHastenRespectsAdvice checks that Hasten does nothing if the cluster or an operator has
// decided.
func TestHastenRespectsAdvice(t *testing.T) {
	for name, a := range map[string]model.Advice{
		"retries are off": {AdmitRatio: model.AdmitAll, Mode: inspect.RetryNone, Source: inspect.SourceCluster},
		"frozen":          {AdmitRatio: model.AdmitAll, Frozen: true},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			cl := newCluster()
			b := breaker.New("a", in(cl))
			times(row, b, errDown)
			time.Sleep(2 * time.Second)
			cl.endpoint().Publish(a)
			if breaker.RecordOf(b).Hasten(false) {
				t.Errorf("%s: hastened", name)
			}
		})
	}
}

// TestOnlyEndpointIsProbedEarly checks that the breaker of a group's only endpoint admits a probe
// after 0.5 s. That also holds in a cluster without a verdict, as when replicas make few calls.
func TestOnlyEndpointIsProbedEarly(t *testing.T) {
	for name, a := range map[string]model.Advice{
		"nobody is heard":      {AdmitRatio: model.AdmitAll},
		"the cluster is quiet": {AdmitRatio: model.AdmitAll, FreshVerdicts: 3, RecentlyCoordinated: true},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			cl := newCluster()
			b := breaker.New("a", in(cl))
			breaker.RecordOf(b).OnlyEndpoint.Store(true)
			cl.endpoint().Publish(a)
			times(row, b, errDown)
			time.Sleep(2 * time.Second) // in a cluster, the failure streak must last this long
			times(1, b, errDown)
			if b.State() != breaker.Open {
				t.Fatalf("%s: a row of failures left it %v", name, b.State())
			}
			time.Sleep(500*time.Millisecond + 1)
			if times(5, b, nil) != 5 || b.State() != breaker.Closed {
				t.Errorf("%s: half a second later the endpoint is well, and the breaker %v", name, b.State())
			}
		})
	}
}

// TestRestart has the only endpoint of a group listen again after a moment, as after a quick restart, or after long.
func TestRestart(t *testing.T) {
	for gone, late := range map[time.Duration]time.Duration{
		15 * time.Millisecond: 20 * time.Millisecond, 200 * time.Millisecond: 160 * time.Millisecond, time.Minute: 500 * time.Millisecond,
	} {
		virtualtime.Test(t, func(t *testing.T) {
			b := breaker.New("a", breaker.Config{})
			breaker.RecordOf(b).OnlyEndpoint.Store(true)
			began := time.Now()
			for b.Do(t.Context(), func(context.Context) error {
				if time.Since(began) < gone {
					return attempts.Mark{Unreached: true}.On(errDown)
				}
				return nil
			}) != nil {
				time.Sleep(time.Millisecond)
			}
			if took := time.Since(began) - gone; took > late+2*time.Millisecond {
				t.Errorf("a server that was gone for %v got the first call %v after its return", gone, took)
			}
		})
	}
}

func TestOnlyABreakerWithoutOpenTimeoutProbesEarly(t *testing.T) {
	unreached := &net.OpError{Op: "dial", Err: errDown}
	for _, test := range []struct {
		config  breaker.Config
		err     error
		openFor time.Duration
	}{
		{breaker.Config{}, errDown, 500 * time.Millisecond},
		{breaker.Config{}, unreached, 10 * time.Millisecond},
		{breaker.Config{OpenTimeout: 10 * time.Second}, errDown, 10 * time.Second},
		{breaker.Config{OpenTimeout: 10 * time.Second}, unreached, time.Second},
		{breaker.Config{ConsecutiveFailures: 5}, errDown, 500 * time.Millisecond},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			b := breaker.New("a", test.config)
			times(10, b, test.err)
			time.Sleep(test.openFor)
			before := times(5, b, nil)
			time.Sleep(test.openFor/10 + 1)
			if after := times(5, b, nil); before != 0 || after != 5 {
				t.Errorf("%+v: %d calls were sent in the open time, and %d of 5 after it", test, before, after)
			}
		})
	}
}

// TestOpenTimeoutRulesOutProbation checks that an open breaker closes without a success only if the
// program has not chosen how long it stays open.
func TestOpenTimeoutRulesOutProbation(t *testing.T) {
	for name, tc := range map[string]struct {
		config breaker.Config
		want   breaker.State
	}{
		"defaults":            {breaker.Config{}, breaker.Closed},
		"OpenTimeout":         {breaker.Config{OpenTimeout: 10 * time.Second}, breaker.Open},
		"ConsecutiveFailures": {breaker.Config{ConsecutiveFailures: 3}, breaker.Closed},
		"FailureRatio":        {breaker.Config{FailureRatio: 0.5}, breaker.Closed},
		"MinRequests":         {breaker.Config{MinRequests: 3}, breaker.Closed},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				b := breaker.New("a", tc.config)
				times(100, b, errDown)
				if b.State() != breaker.Open {
					t.Fatalf("the breaker is %v after 100 failures", b.State())
				}
				began := breaker.RecordOf(b).BeginProbation()
				if began != (tc.want == breaker.Closed) || b.State() != tc.want {
					t.Errorf("BeginProbation returned %v and left the breaker %v, want %v", began, b.State(), tc.want)
				}
			})
		})
	}
}
