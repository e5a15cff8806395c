package failover_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// If a call spilled over and failed there too, the error says why it left its preferred endpoint:
// because of the cluster's verdict, or only because its first attempt had failed.
func TestDivertedErrorSaysWhy(t *testing.T) {
	why := inspect.Evidence{Aggregator: "m", Reporters: 5, Failures: 30, Outcomes: 40}
	cluster := func(a model.Advice) model.Advice {
		a.Source, a.Evidence = inspect.SourceCluster, why
		return heard(a)
	}
	ownTry := inspect.Evidence{Reporters: 1, Failures: 1, Outcomes: 1}
	for name, test := range map[string]struct {
		home     model.Advice
		source   inspect.Source
		age      time.Duration
		phi      float64
		evidence inspect.Evidence
	}{
		"fails at home":           {grouptest.Healthy, inspect.SourceLocal, 0, 1, ownTry},
		"retries are off at home": {cluster(grouptest.RetriesOff), inspect.SourceCluster, time.Second, 1, why},
		"dimmed at home":          {cluster(grouptest.AllRejected), inspect.SourceCluster, time.Second, 0, why},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				c, s := grouptest.InCluster("a", "b")
				if c.Retry.MaxAttempts = 2; test.phi == 0 { // no retry at the preferred endpoint
					c.Retry.MaxAttempts = 1
				}
				var told *failover.DivertedError
				c.Hooks.DivertedFor = func(_ context.Context, why *failover.DivertedError) { told = why }
				g := grouptest.New(t, c)
				test.home.AsOf = clock.Now()
				grouptest.Advise(s, "a", test.home)
				grouptest.Advise(s, "b", grouptest.Healthy)
				time.Sleep(time.Second)
				went, err := call(t, g, "a", "b")
				var diverted *failover.DivertedError
				if !errors.As(err, &diverted) || diverted != told || went[len(went)-1] != "b" {
					t.Fatalf("went to %q: %v; the hook was told %v", went, err, told)
				}
				want := failover.DivertedError{
					Service: "svc", From: "a", To: "b", Source: test.source, Age: diverted.Age, AdmitRatio: test.phi, Evidence: test.evidence,
				}
				if *diverted != want || diverted.Age.Round(100*time.Millisecond) != test.age {
					t.Errorf("%+v, want %+v of %v ago", *diverted, want, test.age)
				}
				var e *retry.Error
				if !errors.As(err, &e) || !errors.Is(e.Err, grouptest.ErrDown) || errors.Is(err, breaker.ErrOpen) || attempts.NotSent(err) {
					t.Errorf("the call was sent, and its last attempt failed: %v", err)
				}
				why := "svc/a is unhealthy"
				if test.source == inspect.SourceLocal {
					why = "it had failed at svc/a"
				}
				if text := err.Error(); !strings.Contains(text, "the call went to b because "+why) {
					t.Error(text)
				}
			})
		})
	}
}

// The error gives the reason even if the caller has cancelled.
func TestDivertedErrorAfterCancellation(t *testing.T) {
	c, s := grouptest.InCluster("a", "b")
	g := grouptest.New(t, c)
	grouptest.Advise(s, "b", grouptest.Healthy)
	ctx, cancel := context.WithCancel(t.Context())
	err := g.Do(ctx, func(_ context.Context, e failover.Endpoint) error {
		if e.Name == "b" {
			cancel()
		}
		return grouptest.ErrDown
	})
	var diverted *failover.DivertedError
	if !errors.As(err, &diverted) || !errors.Is(err, context.Canceled) {
		t.Errorf("ended with %v", err)
	}
}

// TestRefusalNamesTheFailingDependency checks that the error of a refused call names the endpoint's
// failing dependency, as the log does, whatever the source of the refusal.
func TestRefusalNamesTheFailingDependency(t *testing.T) {
	for name, full := range map[string]bool{"by this process": true, "by the cluster": false} {
		virtualtime.Test(t, func(t *testing.T) {
			c, s := grouptest.InCluster("a")
			c.Await = -1
			g := grouptest.New(t, c)
			for range 9 {
				s.Endpoint("a").RecordCause(clock.Now(), "payments bank")
			}
			if full {
				clustertest.FillLimit(s.Endpoint("a"), 10*time.Second)
			} else {
				grouptest.Advise(s, "a", heard(grouptest.AllRejected))
			}
			_, err := call(t, g)
			const want = ", because its calls to payments fail, and those of payments to bank fail: look at bank"
			if !errors.Is(err, breaker.ErrOpen) || !strings.HasSuffix(err.Error(), want) {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}
