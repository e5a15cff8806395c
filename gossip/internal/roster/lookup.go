package roster

import (
	"net/netip"
	"regexp"
)

// randomSuffix matches the suffix that makes a member's name unique to one process start. The rest
// is the name of its host or pod.
var randomSuffix = regexp.MustCompile("-[0-9a-f]{16}$")

// At returns the member that has the same IP address as an endpoint, and the name of its host or
// pod. It returns zero values unless there is exactly one such member, and no name if another
// member's host has the same one.
func (r *Roster) At(endpoint string) (m Member, hostName string) {
	at, err := netip.ParseAddrPort(endpoint)
	if err != nil {
		return Member{}, ""
	}
	host := func(p *peer) netip.Addr {
		is, _ := netip.ParseAddrPort(p.Addr)
		return is.Addr()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range r.live {
		if host(&p) != at.Addr().Unmap() {
			continue
		}
		if m.Name != "" {
			return Member{}, ""
		}
		m = p.Member
	}
	if m.Name == "" {
		return Member{}, ""
	}
	hostName = randomSuffix.ReplaceAllString(m.Name, "")
	for _, p := range r.live {
		if p.Name != m.Name && randomSuffix.ReplaceAllString(p.Name, "") == hostName {
			return m, ""
		}
	}
	return m, hostName
}
