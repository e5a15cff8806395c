package breaker_test

import (
	"context"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
)

func TestDeprecatedMethodsFollowAdvice(t *testing.T) {
	c := newAdvisor()
	b := breaker.New("a", in(c))
	type view struct {
		inTrouble, takes, ownPath, planned bool
		mode                               breaker.Mode
		failing                            int
		ordered                            model.OverrideKind
	}
	check := func(want view) {
		t.Helper()
		if got := (view{b.InTrouble(), b.Takes(), b.OwnPath(), b.Planned(), b.FirstMode(), b.Failing(), b.Ordered()}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
	check(view{takes: true, mode: breaker.RetryAll})
	c.publish(model.Advice{Mode: breaker.RetryNone, Source: model.SourceCluster, FailingMembers: 3, Routing: &model.Override{Kind: model.Drain}})
	check(view{inTrouble: true, mode: breaker.RetryNone, failing: 3, ordered: model.Drain})
}

func TestDeprecatedMethodsReport(t *testing.T) {
	c := newCluster()
	b := breaker.New("a", in(c))
	b.Locate("eu", true, 50)
	b.Needed()
	for _, n := range []int{breaker.First, breaker.Diverted} {
		b.DoAttempt(t.Context(), n, func(context.Context) error { return nil })
	}
	s := c.endpoint().Sample()
	if s.Place != (model.Place{Zone: "eu", Spillover: true, Capacity: 50}) || s.Flow.Need != 1 || s.Totals.Demand != 1 || s.Totals.OK != 2 {
		t.Errorf("the sample is %+v", s)
	}
}

// The verdicts that an only caller gets show its own successes, and not those of other members.
func TestOwnPathNeedsAnotherCaller(t *testing.T) {
	for _, own := range []bool{true, false} {
		c := newAdvisor()
		b := breaker.New("a", in(c))
		times(row, b, errDown)
		c.publish(model.Advice{
			AdmitRatio: model.AdmitAll, FreshVerdicts: 3, FleetSize: 1, OwnSuccesses: own,
			HealthyFrom: clock.Now() - time.Hour, HealthyUntil: clock.Now() + time.Hour,
		})
		if got := b.OwnPath(); got == own {
			t.Errorf("if OwnSuccesses is %t, OwnPath returns %t", own, got)
		}
	}
}
