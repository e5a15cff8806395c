package aggregator_test

import (
	"testing"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
)

// TestOverrideSuspendsDecisions checks that aggregators decide nothing while an override is in
// force, that a new aggregator inherits nothing from that time, and that the state starts afresh
// when the override ends. A single member that claims an override changes nothing.
func TestOverrideSuspendsDecisions(t *testing.T) {
	b := newBench(t, 5)
	b.ticks(40, well)
	b.ticks(8, load{slow: 100})
	applyOverride(b, 1)
	if d := b.ticks(4, load{slow: 3}); d.State != wire.Throttled || d.AdmitRatio == model.AdmitAll {
		t.Fatalf("with an order that only one member claims: %+v", d)
	}
	applyOverride(b, 5)
	for range 20 {
		if d := b.ticks(1, load{slow: 3}); d.State != wire.Closed || d.AdmitRatio != model.AdmitAll || d.Mode != inspect.RetryAll || d.Reason != aggregator.Overridden {
			t.Fatalf("under an order: %+v", d)
		}
	}
	applyOverride(b, 0)
	if d := b.ticks(40, well); d.State != wire.Closed || d.AdmitRatio != model.AdmitAll {
		t.Errorf("after the order, nothing failing: %+v", d)
	}
	for range 12 {
		b.ticks(1, load{slow: 3})
	}
	if b.d.State != wire.Throttled {
		t.Errorf("after the order, attempts failing: %+v", b.d)
	}

	// An aggregator is chosen while an override blocks all calls.
	b = newBench(t, 5)
	applyOverride(b, 5)
	for range 8 {
		for _, m := range b.members {
			m.row.AdmitRatio = 0
		}
		b.tick(load{dimmed: 10})
	}
	applyOverride(b, 0)
	b.follow(model.AdmitAll)
	if d := b.ticks(4, well); d.State != wire.Closed || d.AdmitRatio != model.AdmitAll {
		t.Errorf("a steward appointed under an order: %+v", d)
	}
}

// applyOverride puts the first n members under an operator's override.
func applyOverride(b *bench, n int) {
	for i, m := range b.members {
		m.row.Overridden = i < n
	}
}
