package main

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/hosts/internal/network"
)

// keys replaces the cluster's key in one rolling restart with both keys, and another one without the
// old key. The first replicas run these versions, in turn.
func keys(versions ...string) func(*lab) {
	return func(l *lab) {
		l.serveNames()
		var all []*replica
		for i := range 6 {
			all = append(all, l.start(setup{name: fmt.Sprint("old", i), version: versions[i%len(versions)]}))
		}
		l.whole(15 * time.Second)
		l.within(15*time.Second, "all are coordinated", all, coordinated)
		began := time.Now()
		all = l.roll(all, named("both", setup{keys: []string{otherKey, usualKey}}))
		l.see(5*time.Second, all)
		l.within(15*time.Second, "all use the same key", all, func(_ *replica, s *sight) string {
			if first := all[0].now().Health.Key; s.Health.Key != first {
				return fmt.Sprintf("uses %s, and not %s", s.Health.Key, first)
			}
			return ""
		})
		l.sleep(10 * time.Second) // as the page about deployment has it: until Health.Key has changed
		used := all[0].now().Health.Key
		all = l.roll(all, named("new", setup{keys: []string{otherKey}}))
		l.see(5*time.Second, all)
		l.within(10*time.Second, "all use the new key, as before the last restart", all, func(_ *replica, s *sight) string {
			if s.Health.Key != used {
				return fmt.Sprintf("uses %s, and not %s", s.Health.Key, used)
			}
			return ""
		})
		l.nothingLost(began, "while the key was replaced")
		l.always(began, "nobody is missed", l.replicas, nobodyMissing)
		l.always(began, "all read each other", l.replicas, func(_ *replica, s *sight) string {
			// Who joins may try its first key before it knows which one the others use.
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
	l.within(20*time.Second, "the one with another key says so", []*replica{bad}, func(r *replica, s *sight) string {
		if !strings.Contains(s.Health.Reason, "compare Keys") || !r.logged("compare Keys") {
			return s.Health.Reason
		}
		return ""
	})
	l.sleep(10 * time.Second)
	l.always(began, "the others are coordinated", all, coordinated)
	l.see(0, all)
}

// clusters has staging reach production, in four ways that somebody may have set them up. Each pair
// has names of its own, under which the replicas of both are found.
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
		production := l.many(c.name+"-production", 3, setup{on: network.Host{Domain: domain}})
		staging := l.many(c.name+"-staging", 3, c.staging)
		if c.name == "same" {
			merged = slices.Concat(production, staging)
		} else {
			apart = append(apart, production, staging)
		}
	}
	for _, all := range apart {
		l.see(20*time.Second, all)
		l.within(15*time.Second, "all are coordinated", all, coordinated)
	}
	l.twoEnvironments(merged)
	var production []*replica
	for _, r := range l.replicas {
		if strings.Contains(r.name, "production") {
			production = append(production, r)
		}
	}
	l.unharmed(production, other)
	for _, all := range apart {
		l.see(0, all)
	}
}

// merged has staging share name and key with production, and call its own backend by the same short
// name, as in two namespaces of Kubernetes.
func merged(l *lab) {
	l.serveNames()
	elsewhere := l.host(network.Host{IP4: netip.MustParseAddr("10.77.0.11")})
	other, err := newBackend(elsewhere, false)
	l.must(err)
	defer other.down()
	const domain = "staging.svc.cluster.local"
	l.names.Set("backend", domain, elsewhere.IP4)
	production := l.many("production", 4, setup{})
	l.unnamed = true // staging's seeds are production's
	for _, r := range l.many("staging", 6, setup{rate: 20, on: network.Host{Domain: domain}, seeds: "dns+shop-gossip." + network.Domain + ":7960"}) {
		l.within(20*time.Second, r.name+" has joined production", []*replica{r}, func(_ *replica, s *sight) string {
			if s.Health.Members < 5 {
				return s.Health.Reason
			}
			return ""
		})
	}
	l.twoEnvironments(l.replicas)
	l.unharmed(production, other)
}

// twoEnvironments checks that the replicas say that not all of them belong together.
func (l *lab) twoEnvironments(all []*replica) {
	l.within(30*time.Second, "the log says that two environments share the cluster", all, func(r *replica, s *sight) string {
		if !r.logged("two environments may share this cluster") {
			return s.Health.Reason
		}
		return ""
	})
}

// unharmed checks that production loses no calls while staging's backend stalls.
func (l *lab) unharmed(production []*replica, staging *backend) {
	l.say("staging's backend stalls")
	since := time.Now()
	staging.stall(10 * time.Second)
	l.sleep(15 * time.Second)
	l.lostBy(production, since, "production, while staging's backend stalls")
}

func sameport(l *lab) {
	all := l.fleet(2, setup{})
	second := l.start(setup{name: "second", host: all[0].host})
	l.within(10*time.Second, "the second replica on a host ends", []*replica{second}, func(r *replica, _ *sight) string {
		if r.Alive() {
			return "it runs"
		}
		return ""
	})
	second.expected()
	if !second.logged("7960", "in use") {
		l.wrong("the second replica does not say that its port is in use: %s", strings.Join(second.Log(), " / "))
	}
	l.see(5*time.Second, all)
}
