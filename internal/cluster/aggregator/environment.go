package aggregator

import "slices"

// Members of one cluster may call different servers under the same endpoint name, for example if
// staging and production share a cluster name and key. Outcomes at one server say nothing about the
// other, so only the reports about the server that most reporters call are pooled.
//
// A member identifies its server by a number (model.Place.Target). A report without that number
// is always pooled. If most reporters name a different server each, as when every host
// has its own proxy, the servers are treated as one endpoint.

// majorityTarget returns the server whose reports are pooled while the others are left out. It
// returns 0 if all reports are pooled, which is the normal case.
func majorityTarget(all []*reporter) (most uint16) {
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
	if len(count) > 2 && 2*len(count) > named { // most reporters have their own server
		return 0
	}
	for t, n := range count {
		if n > count[most] || n == count[most] && t < most {
			most = t
		}
	}
	return most
}

// calls reports whether the reporter is pooled, given the result of majorityTarget.
func (r *reporter) calls(target uint16) bool {
	return target == 0 || r.target == 0 || r.target == target
}
