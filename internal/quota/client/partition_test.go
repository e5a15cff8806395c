package client_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/quota"
	"github.com/murmuration-go/murmuration/internal/quota/client"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

// TestAggregatorsAfterAPartition has ten members share 100 calls per second. Some go missing, and
// newly chosen aggregators allocate more than before. That counts only once all unreachable members
// must have been detected.
func TestAggregatorsAfterAPartition(t *testing.T) {
	old, appointed := []string{"a", "b", "c"}, []string{"a", "d", "e"}
	for name, tc := range map[string]struct {
		missing  int
		stewards []string
		after    time.Duration
		want     int // calls a second
	}{
		"new stewards":                {2, appointed, 0, 20},
		"the same stewards":           {2, old, 0, 50},
		"new ones, nobody is missing": {0, appointed, 0, 50},
		"new ones, a minute later":    {2, appointed, time.Minute, 50},
	} {
		m := client.NewMember(0, client.Config{Limit: limits.Limit{Count: 100, Per: time.Second}})
		tell := func(now time.Duration, stewards []string, level float64) {
			for _, s := range stewards {
				m.Apply(now, s, quota.Allocation{Level: level, Limit: 100})
			}
		}
		m.SetMembership(0, 10, 0, old)
		tell(0, old, 20)
		m.SetMembership(0, 10-tc.missing, tc.missing, tc.stewards)
		sent := 0
		for now := tc.after; now < tc.after+4*time.Second; now += time.Millisecond {
			tell(now, tc.stewards, 50)
			if _, ok := m.Take(now, client.Request{Cost: 1}); ok && now >= tc.after+3*time.Second {
				sent++
			}
		}
		if sent < tc.want-1 || sent > tc.want+1 {
			t.Errorf("%s: %d calls a second, want %d", name, sent, tc.want)
		}
	}
}
