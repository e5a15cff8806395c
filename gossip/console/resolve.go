package console

import (
	"net/netip"
	"regexp"
	"slices"

	"github.com/murmuration-go/murmuration/gossip/console/internal/scope"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/monitor/labels"
)

// resolve translates the service and endpoint that an operator has typed to the names that members
// use. A service that only other members call is accepted as typed, because this member cannot
// know its endpoints.
func (h *handler) resolve(kind inspect.OverrideKind, typed scope.Scope) scope.Resolution {
	known := h.knownEndpoints()
	callsIt := slices.ContainsFunc(known, func(e scope.Endpoint) bool { return e.Service == typed.Service })
	r := scope.Resolve(kind, typed, known)
	if !callsIt && h.c.CoordPeersCall(typed.Service) {
		r.Unknown = ""
	}
	return r
}

// knownEndpoints returns the endpoints that this member uses, and the entries of its
// active/passive groups, of which the passive ones are not in use.
func (h *handler) knownEndpoints() (known []scope.Endpoint) {
	hosts := memberHosts(h.c.Members())
	for _, e := range h.c.Endpoints() {
		pod := labels.HostName(e.Name)
		if at, err := netip.ParseAddrPort(e.Name); err == nil && pod == "" {
			pod = hosts[at.Addr().Unmap()]
		}
		known = append(known, scope.Endpoint{Service: e.Service, Name: e.Name, Entry: labels.Entry(e.Service, e.Name), Pod: pod})
	}
	for _, a := range h.c.Active() {
		for _, name := range a.Endpoints {
			inUse := false
			for i, e := range known {
				inUse = inUse || e.Service == a.Service && e.Name == name
				if e.Service == a.Service && e.Entry == name {
					known[i].Entry = "" // the group obeys an override for the entry itself
				}
			}
			if !inUse {
				known = append(known, scope.Endpoint{Service: a.Service, Name: name})
			}
		}
	}
	return known
}

// instanceSuffix matches the random part that follows the host's name in the name of a member.
var instanceSuffix = regexp.MustCompile("-[0-9a-f]{16}$")

// memberHosts returns the host names of members by IP address. The log uses them as names of pods.
// An address with several members has no name.
func memberHosts(members []diagnostics.Member) map[netip.Addr]string {
	hosts := map[netip.Addr]string{}
	for _, m := range members {
		at, err := netip.ParseAddrPort(m.Addr)
		if err != nil {
			continue
		}
		name := instanceSuffix.ReplaceAllString(m.Name, "")
		if _, shared := hosts[at.Addr()]; shared {
			name = ""
		}
		hosts[at.Addr()] = name
	}
	return hosts
}
