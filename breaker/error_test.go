package breaker_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func TestOpenErrorOfTheLocalMachine(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		b := breaker.New("eu", breaker.Config{Service: "payments", OpenTimeout: time.Minute})
		times(row, b, errDown)
		time.Sleep(6 * time.Second)
		err := b.Do(t.Context(), func(context.Context) error { t.Error("ran"); return nil })
		wrapped := fmt.Errorf("pay: %w", err)
		var e *breaker.OpenError
		var unsent interface{ NotSent() bool }
		var netErr net.Error
		switch {
		case !errors.Is(wrapped, breaker.ErrOpen) || errors.Is(wrapped, errDown):
			t.Errorf("%v is not ErrOpen alone", wrapped)
		case !errors.As(wrapped, &e) || !errors.As(wrapped, &unsent) || !unsent.NotSent():
			t.Errorf("%v does not say that nothing was sent", wrapped)
		case !errors.As(wrapped, &netErr) || netErr.Timeout():
			t.Error("a refusal passes for a timeout")
		case e.Service != "payments" || e.Endpoint != "eu" || e.Source != inspect.SourceLocal || e.AdmitRatio != 0 || e.Retry:
			t.Errorf("the error is %+v", e)
		case e.Age != 6*time.Second || e.RetryIn < 54*time.Second || e.RetryIn > 60*time.Second:
			t.Errorf("age %v, retry in %v", e.Age, e.RetryIn)
		}
	})
}

// TestOpenErrorNamesTheRule checks that the error names the rule that opened the breaker, with the
// numbers of that rule.
func TestOpenErrorNamesTheRule(t *testing.T) {
	for name, tc := range map[string]struct {
		ok, failed, again int // calls that succeed, fail, and succeed, before all fail
		config            breaker.Config
		want              string
	}{
		"a row after successes": {ok: 58, want: fmt.Sprintf("the last %d attempts failed", row)},
		"the share of failures": {ok: 12, failed: 9, again: 1, config: breaker.Config{ConsecutiveFailures: 10, Window: 10 * time.Second, MinRequests: 25, FailureRatio: .5}, want: "13 of 26 attempts failed within 10 s"},
		"a share without rows":  {config: breaker.Config{ConsecutiveFailures: -1, MinRequests: 20}, want: "the last 20 attempts failed"},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			b := breaker.New("a", tc.config)
			times(tc.ok, b, nil)
			times(tc.failed, b, errDown)
			times(tc.again, b, nil)
			times(100, b, errDown)
			refusal := func() string { return fmt.Sprint(b.Do(t.Context(), func(context.Context) error { return nil })) }
			if got := refusal(); !strings.Contains(got, tc.want) {
				t.Errorf("%s: %s, want %q", name, got, tc.want)
			}
			time.Sleep(11*time.Second + 1)
			times(1, b, errDown) // the probe
			if got := refusal(); !strings.Contains(got, "the last probe failed (0 ms ago)") {
				t.Errorf("%s, and a probe: %s", name, got)
			}
		})
	}
}

func TestOpenErrorMessages(t *testing.T) {
	evidence := inspect.Evidence{Aggregator: "m7", Failures: 30, Outcomes: 40, Window: 5 * time.Second, Reporters: 4}
	for _, tc := range []struct {
		err  breaker.OpenError
		want string
	}{
		{breaker.OpenError{Endpoint: "eu", RetryIn: 1500 * time.Millisecond},
			"breaker: call to eu refused: local circuit breaker is open: too many attempts failed; next probe in about 1.5 s"},
		{breaker.OpenError{Service: "pay", Endpoint: "eu", Age: 2 * time.Second, Evidence: inspect.Evidence{Reporters: 1, Failures: 6, Outcomes: 10, Window: 10 * time.Second}},
			"breaker: call to pay/eu refused: local circuit breaker is open: 6 of 10 attempts failed within 10 s (2 s ago)"},
		{breaker.OpenError{Service: "pay", Endpoint: "eu", Age: 2 * time.Second, Evidence: inspect.Evidence{Reporters: 1, Failures: 10, Outcomes: 10, Window: 10 * time.Second}},
			"breaker: call to pay/eu refused: local circuit breaker is open: the last 10 attempts failed (2 s ago)"},
		{breaker.OpenError{Service: "pay", Endpoint: "eu", Age: 2 * time.Second, Evidence: inspect.Evidence{Reporters: 1, Failures: 1, Outcomes: 1, Window: 10 * time.Second}},
			"breaker: call to pay/eu refused: local circuit breaker is open: the last probe failed (2 s ago)"},
		{breaker.OpenError{Service: "pay"}, "breaker: call to pay refused: local circuit breaker is open: too many attempts failed"},
		{breaker.OpenError{Service: "pay", Endpoint: "eu", Source: inspect.SourceCluster, AdmitRatio: .25, Age: time.Second, Evidence: evidence},
			"breaker: call to pay/eu refused by the cluster: only 25% of first attempts are admitted (30 of 40 attempts failed within 5 s)"},
		{breaker.OpenError{Service: "pay", Endpoint: "eu", AdmitRatio: .25, Window: 12, Evidence: inspect.Evidence{Reporters: 1, Failures: 30, Outcomes: 40, Window: 5 * time.Second}},
			"breaker: call to pay/eu refused: local concurrency limit of 12 reached (30 of 40 attempts failed within 5 s)"},
		{breaker.OpenError{Service: "pay", Endpoint: "eu", AdmitRatio: 1, Window: 1, Retry: true, Evidence: inspect.Evidence{Reporters: 1, Failures: 3, TimedOut: 3, Outcomes: 4, Window: 5 * time.Second}},
			"breaker: retry to pay/eu refused: local concurrency limit of 1 leaves no capacity for retries (3 of 4 attempts timed out)"},
		{breaker.OpenError{Service: "pay", Endpoint: "eu", Surge: true, AdmitRatio: .25},
			"breaker: call to pay/eu refused: local traffic spike while the service is overloaded, so only 25% of calls are admitted"},
		{breaker.OpenError{Service: "pay", Endpoint: "eu", Source: inspect.SourceOperator, Retry: true},
			"breaker: retry to pay/eu refused by an operator: retries are off"},
	} {
		if got := tc.err.Error(); got != tc.want {
			t.Errorf("got  %q\nwant %q", got, tc.want)
		}
	}
}

// TestRefusalIsNeutral checks that a refusal says nothing about the endpoint to a breaker
// further up.
func TestRefusalIsNeutral(t *testing.T) {
	if got := breaker.DefaultClassify(fmt.Errorf("x: %w", &breaker.OpenError{})); got != breaker.OutcomeNeutral {
		t.Errorf("a refusal is classified as %v", got)
	}
	if breaker.DefaultClassify(nil) != breaker.OutcomeSuccess || breaker.DefaultClassify(errDown) != breaker.OutcomeFailure {
		t.Error("the default classes are wrong")
	}
}

// TestByVerdict checks that a caller that could retry elsewhere learns whether other
// members would refuse too.
func TestByVerdict(t *testing.T) {
	for source, want := range map[inspect.Source]bool{
		inspect.SourceLocal: false, inspect.SourceCluster: true, inspect.SourceOperator: true,
	} {
		if got := (&breaker.OpenError{Source: source}).ByVerdict(); got != want {
			t.Errorf("decided by %v: by verdict %v, want %v", source, got, want)
		}
	}
}
