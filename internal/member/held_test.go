package member

import (
	"testing"

	"github.com/murmuration-go/murmuration/internal/facts"
	"github.com/murmuration-go/murmuration/internal/joint"
)

// The stewards that turn retries off may be in an outage that the advice is not in.
func TestDecisiveVerdictWithoutOutage(t *testing.T) {
	down := &held{row: Said{Phi: facts.PhiFull, Mode: joint.RetryRatio, Outage: facts.Outage{State: facts.Failing, ProbeChance: 1}}}
	stricter := &held{row: Said{Phi: facts.PhiFull, Mode: joint.RetryNone}}
	a := &facts.Advice{Phi: facts.PhiFull, Mode: joint.RetryRatio}
	if got := decisive([]*held{stricter, down}, a); got != down {
		t.Errorf("got %+v, want the verdict whose retry mode is in force", got)
	}
}
