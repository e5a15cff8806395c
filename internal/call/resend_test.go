package call

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/retry/budget"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream/waitqueue"
)

func TestWhichResendsAreFree(t *testing.T) {
	inOutage := func(x *scene) { x.s.Diagnosed(waitqueue.Diagnosis{Outage: true}) }
	probe := func(x *scene) { x.s.Queued = waitqueue.Probe }
	rules[bool]{
		{"not while other calls succeed", unchanged, false},
		{"the backlog of an outage", inOutage, true},
		{"the probe of an outage", probe, true},
		{"a call whose retry a breaker has rejected", func(x *scene) { x.after(Condition{}, unavailable, open) }, true},
		{"not at a saturated server", func(x *scene) { probe(x); x.s.Diagnosed(waitqueue.Diagnosis{Outage: true, Saturated: true}) }, false},
		{"not if the cluster has found load shedding", func(x *scene) { x.s.At.Shedding = true; inOutage(x) }, false},
		{"not with a fixed budget", func(x *scene) { inOutage(x); x.l.FixedBudget = true }, false},
		{"always after a closed port", func(x *scene) { x.after(Condition{}, refused); x.l.FixedBudget = true }, true},
	}.check(t, newScene(Limits{Queue: true}, unavailable), func(x *scene) bool {
		return x.s.ResendIsFree(&x.l, x.s.Queued == waitqueue.Probe)
	})
}

// throttledWithoutTokens returns a call whose wait for a Retry-After of 5 s ends with an empty budget,
// while other calls succeed.
func throttledWithoutTokens(t *testing.T) *driver {
	d := newDriver(t, Settings{HasQueue: true, MaxWait: 20 * sec}, budget.Rules{Burst: -1, BaseRate: -1}, throttled)
	d.policy.OnQueued = nil
	go func() {
		for successes := time.Tick(300 * ms); ; {
			select {
			case <-successes:
				d.queue.Succeeded(nil, waitqueue.Success{Latency: ms})
			case <-t.Context().Done():
				return
			}
		}
	}()
	return d
}

func TestDeniedResendWaitsForAToken(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		d := throttledWithoutTokens(t)
		time.AfterFunc(10*sec, func() { d.policy.Budget.Success(false) })
		if do := d.next(); do != Queue || d.age() < 10*sec || d.age() > 12*sec {
			t.Errorf("action %d after %v, want a release soon after the success at 10 s", do, d.age())
		}
		if spent := d.policy.Budget.Totals().Spent; spent != budget.One {
			t.Errorf("it has spent %v tokens, want 1", spent.Float())
		}
		if got, want := strings.Join(d.log, " "), "joined OnWait denied"; got != want {
			t.Errorf("events %q, want %q: each is reported once", got, want)
		}
		d.Done()
	})
}

func TestDeniedResendEndsWithItsWait(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		d := throttledWithoutTokens(t)
		do := d.next()
		if do != Fail || !errors.Is(d.Stop, ErrBudgetExhausted) {
			t.Errorf("action %d with %v, want a failure that names the budget", do, d.Stop)
		}
		if d.age() < 19*sec || d.age() > 20*sec {
			t.Errorf("the call has ended after %v, want about 20 s", d.age())
		}
		d.Done()
	})
}
