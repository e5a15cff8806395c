package failover_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/balancer/subset"
	"github.com/murmuration-go/murmuration/internal/balancer/subset/assign"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// fleet is a list of members that a test sets.
type fleet struct {
	mu      sync.Mutex
	members []subset.Member
}

func (f *fleet) set(n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.members = nil
	for i := range n {
		f.members = append(f.members, subset.Member{Name: fmt.Sprint("member-", i)})
	}
}

// seat is the cluster of one member of a fleet.
type seat struct {
	clustertest.Cluster
	fleet *fleet
	self  string
}

func (s seat) CoordMembers() (string, []subset.Member) {
	s.fleet.mu.Lock()
	defer s.fleet.mu.Unlock()
	return s.self, s.fleet.members
}

func (s seat) CoordSubset() subset.Rule { return assign.Rule(s.CoordMembers) }

func (f *fleet) seat(i int) seat {
	return seat{clustertest.Of(upstream.NewService("svc")), f, fmt.Sprint("member-", i)}
}

func pods(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprintf("10.0.%d.%d:80", i/100, i%100))
	}
	return names
}

func used(g *failover.Group) []string { return strings.Fields(endpoints(g)) }

// The members of a cluster divide the discovered endpoints evenly, and few assignments change when
// a member or an endpoint comes or goes.
func TestSubsetsAreBalanced(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const members, found = 50, 100
		f := new(fleet)
		f.set(members)
		r := new(registry)
		r.set(nil, pods(found)...)
		groups := make([]*failover.Group, members)
		for i := range groups {
			groups[i] = discovered(t, r, failover.Config{Cluster: f.seat(i)})
		}
		var before map[string]bool
		check := func(when string, members, found int, moved float64) {
			t.Helper()
			synctest.Sleep(7 * time.Second) // until all have looked up again
			links, load, fresh := map[string]bool{}, map[string]int{}, 0
			for i, g := range groups[:members] {
				if n := len(used(g)); n != 24 {
					t.Fatalf("%s a member uses %d endpoints", when, n)
				}
				for _, e := range used(g) {
					link := fmt.Sprint(i, e)
					links[link] = true
					load[e]++
					if !before[link] {
						fresh++
					}
				}
			}
			if before != nil && float64(fresh) > moved*float64(len(links)) {
				t.Errorf("%s %d of %d connections are new", when, fresh, len(links))
			}
			mean := float64(len(links)) / float64(found)
			for e, n := range load {
				if d := float64(n) - mean; d <= -2 || d >= 2 {
					t.Errorf("%s %s has %d callers, the mean is %g", when, e, n, mean)
				}
			}
			if len(load) != found {
				t.Errorf("%s %d of %d endpoints are used", when, len(load), found)
			}
			before = links
		}
		check("at first", members, found, 0)
		check("while nothing changes", members, found, 0)
		f.set(members - 1)
		check("after a member has gone", members-1, found, .06)
		r.set(nil, pods(found-1)...)
		check("after an endpoint has gone", members-1, found-1, .06)
	})
}

// An endpoint that leaves the subset gets no new calls, and in-flight calls finish there.
func TestEndpointLeavesTheSubset(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		f := new(fleet)
		f.set(1)
		r := new(registry)
		r.set(nil, pods(60)...)
		c := f.seat(0)
		g := discovered(t, r, failover.Config{Cluster: c})
		time.Sleep(time.Second)
		if n := len(used(g)); n != 60 {
			t.Fatalf("a member that is alone uses %d endpoints of 60", n)
		}
		var under sync.WaitGroup
		finish := make(chan struct{})
		for range 200 {
			under.Go(func() {
				if err := g.Do(t.Context(), func(ctx context.Context, _ failover.Endpoint) error {
					<-finish
					return ctx.Err()
				}); err != nil {
					t.Error(err)
				}
			})
		}
		f.set(100)
		synctest.Sleep(7 * time.Second)
		left := used(g)
		if len(left) != 24 {
			t.Errorf("one of 100 members uses %d endpoints", len(left))
		}
		for range 200 {
			if went, err := call(t, g); err != nil || !slices.Contains(left, went[0]) {
				t.Fatalf("went to %q: %v", went, err)
			}
		}
		close(finish)
		under.Wait()

		f.set(0) // this member has left
		synctest.Sleep(time.Minute)
		if got := used(g); !slices.Equal(got, left) {
			t.Errorf("after it has left the cluster a member uses %q, want %q", got, left)
		}
	})
}

func TestSizeOfTheSubset(t *testing.T) {
	many, alone := new(fleet), new(fleet)
	many.set(1000)
	alone.set(1)
	for _, tt := range []struct {
		name          string
		cluster       failover.Cluster
		subset, found int
		want          int
	}{
		{"in a cluster", many.seat(0), 0, 200, 24},
		{"in a cluster, fewer", many.seat(0), 10, 200, 10},
		{"in a cluster, few found", many.seat(0), 0, 20, 20},
		{"in a cluster, no subsets", many.seat(0), -1, 50, 50},
		{"in a cluster, no subsets of many", many.seat(0), -1, 200, 64},
		{"alone in a cluster", alone.seat(0), 10, 200, 64},
		{"no cluster", nil, 0, 200, 64},
		{"no cluster, few found", nil, 0, 60, 60},
		{"no cluster, fewer", nil, 10, 200, 10},
		{"no cluster, no subsets", nil, -1, 200, 64},
	} {
		t.Run(tt.name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				r := new(registry)
				r.set(nil, pods(tt.found)...)
				c := failover.Config{Cluster: tt.cluster, Subset: tt.subset}
				a, b := discovered(t, r, c), discovered(t, r, c)
				synctest.Wait()
				if n := len(used(a)); n != tt.want {
					t.Errorf("%d endpoints in use, want %d", n, tt.want)
				}
				if same := slices.Equal(used(a), used(b)); same != (tt.cluster != nil || tt.want == tt.found) {
					t.Errorf("two groups use the same: %v", same)
				}
			})
		})
	}
}

// TestDrainOutlastsSubset checks that an endpoint which was drained is still drained when it comes
// back into the subset, until Update ends that.
func TestDrainOutlastsSubset(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		f := new(fleet)
		r := new(registry)
		f.set(100)
		g := discovered(t, r, failover.Config{Cluster: f.seat(0), DrainOver: -1})
		after := func(found int) []string {
			r.set(nil, pods(found)...)
			synctest.Sleep(time.Minute) // until the loss of many members is accepted
			return used(g)
		}
		drained := after(100)[:12]
		for _, e := range drained {
			if err := g.Drain(e); err != nil {
				t.Fatal(err)
			}
		}
		if left := after(400); !slices.ContainsFunc(drained, func(e string) bool { return !slices.Contains(left, e) }) {
			t.Fatal("no endpoint has left the subset")
		}
		after(100)
		for _, e := range drained {
			if !grouptest.State(t, g, e).Drained {
				t.Errorf("%s is in use again", e)
			}
		}
		if err := g.Update([]failover.Endpoint{{Name: "itself"}}); err != nil {
			t.Fatal(err)
		}
		after(400)
		after(100)
		for _, e := range drained {
			if grouptest.State(t, g, e).Drained {
				t.Errorf("%s is drained after Update", e)
			}
		}
	})
}

func (seat) Closed() bool { return false }
