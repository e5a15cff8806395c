package member

import (
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
	"github.com/murmuration-go/murmuration/internal/quota"
)

// A member passes the reports of its process about quotas on to their stewards, with the reports about services if there are
// any. As a steward it runs quota.Steward on them, and answers.

// maxQuotas limits for how many quotas a member is a steward.
const maxQuotas = 1024

// Level is what a steward has answered about a quota of this process.
type Level struct {
	Quota, Steward string
	quota.Answer
}

// pool is what a member knows about a quota as one of its stewards.
type pool struct {
	name   string
	law    *quota.Steward
	voices quorum.Voices // members that report about it
}

// Name returns the quota's name.
func (p *pool) Name() string { return p.name }

// share tells the stewards of quotas who is there, or ends their work here.
func (n *Member) share() {
	n.pools.DropFunc(func(p *pool) bool {
		live, missing, stewards := n.roster.Sharers(p.name)
		p.law.Meet(live, missing, n.roster.Has)
		return !slices.Contains(stewards, n.self)
	})
	n.retryPools.DropFunc(func(p *retryPool) bool { return !slices.Contains(n.roster.BudgetStewards(p.quota), n.self) })
	for from := range n.levels {
		if !n.roster.Has(from) {
			delete(n.levels, from)
		}
	}
}

// Ask reports about quotas for which a call waits, without waiting for the next tick.
func (n *Member) Ask(now time.Duration, quotas ...wire.QuotaRow) *Output {
	n.out.reset()
	n.post(now, quotas)
	if n.hears != nil {
		n.hears.Asked(now, quotas, &n.out)
	}
	return &n.out
}

// heardQuotas takes in another member's reports about quotas, or this one's, and answers what is urgent.
func (n *Member) heardQuotas(now time.Duration, from wire.Origin, rows []wire.QuotaRow) {
	var answers []wire.LevelRow
	var places []*pool
	for i := range rows {
		row := &rows[i]
		if isBudget(row) {
			if a, ok := n.heardBudget(now, from, row); ok {
				answers = append(answers, wire.LevelRow{Name: row.Name, Answer: a})
			}
			continue
		}
		p := n.pool(now, row.Name, from.Member)
		if p == nil {
			continue
		}
		p.law.Report(now, from.Member, from.Incarnation, from.Seq, row.Report)
		if !row.Urgent {
			continue
		}
		if a, ok := p.law.Answer(now, from.Member); ok {
			answers = append(answers, wire.LevelRow{Name: p.name, Answer: a})
		}
		if row.Held { // others may wait for a place that is free now
			places = append(places, p)
		}
	}
	n.tellLevels(from.Member, answers)
	n.tellChanges(now, places)
}

// pool returns what the member knows about a quota that a member reports about. It returns nil if the member is not one of the
// quota's stewards, and if there is no room.
func (n *Member) pool(now time.Duration, name, by string) *pool {
	p := n.pools.Get(name)
	if p == nil {
		live, missing, stewards := n.roster.Sharers(name)
		if !slices.Contains(stewards, n.self) {
			n.stats.Drop(DropNotMine)
			return nil
		}
		if n.pools.Len() >= maxQuotas {
			victim, ok := yields(now, by, n.pools.All(), func(p *pool) *quorum.Voices { return &p.voices })
			if !ok {
				n.stats.Drop(DropFull)
				return nil
			}
			n.pools.Drop(victim.name)
		}
		p = &pool{name: name, law: quota.NewSteward(now)}
		p.law.Meet(live, missing, n.roster.Has)
		n.pools.Set(p)
	}
	p.voices.Hear(now, by)
	return p
}

// level tells members what has changed about the quotas for which this member is a steward.
func (n *Member) level(now time.Duration) {
	n.pools.DropFunc(func(p *pool) bool { return now-p.voices.At >= spokenFor })
	n.tellChanges(now, n.pools.All())
	n.shareBudgets(now)
}

// tellChanges does that for some of these quotas.
func (n *Member) tellChanges(now time.Duration, pools []*pool) {
	var post outbox[wire.LevelRow]
	for _, p := range pools {
		p.law.Tick(now, func(member string, a quota.Answer) { post.add(member, wire.LevelRow{Name: p.name, Answer: a}) })
	}
	for _, member := range post.order {
		n.tellLevels(member, post.rows[member])
	}
}

func (n *Member) tellLevels(to string, rows []wire.LevelRow) {
	if len(rows) == 0 {
		return
	}
	v := &wire.Verdicts{Origin: n.origin(), Levels: rows}
	if to == n.self {
		n.heardLevels(v)
		return
	}
	n.sendVerdicts(to, v)
}

// heardLevels passes on what a steward has answered, unless it was overtaken. Whoever uses the quota knows its stewards.
func (n *Member) heardLevels(m *wire.Verdicts) {
	if len(m.Levels) == 0 {
		return
	}
	if last, ok := n.levels[m.Origin.Member]; ok && !m.Origin.Newer(last) {
		n.stats.Drop(DropStale)
		return
	}
	n.levels[m.Origin.Member] = m.Origin
	for i := range m.Levels {
		n.out.Levels = append(n.out.Levels, Level{m.Levels[i].Name, m.Origin.Member, m.Levels[i].Answer})
	}
}
