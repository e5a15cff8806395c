package failover

import (
	"context"
	"errors"
	"math/rand/v2"

	"github.com/murmuration-go/murmuration/failover/internal/checker"
	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// This file connects the health checks to the switcher of an active/passive group.

// checkedServers is how many servers behind a DNS name are tried before the entry counts as
// unhealthy.
const checkedServers = 3

var errNoServers = errors.New("the entry has no servers")

// checkPlan returns the entries that the switchover.Machine wants this process to check.
func (s *switcher) checkPlan(h HealthCheck) checker.Plan {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := checker.Plan{Interval: h.Interval, Timeout: checkedServers * h.Timeout}
	for _, name := range s.machine.ToCheck(clock.Now(), h.Interval) {
		p.Targets = append(p.Targets, checker.Target{Name: name, Check: func(ctx context.Context) error { return s.checkEntry(ctx, h, name) }})
	}
	return p
}

// checkEntry returns nil as soon as one server of an entry passes.
func (s *switcher) checkEntry(ctx context.Context, h HealthCheck, name string) error {
	err := errNoServers
	for _, e := range s.serversOf(name) {
		if err = s.group.runCheck(ctx, h, e); err == nil {
			break
		}
	}
	return err
}

func (s *switcher) checked(entry string, passed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.machine.Checked(clock.Now(), entry, passed)
}

// serversOf returns up to checkedServers endpoints of an entry, chosen at random.
func (s *switcher) serversOf(name string) (servers []Endpoint) {
	g := s.group
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, e := range g.entries {
		switch {
		case e.Name != name:
		case e.source == nil || len(e.source.known) == 0:
			servers = append(servers, e.Endpoint)
		default:
			for _, p := range e.source.pods.InUse(clock.Now()) {
				servers = append(servers, e.source.known[p.Name].Endpoint)
			}
		}
	}
	rand.Shuffle(len(servers), func(i, j int) { servers[i], servers[j] = servers[j], servers[i] })
	return servers[:min(len(servers), checkedServers)]
}
