package breaker

import (
	"errors"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/balancer/probing"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream/evidence"
)

// TestWithheldCallsGetTheirReason checks the errors of calls that a group keeps from an endpoint
// whose breaker is closed.
func TestWithheldCallsGetTheirReason(t *testing.T) {
	b := New("pay", Config{})
	m, now := (*machine)(b), clock.Now()
	for range 10 {
		b.record.Evidence.AddForRouting(now, now, model.Failure, probing.Failure{})
	}
	for reason, err := range map[string]error{
		"the endpoint keeps failing (10 of 10 attempts failed)":                 m.BypassError(now, evidence.BySchedule, false),
		"3 attempts are overdue, with no response for 2 s":                      m.StallError(now, 3, 2*time.Second),
		"the wait queue holds new calls, because 3 have failed in the last 2 s": m.OutageError(now, 3, 2*time.Second),
		"calls that are nearer to their deadlines are sent first":               m.BacklogError(now),
	} {
		if want := "breaker: call to pay refused: " + reason; err.Error() != want {
			t.Errorf("got %q, want %q", err, want)
		}
		e, ok := errors.AsType[*OpenError](err)
		if !ok || e.Evidence.Reporters != 1 || e.Evidence.Outcomes == 0 {
			t.Errorf("%q has no evidence", err)
		}
	}
}
