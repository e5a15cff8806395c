package quota

// memberBurstFraction is the fraction of the provider's burst that the members' buckets may hold
// together. It is small because the aggregators must hold that much back from busy members, and
// because a provider may allow a smaller burst than its limit suggests.
const memberBurstFraction = 0.02

// MemberSavings returns how many units the members' buckets may hold together, beyond what the
// limit allows in one second. rate is the limit in units per second.
//
// The savings let a member admit a small burst at once under a limit with a long period, whose
// share of one second is often less than a call.
func MemberSavings(rate, burst float64) float64 {
	return max(memberBurstFraction*burst-max(rate, 1), 0)
}

// savingsPerMember returns one member's share of MemberSavings.
func (s *Aggregator) savingsPerMember() float64 {
	return MemberSavings(s.limit, s.burst) / float64(s.live+s.missing)
}

// unspentSavings returns how much of MemberSavings the members may still spend without asking.
// limited is the number of members that want more than their level, whose buckets are empty.
func (s *Aggregator) unspentSavings(limited float64) float64 {
	return s.savingsPerMember() * max(float64(s.live+s.missing)-limited, 0)
}
