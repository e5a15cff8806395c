package upstream

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

// The verdicts that an only caller gets show its own successes, and not those of other members.
func TestOnlyCallerLearnsNothingAboutOthers(t *testing.T) {
	for _, own := range []bool{true, false} {
		e := NewService("payments").Endpoint("a")
		e.Publish(model.Advice{AdmitRatio: model.AdmitAll, FreshVerdicts: 3, FleetSize: 1, OwnSuccesses: own, HealthyUntil: time.Minute})
		failing := recentOutcomes{streak: failureStreak, streakSince: 55 * time.Second, failedAt: secondOf(time.Minute)}
		if got := e.othersGetResponses(&failing); got == own {
			t.Errorf("if OwnSuccesses is %t, othersGetResponses returns %t", own, got)
		}
	}
}

// An overloaded dependency can fail the requests of one member, and serve those of the others.
func TestAFailingDependencyIsNoBrokenPath(t *testing.T) {
	e := NewService("payments").Endpoint("a")
	e.Join(state("open"))
	e.RecordCause(time.Minute, "ledger")
	if !e.OwnPathBroken(time.Minute) {
		t.Error("a single response hides a broken network path")
	}
	e.SetAnnouncedChain([]string{"ledger"})
	if e.OwnPathBroken(time.Minute) {
		t.Error("the network path counts as broken, although the server and its response name a dependency")
	}
	if !e.OwnPathBroken(time.Minute + causePeriod) {
		t.Error("an old response hides a broken network path")
	}
}
