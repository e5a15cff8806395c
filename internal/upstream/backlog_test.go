package upstream_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

func TestAskingAgainReleasesNoMore(t *testing.T) {
	advice := &model.Advice{AdmitRatio: model.AdmitAll / 2, ReleaseRate: 0.5}
	for _, interval := range []time.Duration{time.Millisecond, 250 * time.Millisecond} {
		e := upstream.NewService("payments").Endpoint("a")
		admitted := 0
		for now := time.Hour; now <= time.Hour+time.Minute; now += interval {
			if e.AdmitWaiting(now, advice, 0, false) {
				admitted++
			}
		}
		if admitted != 30 {
			t.Errorf("a call that asks every %v is admitted %d times in a minute, want 30", interval, admitted)
		}
	}
}

func TestWaitingCallTakesTheAdmissionOfANewOne(t *testing.T) {
	advice := &model.Advice{AdmitRatio: model.AdmitAll, ReleaseRate: 0.01}
	e := upstream.NewService("payments").Endpoint("a")
	if e.AdmitWaiting(time.Hour, advice, 0, false) {
		t.Fatal("a call is admitted without a token")
	}
	e.YieldAdmission(advice, model.AdmitAll)
	if !e.AdmitWaiting(time.Hour, advice, 0, false) {
		t.Error("the admission is lost")
	}
	if e.AdmitWaiting(time.Hour, advice, 0, false) {
		t.Error("the admission is used twice")
	}
}

func TestUrgentCallsBorrowOnlyWithoutOverload(t *testing.T) {
	for ratio, want := range map[model.Ratio]int{model.AdmitAll: 2, model.AdmitAll / 2: 0} {
		advice := &model.Advice{AdmitRatio: ratio, ReleaseRate: 0.01}
		e := upstream.NewService("payments").Endpoint("a")
		admitted := 0
		for range 10 {
			if e.AdmitWaiting(time.Hour, advice, 0, true) {
				admitted++
			}
		}
		if admitted != want {
			t.Errorf("at an admit ratio of %.1f, %d calls are admitted, want %d", ratio.Float(), admitted, want)
		}
	}
}
