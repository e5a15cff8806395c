package quota_test

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/retry/quota"
)

func openLimiter(t testing.TB, c *gossip.Cluster, name string, limit quota.Limit) *quota.Limiter {
	t.Helper()
	l, err := quota.New(name, quota.Config{Cluster: c, Limit: limit})
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// admittedAtOnce returns how many of 1,000 calls l admits, and then ends them.
func admittedAtOnce(l *quota.Limiter) (n int) {
	for range 1000 {
		if l.Allow() {
			n++
		}
	}
	l.ReleaseN(n)
	return n
}

var kindsOfLimit = []quota.Limit{{}, {Count: 10, Per: time.Second}, {Count: 500, Per: time.Second}, {Count: 5}, {Count: 300}}

// After any sequence of New, SetLimit and Close, the limit is that of the open limiter that has
// called SetLimit last, or else that of the oldest one. An unset limit is inherited.
func TestLimitFollowsTheOpenLimiters(t *testing.T) {
	live.InFleet(t, 1, gossip.Config{Cluster: "shop"}, func(t testing.TB, members []*gossip.Cluster) {
		var open []*quota.Limiter // in the order of precedence
		limits := map[*quota.Limiter]quota.Limit{}
		var inForce quota.Limit
		for step := range 2000 {
			limit := kindsOfLimit[random.N(len(kindsOfLimit))]
			switch i := random.N(len(open) + 1); {
			case i == len(open):
				open = append(open, openLimiter(t, members[0], "api", limit))
				if limit != (quota.Limit{}) {
					limits[open[i]] = limit
				}
			case random.N(2) == 0:
				l := open[i]
				if err := l.SetLimit(limit); err != nil {
					t.Fatal(err)
				}
				limits[l] = limit
				open = slices.Insert(slices.Delete(open, i, i+1), 0, l)
			default:
				open[i].Close()
				open = slices.Delete(open, i, i+1)
			}
			for _, l := range open {
				if _, set := limits[open[0]]; !set {
					limits[open[0]] = inForce
				}
				inForce = limits[open[0]]
				if got, want := l.Explain().Limit, limits[open[0]]; got != want {
					t.Fatalf("after step %d the limit is %v, want %v", step, got, want)
				}
			}
		}
	})
}

func TestAReplacementAdmitsWhatAFreshLimiterDoes(t *testing.T) {
	live.InFleet(t, 1, gossip.Config{Cluster: "shop"}, func(t testing.TB, members []*gossip.Cluster) {
		for i, was := range kindsOfLimit {
			for j, is := range kindsOfLimit {
				name := fmt.Sprint(i, "-", j)
				old := openLimiter(t, members[0], name, was)
				for range 10 {
					admittedAtOnce(old)
				}
				next, fresh := openLimiter(t, members[0], name, is), openLimiter(t, nil, name, cmp.Or(is, was))
				old.Close()
				time.Sleep(time.Second)
				if got, want := admittedAtOnce(next), admittedAtOnce(fresh); got != want {
					t.Errorf("after %v, the limit %v admits %d calls, want %d", was, is, got, want)
				}
			}
		}
	})
}

func TestAReplacementKeepsTheLearnedLimitAndTheUsage(t *testing.T) {
	live.InFleet(t, 1, gossip.Config{Cluster: "shop"}, func(t testing.TB, members []*gossip.Cluster) {
		old := openLimiter(t, members[0], "api", quota.Limit{})
		old.Heard(quota.Status{Limit: 10, Per: time.Second})
		admittedAtOnce(old)
		old.Close()
		for _, limit := range []quota.Limit{{}, {Count: 20, Per: time.Second}} {
			next := openLimiter(t, members[0], "api", limit)
			if n := admittedAtOnce(next); n != 0 {
				t.Errorf("a replacement with the limit %v admits %d more calls", limit, n)
			}
			next.Close()
		}
	})
}
