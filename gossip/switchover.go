package gossip

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/gossip/internal/roster"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/cluster/switchover"
	"github.com/murmuration-go/murmuration/internal/cluster/switchover/peerlink"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/monitor"
)

// This file carries the messages of active/passive groups. Package switchover has the protocol.

const (
	switchoverInbox = 1024      // messages that may wait for a group; a poll gets one from each peer
	maxLostPeers    = 128       // lost peers that a group keeps trying to reach
	lostPeerExpiry  = time.Hour // after this, only a rejoin finds a lost peer
)

// switchovers are the active/passive groups of this process.
type switchovers struct {
	mu    sync.Mutex
	links []*switchoverLink
}

// switchoverLink implements peerlink.Link.
type switchoverLink struct {
	cluster *cluster
	service string
	inbox   chan *switchover.Message
	peers   atomic.Pointer[switchover.Peers]
	alone   atomic.Bool                  // peers dates from a time when the cluster had no other member
	active  atomic.Pointer[model.Active] // nil until the group has published it

	known      map[string]switchoverPeer // guarded by switchovers.mu
	otherPorts bool                      // likewise; see ReportOtherPorts
}

type switchoverPeer struct {
	addr    string
	leaving bool
	lostAt  time.Duration // 0 while it is alive
}

func (c *cluster) CoordSwitchover(service string) (peerlink.Link, error) {
	if c.Closed() {
		return nil, nil
	}
	s := &c.switchovers
	s.mu.Lock()
	defer s.mu.Unlock()
	l := &switchoverLink{cluster: c, service: service, inbox: make(chan *switchover.Message, switchoverInbox), known: map[string]switchoverPeer{}}
	if !c.announceSwitchovers(append(slices.Clip(s.links), l)) {
		return nil, fmt.Errorf("a member of a cluster can have active/passive groups for at most %d services", roster.MaxSwitchovers)
	}
	s.links = append(s.links, l)
	l.setMembers(clock.Now(), c.roster.Members())
	return l, nil
}

// announceSwitchovers puts the services of the links into this member's metadata. It reports false
// if there are too many.
func (c *cluster) announceSwitchovers(links []*switchoverLink) bool {
	services := make([]string, len(links))
	otherPorts := ""
	for i, l := range links {
		services[i] = l.service
		if l.otherPorts {
			otherPorts = l.service
		}
	}
	marks := roster.UsesOf(services)
	if marks == "" && len(links) > 0 {
		return false
	}
	if c.delegate.updateMeta(func(m *roster.Meta) { m.Switchovers, m.OtherPorts = marks, otherPorts }) {
		c.metadataChanged()
	}
	return true
}

// recordLeft keeps the next setMembers from taking members that have left for lost.
func (s *switchovers) recordLeft(names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.links {
		for _, name := range names {
			delete(l.known, name)
		}
	}
}

// setMembers updates the peers of all groups.
func (s *switchovers) setMembers(now time.Duration, live []roster.Member) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.links {
		l.setMembers(now, live)
	}
}

func (l *switchoverLink) setMembers(now time.Duration, members []roster.Member) {
	var peers switchover.Peers
	was := l.known
	mark := roster.UsesOf([]string{l.service})
	l.known = map[string]switchoverPeer{}
	inUse := map[string]bool{}
	for _, m := range members {
		inUse[m.Addr] = true
		if !m.Self && roster.HasMark(m.Switchovers, mark) {
			l.known[m.Name] = switchoverPeer{addr: m.Addr, leaving: m.Leaving}
			if !m.Leaving {
				peers.Live = append(peers.Live, m.Name)
			}
		}
	}
	maps.DeleteFunc(was, func(_ string, p switchoverPeer) bool {
		expired := p.lostAt != 0 && now-p.lostAt > lostPeerExpiry
		return p.leaving || inUse[p.addr] || expired
	})
	for name, p := range was {
		if _, alive := l.known[name]; !alive {
			if p.lostAt == 0 {
				p.lostAt = now
			}
			l.known[name] = p
			peers.Lost = append(peers.Lost, name)
		}
	}
	slices.SortFunc(peers.Lost, func(a, b string) int { return int((l.known[b].lostAt - l.known[a].lostAt) / time.Second) })
	for len(peers.Lost) > maxLostPeers {
		delete(l.known, peers.Lost[len(peers.Lost)-1])
		peers.Lost = peers.Lost[:len(peers.Lost)-1]
	}
	l.peers.Store(&peers)
	l.alone.Store(len(members) < 2)
}

// deliver passes a message to the groups of its service, except for the one that has sent it.
func (s *switchovers) deliver(m *switchover.Message, from *switchoverLink) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.links {
		if l.service == m.Service && l != from {
			select {
			case l.inbox <- m:
			default: // anti-entropy repeats it
			}
		}
	}
}

func (c *cluster) Active() []model.Active {
	s := &c.switchovers
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []model.Active
	for _, l := range slices.Backward(s.links) {
		if a := l.active.Load(); a != nil && !slices.ContainsFunc(all, func(b model.Active) bool { return b.Service == l.service }) {
			all = append(all, *a)
			all[len(all)-1].Endpoints = slices.Clone(a.Endpoints)
			all[len(all)-1].Deposed = slices.Clone(a.Deposed)
		}
	}
	slices.SortFunc(all, func(a, b model.Active) int { return strings.Compare(a.Service, b.Service) })
	return all
}

func (l *switchoverLink) Self() string                      { return l.cluster.name }
func (l *switchoverLink) Program() string                   { return l.cluster.cfg.Program }
func (l *switchoverLink) Peers() *switchover.Peers          { return l.peers.Load() }
func (l *switchoverLink) Inbox() <-chan *switchover.Message { return l.inbox }
func (l *switchoverLink) Publish(a model.Active)            { l.active.Store(&a) }
func (l *switchoverLink) Logger() monitor.Logger            { return l.cluster.cfg.Logger }

func (l *switchoverLink) Orders(endpoint string) model.Overrides {
	return l.cluster.overrides.on(l.service, endpoint)
}

func (l *switchoverLink) ReportOtherPorts() {
	s := &l.cluster.switchovers
	s.mu.Lock()
	defer s.mu.Unlock()
	l.otherPorts = true
	l.cluster.announceSwitchovers(s.links)
}

func (l *switchoverLink) Searching() bool {
	c := l.cluster
	if !l.alone.Load() || c.Closed() {
		return false
	}
	c.mu.Lock()
	seedsLeft := len(c.seeds) > 0 && (!c.tried || c.lastRound.untried > 0)
	c.mu.Unlock()
	return seedsLeft || c.roster.Len() > 1
}

func (l *switchoverLink) Siblings() bool {
	s := &l.cluster.switchovers
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.links, func(other *switchoverLink) bool { return other != l && other.service == l.service })
}

func (l *switchoverLink) Send(out switchover.Send) {
	c := l.cluster
	if out.To == c.name {
		c.switchovers.deliver(&out.Message, l)
		return
	}
	c.switchovers.mu.Lock()
	peer, known := l.known[out.To]
	c.switchovers.mu.Unlock()
	if !known { // its metadata may not have arrived yet
		members := c.roster.Members()
		i := slices.IndexFunc(members, func(m roster.Member) bool { return m.Name == out.To })
		if i < 0 {
			return
		}
		peer.addr = members[i].Addr
	}
	if data, err := wire.AppendSwitchover(nil, &out.Message); err == nil && !c.Closed() {
		_ = c.send(memberlist.Address{Addr: peer.addr, Name: out.To}, data) // anti-entropy repeats what is lost
	}
}

func (l *switchoverLink) Close() {
	s := &l.cluster.switchovers
	s.mu.Lock()
	defer s.mu.Unlock()
	s.links = slices.DeleteFunc(s.links, func(other *switchoverLink) bool { return other == l })
	l.cluster.announceSwitchovers(s.links)
}
