package failover

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// This file runs ActivePassive.HealthCheck.

// checkedServers is how many servers behind a DNS name are tried before the entry counts as
// unhealthy.
const checkedServers = 3

// healthCheck is the latest check of one entry.
type healthCheck struct {
	began   time.Duration
	next    time.Duration
	running atomic.Bool
}

// check starts a health check for each of the entries that has had none for the interval. An entry
// never has two at a time, so a function that ignores its context cannot pile up goroutines.
func (s *switcher) check(now time.Duration, entries []string) {
	maps.DeleteFunc(s.checks, func(name string, c *healthCheck) bool {
		return !slices.Contains(entries, name) && !c.running.Load() && now >= c.next
	})
	for _, name := range entries {
		c := s.checks[name]
		if c == nil {
			c = new(healthCheck)
			s.checks[name] = c
		}
		switch {
		case now < c.next:
		case !c.running.Load():
			c.began, c.next = now, now+s.config.CheckInterval
			c.running.Store(true)
			go func() {
				defer c.running.Store(false)
				s.checked(name, slices.ContainsFunc(s.serversOf(name), s.passes))
			}()
		case now-c.began > checkedServers*s.config.CheckTimeout:
			c.next = now + s.config.CheckInterval
			s.checked(name, false)
		}
	}
}

func (s *switcher) passes(e Endpoint) bool {
	ctx, cancel := context.WithTimeout(s.life, s.config.CheckTimeout)
	defer cancel()
	return s.config.HealthCheck(ctx, e) == nil && ctx.Err() == nil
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
