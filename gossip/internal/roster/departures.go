package roster

import (
	"net/netip"
	"slices"
	"time"
)

const (
	// departureMemory is for how long a departure explains failed attempts. It suffices for a restart, and
	// for discovery to remove the endpoint.
	departureMemory = 45 * time.Second
	maxDepartures   = 256
)

// departure describes a member that has announced that it is leaving.
type departure struct {
	at         time.Duration
	host       netip.Addr
	sharedHost bool // other members have the same IP address
	program    string
}

// recordDeparture remembers a member that is leaving. The caller holds the lock.
func (r *Roster) recordDeparture(now time.Duration, addr netip.AddrPort, program string) {
	d := departure{at: now, host: addr.Addr(), program: program}
	for other := range r.addrs {
		if other != addr && other.Addr() == d.host {
			d.sharedHost = true
		}
	}
	r.departures = append(r.departures[max(len(r.departures)+1-maxDepartures, 0):], d)
}

// Departed reports whether the process at an endpoint of a service has recently announced that it is leaving.
// If the IP address does not identify the process, its program must be named after the service.
func (r *Roster) Departed(now time.Duration, service, endpoint string) bool {
	at, _ := netip.ParseAddrPort(endpoint) // The result is invalid for a name that is no address.
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(r.departures, func(d departure) bool {
		switch {
		case now-d.at > departureMemory:
			return false
		case !at.IsValid():
			return d.program == service
		case d.host != at.Addr().Unmap():
			return false
		}
		return !d.sharedHost || d.program == service
	})
}
