package member

// maxRankings limits the cache of aggregatorsOf. It is twice the number of quotas and retry budgets
// that a member can use, since other members can name anything.
const maxRankings = 4 * MaxUsed

// subject is something that has aggregators.
type subject struct {
	kind subjectKind
	name string
}

type subjectKind uint8

const (
	serviceSubject subjectKind = iota
	quotaSubject
	budgetSubject
)

// aggregatorsOf returns the aggregators of a subject, which the caller must not modify. It caches
// them until the roster changes, because choosing them visits every member, and single messages
// need them.
func (n *Member) aggregatorsOf(kind subjectKind, name string) []string {
	key := subject{kind, name}
	aggregators, ok := n.rankings[key]
	if ok {
		return aggregators
	}
	switch kind {
	case serviceSubject:
		aggregators = n.roster.Top(name)
	case quotaSubject:
		_, _, aggregators = n.roster.Sharers(name)
	case budgetSubject:
		aggregators = n.roster.BudgetAggregators(name)
	}
	if n.rankings == nil || len(n.rankings) >= maxRankings {
		n.rankings = map[subject][]string{}
	}
	n.rankings[key] = aggregators
	return aggregators
}
