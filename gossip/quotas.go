package gossip

import (
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/clock"
	"github.com/murmuration-go/murmuration/internal/joint"
	"github.com/murmuration-go/murmuration/internal/limits"
	"github.com/murmuration-go/murmuration/internal/node"
	"github.com/murmuration-go/murmuration/internal/quota"
	"github.com/murmuration-go/murmuration/internal/wire"
)

// share is this process's part in a quota, as the driver sees it. Package turns has the only kind, and says what the methods do. It
// is not named here, so that a member without quotas does not link it.
type share interface {
	limits.Quota
	AskWith(f func())
	Meet(now time.Duration, live, missing int, stewards []string)
	Told(now time.Duration, by string, a quota.Answer)
	Tick(now time.Duration) (quota.Report, bool)
	Urgent(now time.Duration) (quota.Report, bool)
}

func (c *cluster) HoldQuota(name string, create func() limits.Quota) (q limits.Quota, done func()) {
	if joint.CheckName(name) != nil {
		return nil, func() {}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, func() {}
	}
	u, _ := c.shares.Take(name, func() share {
		q := create().(share)
		q.AskWith(c.asks.Give)
		now := clock.Now()
		meet(now, q, c.rosterOf(c.roster.Members(), c.roster.Missing(now))) // the driver may not have heard of those whom this process has just joined
		return q
	})
	if u == nil {
		if c.refusedQuotas.Add(1) == 1 {
			c.cfg.Logger.Warn("gossip: too many quotas are in use, so this process keeps to this one and to any further ones by itself: "+
				"close limiters that are no longer used, and give those for the same quota the same name", "quota", name, "in_use", node.MaxUsed)
		}
		return nil, func() {}
	}
	return u.Value, sync.OnceFunc(func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		u.Done(clock.Now())
	})
}

func (c *cluster) CoordQuotas() []limits.Quota {
	all := []limits.Quota{}
	for _, q := range c.allShares() {
		all = append(all, q)
	}
	return all
}

// allShares returns this process's parts in quotas, by name.
func (c *cluster) allShares() []share {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := make([]share, 0, len(c.shares.All()))
	for _, u := range c.shares.All() {
		all = append(all, u.Value)
	}
	return all
}

// share tells the quotas of this process who shares them.
func (c *cluster) share(now time.Duration, r *node.Roster) {
	c.mu.Lock()
	c.sharers = r
	c.mu.Unlock()
	for _, q := range c.allShares() {
		meet(now, q, r)
	}
}

func meet(now time.Duration, q share, r *node.Roster) {
	live, missing, stewards := r.Sharers(q.Name())
	q.Meet(now, live, missing, stewards)
}

// quotas returns what this process has to say about its quotas in this tick.
func (d *driver) quotas(now time.Duration) (rows []wire.QuotaRow) {
	d.c.mu.Lock()
	d.c.shares.Forget(now - keepIdle)
	d.c.mu.Unlock()
	for _, q := range d.c.allShares() {
		if r, ok := q.Tick(now); ok {
			rows = append(rows, wire.QuotaRow{Name: q.Name(), Report: r})
		}
	}
	return rows
}

// askStewards reports about the quotas for which a call waits.
func (d *driver) askStewards(now time.Duration) {
	var rows []wire.QuotaRow
	for _, q := range d.c.allShares() {
		if r, ok := q.Urgent(now); ok {
			rows = append(rows, wire.QuotaRow{Name: q.Name(), Report: r})
		}
	}
	if len(rows) > 0 {
		d.carryOut(now, d.node.Ask(now, d.trust(), rows...))
	}
}

// level passes on what the stewards have answered.
func (d *driver) level(now time.Duration, out *node.Output) {
	if len(out.Levels) == 0 {
		return
	}
	for _, q := range d.c.allShares() {
		for _, l := range out.Levels {
			if l.Quota == q.Name() {
				q.Told(now, l.Steward, l.Answer)
			}
		}
	}
}

// keepPart leaves each quota of this process its part of the limit, now that it does not hear the others any more.
func (c *cluster) keepPart(now time.Duration) {
	c.mu.Lock()
	r := c.sharers
	c.mu.Unlock()
	if r == nil {
		return
	}
	for _, q := range c.allShares() {
		live, missing, _ := r.Sharers(q.Name())
		q.Meet(now, 1, live-1+missing, nil)
	}
}
