package member

import (
	"testing"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// The aggregators that turn retries off may report an outage that the advice does not have.
func TestDecisiveVerdictWithoutOutage(t *testing.T) {
	down := &storedVerdict{row: CompactVerdict{Phi: model.AdmitAll, Mode: coord.RetryRatio, Outage: model.Outage{State: model.Failing, ProbeChance: 1}}}
	stricter := &storedVerdict{row: CompactVerdict{Phi: model.AdmitAll, Mode: coord.RetryNone}}
	a := &model.Advice{AdmitRatio: model.AdmitAll, Mode: coord.RetryRatio}
	if got := decisive([]*storedVerdict{stricter, down}, a); got != down {
		t.Errorf("got %+v, want the verdict whose retry mode is in force", got)
	}
}
