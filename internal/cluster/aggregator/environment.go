package aggregator

import "slices"

// Members of one cluster may call different servers under the same name of an endpoint: staging
// and production that share a cluster's name and key, for example. What one of them meets says
// nothing about the other's server, so only the reports about the server that most reporters
// call are pooled.
//
// A member says by a number which server it calls (model.Place.Target); members of the released
// format say nothing, and are pooled. If most reporters name a server of their own, as they do
// where each host has its own proxy, the servers are one endpoint all the same.

// usualTarget returns the server whose reports are pooled while others are left out. It returns 0 if all are pooled, which is the rule.
func usualTarget(all []*reporter) (most uint16) {
	first := slices.IndexFunc(all, func(r *reporter) bool { return r.target != 0 })
	if !slices.ContainsFunc(all[first+1:], func(r *reporter) bool { return r.target != 0 && r.target != all[first].target }) {
		return 0
	}
	count, named := map[uint16]int{}, 0
	for _, r := range all {
		if r.target != 0 {
			count[r.target]++
			named++
		}
	}
	if len(count) > 2 && 2*len(count) > named { // most have a server of their own
		return 0
	}
	for t, n := range count {
		if n > count[most] || n == count[most] && t < most {
			most = t
		}
	}
	return most
}
