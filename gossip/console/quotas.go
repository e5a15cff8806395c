package console

import (
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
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

func quotas(c *gossip.Cluster) []quota {
	all := []quota{}
	var shares []limits.Quota
	if member, ok := coord.As[quotaLister](c); ok {
		shares = member.CoordQuotas()
	}
	var histories map[string]limits.History
	if member, ok := coord.As[quotaHistorian](c); ok {
		histories = member.QuotaHistories()
	}
	for _, q := range shares {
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

// quotaHistorian is a member that knows when its quotas have last restricted a call.
type quotaHistorian interface {
	coord.Member
	QuotaHistories() map[string]limits.History
}

// quotaLister is a member that lists this process's shares of quotas.
type quotaLister interface {
	coord.Member
	CoordQuotas() []limits.Quota
}
