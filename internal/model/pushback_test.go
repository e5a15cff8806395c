package model

import (
	"testing"
	"time"
)

// TestPushbackOverrulesNothing checks that a pushback leaves the local breaker in charge.
func TestPushbackOverrulesNothing(t *testing.T) {
	if left := (&Advice{}).Pushback(-time.Hour); left != 0 {
		t.Errorf("%v left of none", left)
	}
	if a := (&Advice{AdmitRatio: AdmitAll, PushbackUntil: time.Hour, FailingMembers: 100}); a.InForce() {
		t.Error("a pushback is in force")
	}
}
