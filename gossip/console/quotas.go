package console

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
)

// quota is this member's share of an API provider's rate limit. Rates are in units per second or,
// if Held is set, numbers of concurrent calls.
type quota struct {
	Name      string        `json:"name"`
	Limit     float64       `json:"limit"` // 0: not known yet
	Learned   bool          `json:"learned"`
	Held      bool          `json:"held"`
	Level     float64       `json:"level"`
	DecidedBy string        `json:"decided_by"`
	Wanted    float64       `json:"wanted"`
	Needed    float64       `json:"needed"`
	Others    float64       `json:"others"`
	Paused    time.Duration `json:"paused"`
	Waiting   float64       `json:"waiting"`

	Used    float64 `json:"used"`
	Refused float64 `json:"refused"`
	Waited  float64 `json:"waited"`
	Denied  float64 `json:"denied"`

	RecentlyDenied bool `json:"recently_denied"`
	RecentlyWaited bool `json:"recently_waited"`
}

const (
	recentDenialPeriod = 30 * time.Second // as long as the page shows the failed calls of a service
	recentWaitPeriod   = 3 * time.Second  // covers waits that begin and end between two snapshots
)

func quotas(c diagnostics.View) []quota {
	all := []quota{}
	histories := c.QuotaHistories()
	for _, q := range c.CoordQuotas() {
		s := q.Explain(clock.Now())
		x := quota{
			Name: s.Name, Limit: s.Rate, Learned: s.Learned, Held: s.Limit.Held(), Level: s.Level, DecidedBy: s.By.String(), Wanted: s.Wanted, Needed: s.Needed(), Others: s.Others,
			Paused: s.Paused, Waiting: s.Waiting, Used: s.Sums.Used, Refused: s.Sums.Refused, Waited: s.Sums.Waited, Denied: s.Sums.Denied,
			RecentlyDenied: time.Since(histories[s.Name].DeniedAt) < recentDenialPeriod,
			RecentlyWaited: time.Since(histories[s.Name].WaitedAt) < recentWaitPeriod,
		}
		if x.Limit > 0 {
			x.Level = min(x.Level, x.Limit)
		}
		all = append(all, x)
	}
	return all
}
