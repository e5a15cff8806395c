package upstream

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

// The verdicts that an only caller gets show its own successes, and not those of other members.
func TestOnlyCallerLearnsNothingAboutOthers(t *testing.T) {
	for callers, want := range map[int]bool{1: false, 2: true} {
		e := NewService("payments").Endpoint("a")
		e.Publish(model.Advice{AdmitRatio: model.AdmitAll, FreshVerdicts: 3, FleetSize: callers, HealthyUntil: time.Minute})
		failing := recentOutcomes{streak: failureStreak, streakSince: 55 * time.Second, failedAt: secondOf(time.Minute)}
		if got := e.othersGetResponses(&failing); got != want {
			t.Errorf("with %d callers, othersGetResponses returns %t", callers, got)
		}
	}
}
