package law

import "slices"

// Members of one cluster may call different servers under the same name of an endpoint: staging
// and production that share a cluster's name and key, for example. What one of them meets says
// nothing about the other's server, so only the reports about the server that most reporters
// call are pooled.
//
// A member says by a number which server it calls (facts.Place.Target); members of the released
// format say nothing, and are pooled. If most reporters name a server of their own, as they do
// where each host has its own proxy, the servers are one endpoint all the same.

// note remembers the servers that reporters name. One is the rule.
func (s *Steward) note(target uint16) {
	switch {
	case target == 0:
	case s.target == 0:
		s.target = target
	case target != s.target:
		s.mixed = true
	}
}

// part sets aside the reporters that call another server than most.
func (s *Steward) part() {
	if !s.mixed {
		return
	}
	all := slices.Concat(s.order, s.apart)
	count := map[uint16]int{}
	for _, r := range all {
		if t := r.row.Place.Target; t != 0 {
			count[t]++
		}
	}
	most, named := uint16(0), 0
	for t, n := range count {
		named += n
		if n > count[most] || n == count[most] && t < most {
			most = t
		}
	}
	own := len(count) > 2 && 2*len(count) > named
	s.target, s.mixed = most, len(count) > 1
	order, apart := make([]*reporter, 0, len(all)), []*reporter(nil)
	for _, r := range all {
		if t := r.row.Place.Target; own || t == 0 || t == most {
			order = append(order, r)
		} else {
			apart = append(apart, r)
		}
	}
	s.order, s.apart = order, apart
}

// pooledTarget is the server whose reports are pooled while others are set aside, else 0.
func (s *Steward) pooledTarget() uint16 {
	if len(s.apart) == 0 {
		return 0
	}
	return s.target
}
