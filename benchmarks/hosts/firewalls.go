package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/network"
)

// firewallFault is a misconfiguration of the firewalls between the replicas of a group.
type firewallFault struct {
	name string

	// The rule of the last host, and the rule of the others, in which %s is the last host's
	// address.
	last, others string

	// Words expected in the log of every replica, or only of the last one.
	logs     []string
	everyone bool
}

var firewallFaults = []firewallFault{
	{"udp", "udp dport 7960 drop", "udp dport 7960 drop", []string{"UDP port 7960"}, true},
	{"tcp", "tcp dport 7960 drop", "tcp dport 7960 drop", []string{"TCP", "7960", "firewall"}, true},
	{"udp-one", "udp dport 7960 drop", "ip saddr %s udp dport 7960 drop", []string{"UDP port 7960"}, false},
	{"tcp-one", "tcp dport 7960 drop", "ip saddr %s tcp dport 7960 drop", []string{"TCP", "7960", "firewall"}, false},
	{"inbound-one", "meta l4proto { tcp, udp } th dport 7960 drop", "", []string{"UDP port 7960 to this host"}, false},
}

// ports runs one group of replicas for each firewall fault, each with its own cluster and DNS
// domain.
func ports(l *lab) {
	l.serveNames()
	groups := map[string][]*replica{}
	for _, c := range firewallFaults {
		domain := c.name + ".svc.cluster.local"
		l.nameBackend(domain)
		var hosts []*network.Host
		for range 4 {
			hosts = append(hosts, l.newHost(network.Host{Domain: domain}, ipv4))
		}
		last := hosts[3]
		l.must(last.Filter(c.last))
		for i, h := range hosts {
			if i < 3 && c.others != "" {
				l.must(h.Filter(strings.ReplaceAll(c.others, "%s", last.IP4.String())))
			}
			groups[c.name] = append(groups[c.name], l.start(setup{name: fmt.Sprint(c.name, i), host: h, cluster: c.name}))
		}
	}
	for _, c := range firewallFaults {
		who := groups[c.name]
		if !c.everyone {
			who = who[3:]
		}
		l.within(time.Minute, c.name+" is closed, and the log reports it", who, func(r *replica, s *status) string {
			if !r.logged(c.logs...) {
				return s.Health.Reason
			}
			return ""
		})
	}
	l.logf("all ports are open from now on")
	for _, r := range l.replicas {
		l.must(r.host.Filter())
	}
	for _, c := range firewallFaults {
		l.awaitMembers(time.Minute, groups[c.name])
	}
	l.within(time.Minute, "all are coordinated and report no unreachable member", l.replicas, func(r *replica, s *status) string {
		if len(s.Health.Unreachable) > 0 {
			return s.Health.Reason
		}
		return coordinated(r, s)
	})
}
