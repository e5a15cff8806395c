package main

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
)

// pathKind groups the network path failures that are reported as one problem.
type pathKind struct {
	protocol    string // "tcp", "udp" or "" for both
	inbound     bool
	to          string
	bytes       int
	othersReach bool
}

// diagnosePaths reports each kind of path failure once, however many members it affects.
func (r *checkResult) diagnosePaths(faults []diagnostics.Unreachable) {
	concerned := map[pathKind][]string{}
	first := map[pathKind]diagnostics.Unreachable{}
	var kinds []pathKind
	for _, u := range faults {
		k := pathKind{u.Protocol, u.Inbound, u.To, u.Bytes, u.OthersReach}
		if isUnreachable(faults, u.Member) && !u.Inbound {
			if u.Protocol == "udp" {
				continue // the TCP failure represents both protocols
			}
			k.protocol = ""
		}
		if concerned[k] == nil {
			kinds = append(kinds, k)
			first[k] = u
		}
		concerned[k] = append(concerned[k], u.Member)
	}
	for _, k := range kinds {
		if k.inbound && k.to == "" && r.inUse != "" {
			continue // a firewall may block the fallback port of this check
		}
		r.diagnosePath(k, concerned[k], first[k].Error)
	}
}

// isUnreachable reports whether a member responds to this host over neither TCP nor UDP.
func isUnreachable(faults []diagnostics.Unreachable, member string) bool {
	return isUnreachableOver("tcp", faults, member) && isUnreachableOver("udp", faults, member)
}

// isUnreachableOver reports whether a member does not respond to this host over a protocol.
func isUnreachableOver(protocol string, faults []diagnostics.Unreachable, member string) bool {
	return slices.ContainsFunc(faults, func(u diagnostics.Unreachable) bool {
		return u.Member == member && blocksOutbound(&u, protocol)
	})
}

// blocksOutbound reports whether a fault stops all outbound traffic of a protocol, and not only
// large datagrams.
func blocksOutbound(u *diagnostics.Unreachable, protocol string) bool {
	return u.Protocol == protocol && !u.Inbound && u.Bytes == 0
}

// failureDetectionTime is the longest time until the cluster removes a replica that has exited
// without calling Leave.
const failureDetectionTime = 10 * time.Second

// withoutExited removes the failures that involve replicas which have just exited or are not
// members. While the host of an unreachable member refuses connections, it waits for the cluster to
// detect that the replica is gone.
func withoutExited(ctx context.Context, faults []diagnostics.Unreachable, members func() []gossip.Member) ([]diagnostics.Unreachable, error) {
	for end := time.Now().Add(failureDetectionTime); time.Now().Before(end); {
		live := map[string]bool{"": true} // To is mostly empty
		for _, m := range members() {
			live[m.Name] = true
		}
		faults = slices.DeleteFunc(faults, func(u diagnostics.Unreachable) bool { return !live[u.Member] || !live[u.To] })
		if !slices.ContainsFunc(faults, func(u diagnostics.Unreachable) bool {
			return !u.Inbound && strings.Contains(u.Error, "connection refused") && isUnreachable(faults, u.Member)
		}) {
			break
		}
		if err := pause(ctx, 500*time.Millisecond); err != nil {
			return nil, err
		}
	}
	return faults, nil
}

// diagnosePath reports one kind of path failure. why is the error of the first failed connection,
// if any.
func (r *checkResult) diagnosePath(k pathKind, members []string, why string) {
	who, all := r.describeMembers(members)
	there := r.ports(members)
	_, here, _ := net.SplitHostPort(r.Address)
	but, look := "", ""
	if k.othersReach {
		but = ", although other members reach it"
		look = "; other hosts get through, so look for a firewall rule or a route that leaves this one out"
		if len(members) > 1 {
			but = ", although other members reach them"
		}
	}
	switch {
	case k.to != "" && k.protocol == "tcp":
		r.addProblem(fmt.Sprintf("open %s to this host, TCP and UDP", r.ports([]string{k.to})),
			"%s: connections from there to the replica on this host, %s, fail", who, r.member(k.to))
	case k.to != "":
		r.addProblem(fmt.Sprintf("open UDP %s between this host and those members, in both directions", r.ports([]string{k.to})),
			"%s: no response over UDP from the replica on this host, %s", who, r.member(k.to))
	case k.inbound:
		do := fmt.Sprintf("let those members reach port %s here, TCP and UDP", here)
		if all {
			do = fmt.Sprintf("open port %s to this host, TCP and UDP; if others reach this host at another address, set gossip.Config.Advertise to that, and -advertise here", here)
		}
		r.addProblem(do, "%s: connections from there to this host at %s fail", who, r.Address)
	case k.protocol == "":
		if !k.othersReach {
			look = "; if that host is reached at another address, set gossip.Config.Advertise there"
		}
		r.addProblem(fmt.Sprintf("let this host reach %s there, TCP and UDP", there)+look, "%s: no response over TCP (%s) or UDP%s", who, why, but)
	case k.protocol == "tcp":
		r.addProblem(fmt.Sprintf("let this host reach %s there, TCP and UDP", there)+look, "%s: connections from this host to there fail (%s)%s", who, why, but)
	case k.bytes > 0:
		r.addProblem("let packets of 1,280 bytes through: raise the MTU of the tunnel or network between them, or let it pass on fragments",
			"%s: small UDP datagrams get there and back, but those of %d bytes get lost", who, k.bytes)
	default:
		do := fmt.Sprintf("open UDP %s between this host and those members, in both directions", there) + look
		if all {
			do += fmt.Sprintf("; if they reach this host at another address than %s, set gossip.Config.Advertise to that, and -advertise here", r.Address)
		}
		if r.inUse != "" {
			do += fmt.Sprintf("; if only %s is open, stop the replica here and run this again, since this check had to use port %s", there, here)
		}
		r.addProblem(do, "%s: no response over UDP%s", who, but)
	}
}

// describeMembers formats a set of members for a message. It also reports whether the set has all
// other members, or all members on other hosts.
func (r *checkResult) describeMembers(members []string) (who string, all bool) {
	here, _, _ := net.SplitHostPort(r.Address)
	away := 0
	for _, m := range r.Members {
		if host, _, _ := net.SplitHostPort(m.Addr); host != here {
			away++
		}
	}
	isBeside := func(name string) bool {
		host, _, _ := net.SplitHostPort(r.addr(name))
		return host == here
	}
	which := "other members"
	if len(members) < len(r.Members)-1 {
		if len(members) != away || slices.ContainsFunc(members, isBeside) {
			return r.members(members), false
		}
		which = "members on other hosts"
	}
	switch len(members) {
	case 1:
		return r.members(members), true
	case 2:
		return "both " + which, true
	default:
		return fmt.Sprintf("all %d %s", len(members), which), true
	}
}

// ports names the ports of some members: "port 7960", or "ports 7960 and 7961".
func (r *checkResult) ports(members []string) string {
	var all []string
	for _, name := range members {
		if _, port, _ := net.SplitHostPort(r.addr(name)); !slices.Contains(all, port) {
			all = append(all, port)
		}
	}
	slices.Sort(all)
	if len(all) > 1 {
		return "ports " + list(all)
	}
	return "port " + strings.Join(all, "")
}
