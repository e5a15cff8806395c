package member

import (
	"testing"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// The stewards that turn retries off may be in an outage that the advice is not in.
func TestDecisiveVerdictWithoutOutage(t *testing.T) {
	down := &held{row: Said{Phi: model.PhiFull, Mode: coord.RetryRatio, Outage: model.Outage{State: model.Failing, ProbeChance: 1}}}
	stricter := &held{row: Said{Phi: model.PhiFull, Mode: coord.RetryNone}}
	a := &model.Advice{Phi: model.PhiFull, Mode: coord.RetryRatio}
	if got := decisive([]*held{stricter, down}, a); got != down {
		t.Errorf("got %+v, want the verdict whose retry mode is in force", got)
	}
}
