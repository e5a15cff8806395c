package member

import (
	"testing"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
)

// The aggregators that turn retries off may report an outage that the advice does not have.
func TestDecisiveVerdictWithoutOutage(t *testing.T) {
	down := &storedVerdict{row: CompactVerdict{AdmitRatio: model.AdmitAll, Mode: inspect.RetryRatio, Outage: model.Outage{State: model.Failing, ProbeChance: 1}}}
	stricter := &storedVerdict{row: CompactVerdict{AdmitRatio: model.AdmitAll, Mode: inspect.RetryNone}}
	a := &model.Advice{AdmitRatio: model.AdmitAll, Mode: inspect.RetryRatio}
	if got := decisive([]*storedVerdict{stricter, down}, a); got != down {
		t.Errorf("got %+v, want the verdict whose retry mode is in force", got)
	}
}
