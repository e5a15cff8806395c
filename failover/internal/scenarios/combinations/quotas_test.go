package combinations

import (
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// quotaKind says which quotas the clients of a service have.
type quotaKind string

const (
	noQuota          quotaKind = ""
	rateQuota        quotaKind = "rate"
	concurrencyQuota quotaKind = "concurrency"
	learnedQuota     quotaKind = "learned"
	endpointRates    quotaKind = "endpoint rates" // Each endpoint has its own rate.
	primarySlots     quotaKind = "primary slots"  // The same, but the first has a concurrency quota.
)

const quotaSlots = 10

func (c *client) addQuotas(d dice) {
	switch c.quota {
	case rateQuota:
		c.config.Quotas = c.openQuota(d, c.name, quota.Limit{Count: 30, Per: time.Second})
	case concurrencyQuota:
		c.config.Quotas = c.openQuota(d, c.name, quota.Limit{Count: quotaSlots})
	case learnedQuota:
		c.config.Quotas = c.openQuota(d, c.name, quota.Limit{})
	case endpointRates, primarySlots:
		byEndpoint := map[string][]*quota.Limiter{}
		for _, srv := range c.servers {
			limit := quota.Limit{Count: 15, Per: time.Second}
			if c.quota == primarySlots && srv.index == 0 {
				limit.Per = 0
			}
			byEndpoint[srv.url()] = c.openQuota(d, srv.addr, limit)
		}
		c.config.QuotasOf = func(e failover.Endpoint) []*quota.Limiter { return byEndpoint[e.URL] }
	}
}

// openQuota returns a list of one new quota.
func (c *client) openQuota(d dice, name string, limit quota.Limit) []*quota.Limiter {
	config := quota.Config{Cluster: c.r.cluster, Limit: limit, Safe: d.chance(.2), MaxWait: maybe(d, .2, -1, time.Second)}
	if c.r.telemetry != nil {
		config.Hooks = c.r.telemetry.Quota()
	}
	q := must(quota.New(name, config))
	c.quotas = append(c.quotas, q)
	c.onClose(q.Close)
	return []*quota.Limiter{q}
}
