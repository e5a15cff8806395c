package breaker_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/retry/priority"
)

// TestThrottlingByClass checks that an admit ratio of 0.5 is divided by class, when a third each of
// the calls are critical-plus, critical and sheddable.
func TestThrottlingByClass(t *testing.T) {
	c := newAdvisor()
	b := breaker.New("a", in(c))
	defer b.Close()
	c.publish(model.Advice{AdmitRatio: model.AdmitAll / 2, Mode: inspect.RetryNone, Source: inspect.SourceCluster, Mix: model.Mix{Plus: 42, Sheddable: 42}})
	for class, want := range map[priority.Class][2]int{
		priority.CriticalPlus: {1000, 1000}, priority.Critical: {350, 650}, priority.Sheddable: {0, 0},
	} {
		ctx, ran := priority.With(t.Context(), class), 0
		for range 1000 {
			_ = b.Do(ctx, func(context.Context) error { ran++; return nil })
		}
		if ran < want[0] || ran > want[1] {
			t.Errorf("%d of 1000 calls that are %v went, want %d to %d", ran, class, want[0], want[1])
		}
	}
	var refusal *breaker.OpenError
	err := b.Do(priority.With(t.Context(), priority.Sheddable), func(context.Context) error { return nil })
	if !errors.As(err, &refusal) || refusal.Class != priority.Sheddable || !strings.Contains(err.Error(), "only 50% of first attempts are admitted, and none that are sheddable") {
		t.Errorf("a sheddable call: %v", err)
	}
	if s := c.endpoint().Sample(); s.Totals.Demand != 3001 || s.Mix != (model.Mix{Plus: 42, Sheddable: 42}) || !s.ShedsByClass {
		t.Errorf("reports %+v", s)
	}
}
