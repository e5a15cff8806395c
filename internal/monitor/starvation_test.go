package monitor

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model/culprit"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// starvationTick is what the program web sees of stock, and of its other service, in one tick.
type starvationTick struct {
	delay, had time.Duration
	stock      counts
	cause      inspect.Cause
	other      *upstream.Slowest // nil if there is no other service
}

// starvationRun passes ticks to a Watcher.
type starvationRun struct {
	w            *Watcher
	stock, other *Service
}

func newStarvationRun() *starvationRun {
	r := &starvationRun{w: New(Watcher{Member: &Member{Program: "web"}})}
	r.stock = &Service{Service: upstream.NewService("stock"), problem: new(problem)}
	r.other = &Service{Service: upstream.NewService("prices")}
	r.w.services = []*Service{r.stock, r.other}
	return r
}

// repeat runs n equal ticks, and returns the published finding.
func (r *starvationRun) repeat(n int, tick starvationTick) culprit.Finding {
	for range n {
		r.w.before = r.w.at
		r.w.at = r.w.at.Add(250 * time.Millisecond)
		if tick.other != nil {
			r.other.symptoms.add(r.w.at, *tick.other, 1)
		}
		r.stock.tick = tick.stock
		r.stock.symptoms.add(r.w.at, upstream.Slowest{Unanswered: tick.had}, tick.stock.ok)
		r.stock.updateFinding(r.w, &inspect.Service{
			Cause: tick.cause, Impact: inspect.ImpactFailing, Culprit: inspect.Culprit{Kind: inspect.CulpritService}, SchedulingDelay: tick.delay,
		})
	}
	return r.stock.finding.published
}

var (
	timingOut = counts{timedOut: 3, calls: inspect.CallCounts{Failed: 3}}

	onBusyHost = starvationTick{delay: 30 * time.Millisecond, had: time.Second, stock: timingOut, cause: inspect.CauseSlow}
	inShortage = starvationTick{delay: 200 * time.Millisecond, had: time.Second, stock: timingOut, cause: inspect.CauseSlow}
)

func TestWhomAStarvedProcessNames(t *testing.T) {
	const ms = time.Millisecond
	with := func(tick starvationTick, change func(*starvationTick)) starvationTick {
		change(&tick)
		return tick
	}
	cutShort := starvationTick{delay: 30 * ms, had: 50 * ms, stock: counts{calls: inspect.CallCounts{Failed: 3}}, cause: inspect.CauseSlow}
	rejected := inspect.CallCounts{Failed: 3, Rejected: 3}
	for _, tc := range []struct {
		name string
		tick starvationTick
		want string
	}{
		{"a small delay", onBusyHost, "stock"},
		{"a large delay, and no other service", inShortage, "web"},
		{"the other service is slow too", with(inShortage, func(k *starvationTick) { k.other = &upstream.Slowest{Excess: 700 * ms} }), "web"},
		{"the other service is spared", with(inShortage, func(k *starvationTick) { k.other = &upstream.Slowest{Excess: 50 * ms} }), "stock"},
		{"errors", with(inShortage, func(k *starvationTick) { k.stock = counts{failed: 3} }), "stock"},
		{"attempts wait", starvationTick{delay: time.Second, stock: counts{unsent: 3, calls: rejected}, cause: inspect.CauseFailing}, "web"},
		{"an exhausted quota", starvationTick{delay: time.Second, stock: counts{calls: rejected}}, "stock"},
		{"calls have little time left", cutShort, "web"},
		{"a hang elsewhere has used up that time", with(cutShort, func(k *starvationTick) {
			k.other = &upstream.Slowest{Unanswered: time.Second, Excess: time.Second}
		}), "stock"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if f := newStarvationRun().repeat(8, tc.tick); f.Service != tc.want {
				t.Errorf("the finding is %+v, want one about %s", f, tc.want)
			}
		})
	}
}

func TestBriefShortagesDoNotChangeTheCulprit(t *testing.T) {
	r := newStarvationRun()
	r.repeat(20, onBusyHost)
	for i := range 10 {
		during, after := r.repeat(4, inShortage), r.repeat(36, onBusyHost)
		if during.Service != "stock" || after.Service != "stock" {
			t.Fatalf("the findings during and after shortage %d are about %q and %q, want stock", i, during.Service, after.Service)
		}
	}
}

func TestALateShortageIsNotBackdated(t *testing.T) {
	r := newStarvationRun()
	r.repeat(120, onBusyHost)
	began := r.w.at
	if f := r.repeat(60, inShortage); f.Service != "web" || f.Since.Before(began) {
		t.Errorf("the finding is %+v, want one about web that begins no earlier than %v", f, began)
	}
}
