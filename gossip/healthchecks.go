package gossip

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/gossip/internal/roster"
	"github.com/murmuration-go/murmuration/internal/cluster/healthcheck"
	"github.com/murmuration-go/murmuration/internal/cluster/healthcheck/checklink"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/monitor"
)

// This file carries the results of health checks. Package healthcheck has the protocol.

// checkInbox is how many reports may wait for a group.
const checkInbox = 128

// checkLinks are the groups of this process that share their health checks.
type checkLinks struct {
	mu    sync.Mutex
	links []*checkLink
}

// checkLink implements checklink.Link.
type checkLink struct {
	cluster *cluster
	service string
	inbox   chan *healthcheck.Report
	peers   atomic.Pointer[checkPeers]
}

// checkPeers are the other members that have a health check for a service.
type checkPeers struct {
	ranking healthcheck.Ranking
	addrs   []memberlist.Address
}

func (c *cluster) CoordHealthChecks(service string) checklink.Link {
	if c.Closed() {
		return nil
	}
	s := &c.checkLinks
	s.mu.Lock()
	defer s.mu.Unlock()
	l := &checkLink{cluster: c, service: service, inbox: make(chan *healthcheck.Report, checkInbox)}
	l.setMembers(c.roster.Members())
	s.links = append(s.links, l)
	c.announceChecks()
	return l
}

// announceChecks puts the services of the links into this member's metadata. The caller holds
// checkLinks.mu.
func (c *cluster) announceChecks() {
	var services roster.ServiceFilter
	for _, l := range c.checkLinks.links {
		services.Add(l.service)
	}
	if c.delegate.updateMeta(func(m *roster.Meta) { m.Checks = services }) {
		c.metadataChanged()
	}
}

// setMembers updates the peers of all groups.
func (s *checkLinks) setMembers(live []roster.Member) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.links {
		l.setMembers(live)
	}
}

func (l *checkLink) setMembers(live []roster.Member) {
	var names []string
	var addrs []memberlist.Address
	for _, m := range live {
		if !m.Self && !m.Leaving && m.Checks.MayHave(l.service) {
			names = append(names, m.Name)
			addrs = append(addrs, memberlist.Address{Addr: m.Addr, Name: m.Name})
		}
	}
	if was := l.peers.Load(); was == nil || !slices.Equal(was.addrs, addrs) {
		l.peers.Store(&checkPeers{healthcheck.Rank(l.service, l.cluster.name, names), addrs})
	}
}

// deliver passes a report to the groups of its service.
func (s *checkLinks) deliver(r *healthcheck.Report) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.links {
		if l.service == r.Service {
			select {
			case l.inbox <- r:
			default: // the next report repeats it
			}
		}
	}
}

func (l *checkLink) Ranking() healthcheck.Ranking      { return l.peers.Load().ranking }
func (l *checkLink) Inbox() <-chan *healthcheck.Report { return l.inbox }
func (l *checkLink) Logger() monitor.Logger            { return l.cluster.cfg.Logger }

func (l *checkLink) Send(rows []healthcheck.Row) {
	c := l.cluster
	data, err := wire.AppendHealthChecks(nil, &healthcheck.Report{From: c.name, Service: l.service, Rows: rows})
	if err != nil || c.Closed() {
		return
	}
	for _, to := range l.peers.Load().addrs {
		_ = c.send(to, data) // the next report repeats what is lost
	}
}

func (l *checkLink) Close() {
	s := &l.cluster.checkLinks
	s.mu.Lock()
	defer s.mu.Unlock()
	s.links = slices.DeleteFunc(s.links, func(other *checkLink) bool { return other == l })
	l.cluster.announceChecks()
}
