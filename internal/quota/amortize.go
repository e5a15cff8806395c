package quota

// visitsPerReport is how many members an aggregator visits for each report between two ticks, on
// average. Up to this many members, every report has its full effect at once. In a larger fleet the
// effect follows after about Tick / visitsPerReport, because each active member reports once a
// tick. A higher value shortens that delay, and makes each report more expensive.
const visitsPerReport = 32

// amortizer spreads the cost of a pass over all members across their reports, so that the work for
// one report does not grow with the fleet. A minimum interval would do that too, but it would delay
// a small fleet, or need a timer.
type amortizer struct {
	reports int // since the last pass
}

// allows reports whether enough reports have arrived for another pass over so many members.
func (a *amortizer) allows(members int) bool {
	return members <= visitsPerReport*max(a.reports, 1)
}
