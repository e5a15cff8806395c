package member_test

import (
	"testing"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
)

// TestMix checks that no single aggregator decides which classes are admitted.
func TestMix(t *testing.T) {
	mostPlus, few, none := model.Mix{Plus: 120}, model.Mix{Plus: 40, Sheddable: 40}, model.Mix{}
	for name, c := range map[string]struct {
		told [3]model.Mix
		want model.Mix
	}{
		"all agree":                 {told: [3]model.Mix{few, few, few}, want: few},
		"one claims too much":       {told: [3]model.Mix{mostPlus, few, few}, want: few},
		"one knows no classes":      {told: [3]model.Mix{none, few, few}, want: few},
		"only one knows of classes": {told: [3]model.Mix{none, none, few}, want: none},
	} {
		t.Run(name, func(t *testing.T) {
			s := newMember(t)
			for i, aggregatorName := range s.stewards {
				row := verdict(.25, inspect.RetryNone, wire.Throttled)
				row.Mix = c.told[i]
				s.hear(aggregatorName, row)
			}
			if s.wants(.25, inspect.RetryNone, 3); s.advice.Mix != c.want {
				t.Errorf("got %v, want %v", s.advice.Mix, c.want)
			}
		})
	}
}
