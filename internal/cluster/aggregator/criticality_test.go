package aggregator_test

import (
	"testing"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
)

// TestMix checks how an aggregator pools the criticality classes that members report.
func TestMix(t *testing.T) {
	b := newBench(t, 4)
	if b.ticks(8, well); b.d.Mix != (model.Mix{}) {
		t.Errorf("without classes: %v", b.d.Mix)
	}
	b.members[0].row.Mix = model.Mix{Plus: model.MixFull}
	b.members[1].row.Mix = model.Mix{Sheddable: model.MixFull}
	if b.ticks(40, well); b.d.Mix != (model.Mix{Plus: 32, Sheddable: 32}) {
		t.Errorf("a quarter each: %v", b.d.Mix)
	}
	if b.ticks(40, load{ok: 100_000, latency: healthy}, well); b.d.Mix.Plus > 75 {
		t.Errorf("one member claims to make nearly all calls, and gets %v", b.d.Mix)
	}
}

// TestMixWithoutOldMembers checks that members that throttle all classes equally are left out,
// since they take no capacity from others.
func TestMixWithoutOldMembers(t *testing.T) {
	b := newBench(t, 4)
	for i, m := range b.members {
		if m.row.Mix = (model.Mix{Plus: 64, Sheddable: 63}); i == 3 {
			m.row.Mix = model.Mix{} // This member does not support classes.
		}
	}
	b.ticks(40, well)
	for i := 0; i < 8 && b.d.State != wire.Throttled; i++ {
		b.tick(load{slow: 100})
	}
	for _, m := range b.members[:3] {
		m.row.ShedsByClass = true
	}
	if b.ticks(20, load{slow: 1, dimmed: 99}); b.d.Mix.Plus != 64 || b.d.Mix.Sheddable != 63 {
		t.Errorf("got %v, want that of the others", b.d.Mix)
	}
}

// TestFullyShedMembersCount checks that the demand of a member still counts when it sends nothing
// because all its calls are sheddable.
func TestFullyShedMembersCount(t *testing.T) {
	b := newBench(t, 3)
	for i, m := range b.members {
		if m.row.Mix = (model.Mix{Plus: model.MixFull}); i == 2 {
			m.row.Mix = model.Mix{Sheddable: model.MixFull}
		}
	}
	b.ticks(40, well)
	for i := 0; i < 8 && b.d.State != wire.Throttled; i++ {
		b.tick(load{ok: 60, latency: 60 * healthy, slow: 40})
	}
	for _, m := range b.members {
		m.row.ShedsByClass = true
	}
	b.ticks(12, load{ok: 60, latency: 60 * healthy, slow: 10, dimmed: 30}, load{ok: 60, latency: 60 * healthy, slow: 10, dimmed: 30}, load{dimmed: 100})
	if b.d.State != wire.Throttled || b.d.Demand < 1100 {
		t.Errorf("%v, demand %.0f a second, want 1200", b.d.State, b.d.Demand)
	}
}

// TestLoadSheddingBansRetries checks that an endpoint that sheds load gets no retries, and that one
// that fails for other reasons does.
func TestLoadSheddingBansRetries(t *testing.T) {
	refused, failed := func(n int) load { return load{ok: 40, latency: 5 * healthy, fast: n} }, func(n int) load { return load{ok: 4 * n, latency: healthy, fast: 6 * n} }
	for name, c := range map[string]struct {
		some, more load
		want       inspect.RetryMode
	}{
		"it gets too many":      {refused(40), refused(80), inspect.RetryNone},
		"errors for any load":   {failed(8), failed(12), inspect.RetryAll},
		"as many as ever":       {refused(60), refused(60), inspect.RetryAll},
		"it bears what it gets": {load{ok: 80, latency: 5 * healthy}, load{ok: 120, latency: 5 * healthy}, inspect.RetryAll},
		"it refuses everything": {load{fast: 80}, load{fast: 120}, inspect.RetryAll},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, 4)
			b.ticks(40, well)
			for range 40 {
				if b.d.Mode == inspect.RetryNone {
					b.tick(c.some)
				} else {
					b.tick(c.more)
				}
			}
			if b.d.Mode != c.want || b.d.AdmitRatio != model.AdmitAll {
				t.Errorf("%v: retries %v, phi %v; want %v", b.d.State, b.d.Mode, b.d.AdmitRatio, c.want)
			}
			if b.ticks(80, well); b.d.Mode != inspect.RetryAll {
				t.Errorf("20 s after that: retries %v", b.d.Mode)
			}
		})
	}
}
