package main

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/network"
)

// keys rotates the gossip key: one rolling restart adds the new key, and a second one removes the
// old key. The initial replicas alternate between the given versions.
func keys(versions ...string) func(*lab) {
	return func(l *lab) {
		l.serveNames()
		var all []*replica
		for i := range 6 {
			all = append(all, l.start(setup{name: fmt.Sprint("old", i), version: versions[i%len(versions)]}))
		}
		l.awaitConverged(15 * time.Second)
		l.within(15*time.Second, "all are coordinated", all, coordinated)
		began := time.Now()
		all = l.roll(all, named("both", setup{keys: []string{otherKey, defaultKey}}))
		l.awaitMembers(5*time.Second, all)
		l.within(15*time.Second, "all use the same key", all, func(_ *replica, s *status) string {
			if first := all[0].latest().Health.Key; s.Health.Key != first {
				return fmt.Sprintf("uses %s, and not %s", s.Health.Key, first)
			}
			return ""
		})
		l.sleep(10 * time.Second) // The deployment guide says to wait until Health.Key has changed.
		used := all[0].latest().Health.Key
		all = l.roll(all, named("new", setup{keys: []string{otherKey}}))
		l.awaitMembers(5*time.Second, all)
		l.within(10*time.Second, "all use the new key, as before the last restart", all, func(_ *replica, s *status) string {
			if s.Health.Key != used {
				return fmt.Sprintf("uses %s, and not %s", s.Health.Key, used)
			}
			return ""
		})
		l.expectNoLoss(began, "while the key was replaced")
		l.always(began, "no member is missing", l.replicas, noneMissing)
		l.always(began, "all decrypt each other's messages", l.replicas, func(_ *replica, s *status) string {
			// A joining member may try its first key before it learns which one the others use.
			if s.Health.Members < 6 && s.Health.Members > 1 || s.Health.DecryptFailures > uint64(len(all)) {
				return fmt.Sprintf("sees %d, could not decrypt %d packets", s.Health.Members, s.Health.DecryptFailures)
			}
			return ""
		})
	}
}

func wrongkey(l *lab) {
	all := l.fleet(5, setup{})
	began := time.Now()
	bad := l.start(setup{name: "bad", keys: []string{otherKey}})
	l.within(20*time.Second, "the replica with the wrong key reports it", []*replica{bad}, func(r *replica, s *status) string {
		if !strings.Contains(s.Health.Reason, "compare Keys") || !r.logged("compare Keys") {
			return s.Health.Reason
		}
		return ""
	})
	l.sleep(10 * time.Second)
	l.always(began, "the others are coordinated", all, coordinated)
	l.awaitMembers(0, all)
}

// clusters lets staging reach production, in four combinations of cluster name and key. Each pair
// has its own DNS domain, which lists the replicas of both environments.
func clusters(l *lab) {
	l.serveNames()
	elsewhere := l.host(network.Host{IP4: netip.MustParseAddr("10.77.0.11")})
	other, err := newBackend(elsewhere, false)
	l.must(err)
	defer other.down()
	var apart [][]*replica
	var merged []*replica
	for _, c := range []struct {
		name    string
		staging setup
	}{
		{"other-name-and-key", setup{cluster: "staging", keys: []string{otherKey}}},
		{"other-name", setup{cluster: "staging"}},
		{"other-key", setup{keys: []string{otherKey}}},
		{"same", setup{}},
	} {
		domain := c.name + ".svc.cluster.local"
		l.nameBackend(domain)
		l.names.Set("staging-backend", domain, elsewhere.IP4)
		c.staging.url, c.staging.on.Domain = "http://staging-backend:8080", domain
		production := l.startMany(c.name+"-production", 3, setup{on: network.Host{Domain: domain}})
		staging := l.startMany(c.name+"-staging", 3, c.staging)
		if c.name == "same" {
			merged = slices.Concat(production, staging)
		} else {
			apart = append(apart, production, staging)
		}
	}
	for _, all := range apart {
		l.awaitMembers(20*time.Second, all)
		l.within(15*time.Second, "all are coordinated", all, coordinated)
	}
	l.expectMixedEnvironmentWarning(merged)
	var production []*replica
	for _, r := range l.replicas {
		if strings.Contains(r.name, "production") {
			production = append(production, r)
		}
	}
	l.expectUnaffected(production, other)
	for _, all := range apart {
		l.awaitMembers(0, all)
	}
}

// merged gives staging the cluster name and key of production. Staging calls its own backend by the
// same short name, as happens with two Kubernetes namespaces.
func merged(l *lab) {
	l.serveNames()
	elsewhere := l.host(network.Host{IP4: netip.MustParseAddr("10.77.0.11")})
	other, err := newBackend(elsewhere, false)
	l.must(err)
	defer other.down()
	const domain = "staging.svc.cluster.local"
	l.names.Set("backend", domain, elsewhere.IP4)
	production := l.startMany("production", 4, setup{})
	l.unpublished = true // Staging uses the seeds of production.
	for _, r := range l.startMany("staging", 6, setup{rate: 20, on: network.Host{Domain: domain}, seeds: "dns+shop-gossip." + network.Domain + ":7960"}) {
		l.within(20*time.Second, r.name+" has joined production", []*replica{r}, func(_ *replica, s *status) string {
			if s.Health.Members < 5 {
				return s.Health.Reason
			}
			return ""
		})
	}
	l.expectMixedEnvironmentWarning(l.replicas)
	l.expectUnaffected(production, other)
}

// expectMixedEnvironmentWarning checks that the replicas warn that two environments share a
// cluster.
func (l *lab) expectMixedEnvironmentWarning(all []*replica) {
	l.within(30*time.Second, "the log says that two environments share the cluster", all, func(r *replica, s *status) string {
		if !r.logged("two environments may share this cluster") {
			return s.Health.Reason
		}
		return ""
	})
}

// expectUnaffected checks that production loses no calls while staging's backend stalls.
func (l *lab) expectUnaffected(production []*replica, staging *backend) {
	l.logf("staging's backend stalls")
	since := time.Now()
	staging.Stall(10 * time.Second)
	l.sleep(15 * time.Second)
	l.expectNoLossBy(production, since, "production, while staging's backend stalls")
}

func sameport(l *lab) {
	all := l.fleet(2, setup{})
	second := l.start(setup{name: "second", host: all[0].host})
	l.within(10*time.Second, "the second replica on a host ends", []*replica{second}, func(r *replica, _ *status) string {
		if r.Alive() {
			return "it runs"
		}
		return ""
	})
	second.expectExit()
	if !second.logged("7960", "in use") {
		l.errorf("the second replica does not say that its port is in use: %s", strings.Join(second.Log(), " / "))
	}
	l.awaitMembers(5*time.Second, all)
}
