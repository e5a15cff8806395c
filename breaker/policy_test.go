package breaker_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// TestBreakersReportTheirPolicy checks that a breaker reports its settings, however they were
// given, and that the report does not depend on the number of endpoints.
func TestBreakersReportTheirPolicy(t *testing.T) {
	tell := func(c breaker.Config, endpoints ...string) uint32 {
		s := upstream.NewService("svc")
		c.Service, c.Cluster = "svc", &cluster{clustertest.Of(s)}
		for _, name := range endpoints {
			breaker.New(name, c)
		}
		return s.Policy().Hash()
	}
	plain := tell(breaker.Config{}, "a")
	same := breaker.Config{
		Window: model.DefaultBreakerWindow, MinRequests: model.DefaultMinRequests, FailureRatio: model.DefaultFailureRatio,
		ConsecutiveFailures: model.DefaultConsecutiveFailures, OpenTimeout: model.DefaultOpenTimeout,
		Classify: func(error) breaker.Outcome { return breaker.OutcomeDefault },
	}
	if plain == 0 || plain != tell(same, "b", "a") {
		t.Error("defaults tell something else than the same numbers")
	}
	// If this fails, you have changed what every running member reports. Members of the last
	// release and of this one will then find that their policies differ.
	numbers := breaker.Config{Window: 10 * time.Second, MinRequests: 20, FailureRatio: .8, ConsecutiveFailures: 10, OpenTimeout: 10 * time.Second}
	if got, want := tell(numbers, "a"), uint32(0xd903c4d8); got != want {
		t.Errorf("the policy is %#x, want %#x", got, want)
	}
	if tell(breaker.Config{MinRequests: -1}, "a") != tell(breaker.Config{MinRequests: -9}, "a") {
		t.Error("two rules that are off tell different things")
	}
	for i, c := range []breaker.Config{
		{Window: time.Second}, {MinRequests: 1}, {FailureRatio: .6}, {ConsecutiveFailures: -1}, {OpenTimeout: time.Second}, {AttemptTimeout: time.Second},
	} {
		if tell(c, "a") == plain {
			t.Errorf("number %d tells nothing", i)
		}
	}
}
