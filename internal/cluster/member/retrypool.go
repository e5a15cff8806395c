package member

import (
	"hash/fnv"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
	"github.com/murmuration-go/murmuration/internal/quota"
)

// Retry budgets travel as quotas with reserved names. An aggregator keeps a quota.RetryPool for
// each budget and program, so that programs do not affect each other.

// budgetPrefix marks a quota name as a retry budget.
const budgetPrefix = "\x00"

// poolExpiry is how long a pool is kept without reports. A new pool starts full, so a short expiry
// would give extra tokens to a fleet that rarely calls.
const poolExpiry = 10 * time.Minute

// BudgetName returns the name of the quota that is the retry budget of a service.
func BudgetName(service string) string {
	if len(budgetPrefix)+len(service) <= coord.MaxName {
		return budgetPrefix + service
	}
	h := fnv.New64a()
	_, _ = h.Write([]byte(service))
	return budgetPrefix + strconv.FormatUint(h.Sum64(), 16)
}

// isBudget reports whether a report is about a retry budget. An API provider's quota has no
// Capacity, whatever its name.
func isBudget(row *wire.QuotaRow) bool {
	return row.Retries.Capacity > 0 && strings.HasPrefix(row.Name, budgetPrefix)
}

// retryPool is an aggregator's state for the retry budget of one program and one service.
type retryPool struct {
	key, quota string
	pool       quota.RetryPool
	mentions   quorum.Witnesses
}

// Name returns the key, which combines the names of the program and the quota.
func (p *retryPool) Name() string { return p.key }

// receiveBudget records a report about a retry budget, and returns the response if the report is
// urgent.
func (n *Member) receiveBudget(now time.Duration, from wire.Origin, row *wire.QuotaRow) (quota.Allocation, bool) {
	key := n.roster.Program(from.Member) + " " + row.Name // program names contain no space
	p := n.retryPools.Get(key)
	if p == nil {
		if !slices.Contains(n.aggregatorsOf(budgetSubject, row.Name), n.self) {
			n.stats.Drop(DropNotMine)
			return quota.Allocation{}, false
		}
		if n.retryPools.Len() >= maxQuotas {
			victim, ok := pickVictim(now, from.Member, n.retryPools.All(), func(p *retryPool) *quorum.Witnesses { return &p.mentions })
			if !ok {
				n.stats.Drop(DropFull)
				return quota.Allocation{}, false
			}
			n.retryPools.Drop(victim.key)
		}
		p = &retryPool{key: key, quota: row.Name, pool: *quota.NewRetryPool(now)}
		n.retryPools.Set(p)
	}
	p.mentions.Record(now, from.Member)
	p.pool.Report(now, from.Member, from.Incarnation, from.Seq, row.Report)
	if !row.Urgent {
		return quota.Allocation{}, false
	}
	return p.pool.Allocate(now, from.Member)
}

// shareBudgets lets each pool distribute its tokens, and sends the results to the members.
func (n *Member) shareBudgets(now time.Duration) {
	n.retryPools.DropFunc(func(p *retryPool) bool { return now-p.mentions.At >= poolExpiry })
	var post outbox[wire.LevelRow]
	for _, p := range n.retryPools.All() {
		p.pool.Tick(now, func(member string, a quota.Allocation) { post.add(member, wire.LevelRow{Name: p.quota, Allocation: a}) })
	}
	for _, member := range post.order {
		if n.roster.Has(member) {
			// A member runs one program, so its rows are already sorted by name.
			n.sendLevels(member, post.rows[member])
		}
	}
}
