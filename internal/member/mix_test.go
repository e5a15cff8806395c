package member_test

import (
	"testing"

	"github.com/murmuration-go/murmuration/internal/facts"
	"github.com/murmuration-go/murmuration/internal/joint"
	"github.com/murmuration-go/murmuration/internal/wire"
)

// TestMix checks that no single steward decides which classes go.
func TestMix(t *testing.T) {
	mostPlus, few, none := facts.Mix{Plus: 120}, facts.Mix{Plus: 40, Sheddable: 40}, facts.Mix{}
	for name, c := range map[string]struct {
		told [3]facts.Mix
		want facts.Mix
	}{
		"all agree":                 {told: [3]facts.Mix{few, few, few}, want: few},
		"one claims too much":       {told: [3]facts.Mix{mostPlus, few, few}, want: few},
		"one knows no classes":      {told: [3]facts.Mix{none, few, few}, want: few},
		"only one knows of classes": {told: [3]facts.Mix{none, none, few}, want: none},
	} {
		t.Run(name, func(t *testing.T) {
			s := newMember(t)
			for i, steward := range s.stewards {
				row := verdict(.25, joint.RetryNone, wire.Dim)
				row.Mix = c.told[i]
				s.hear(steward, row)
			}
			if s.wants(.25, joint.RetryNone, 3); s.advice.Mix != c.want {
				t.Errorf("got %v, want %v", s.advice.Mix, c.want)
			}
		})
	}
}
