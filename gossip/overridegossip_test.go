package gossip

import (
	"crypto/ed25519"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// TestOverridesReachAllByGossip checks that gossip alone delivers every override and revocation to
// every member, even if a third of the members have just crashed. Push/pull, which would also
// deliver them, is off. For measurements, ORDERS sets the number of overrides for each cluster
// size:
//
//	ORDERS=200 go test -timeout 0 -run OverridesReachAllByGossip -v ./gossip
func TestOverridesReachAllByGossip(t *testing.T) {
	orders := 4
	if s := os.Getenv("ORDERS"); s != "" {
		var err error
		if orders, err = strconv.Atoi(s); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range []int{6, 9, 30} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			testenv.Sample(t, n == 6 || os.Getenv("ORDERS") != "")
			var took []time.Duration
			for fleet := 0; len(took) < orders; fleet++ {
				t.Run(fmt.Sprint(fleet), func(t *testing.T) {
					took = append(took, crashed(t, n).place(t, min(orders-len(took), overridesPerCrash))...)
				})
				if t.Failed() {
					return
				}
			}
			slices.Sort(took)
			t.Logf("%d orders and revocations: median %v, slowest %v", len(took), took[len(took)/2], took[len(took)-1])
		})
	}
}

// overridesPerCrash is how many overrides are placed after each crash. It is limited because
// memberlist gossips to dead members for only one minute.
const overridesPerCrash = 50

// survivors are the members that have not crashed.
type survivors struct {
	key     ed25519.PrivateKey
	members []*hooked
}

// crashed starts a fleet, waits until all members know each other, and then lets the last third
// crash.
func crashed(t *testing.T, n int) *survivors {
	key, operators := operator(1)
	c := Config{Operators: operators, Logger: slog.New(slog.DiscardHandler), pushPullInterval: -1}
	var all []*hooked
	for range n {
		m := join(t, c)
		all = append(all, m)
		c.Seeds, c.RequireSeeds = []string{all[0].Addr()}, true
	}
	for _, m := range all { // the first member knows all, because they joined through it
		if _, err := m.ml.Load().Join(c.Seeds); err != nil {
			t.Fatal(err)
		}
		m.waitMembers(t, n)
	}
	t.Cleanup(func() { closeAll(all) }) // all at the same time, because each waits for its probes of dead members
	closeAll(all[n-n/3:])
	return &survivors{key, all[:n-n/3]}
}

// place alternates n overrides and revocations at random members. It returns how long each took to
// be in force at all members.
func (s *survivors) place(t *testing.T, n int) (took []time.Duration) {
	var last Override
	for i := range n {
		revokes := i%2 == 1
		o := anOrder(RetriesOff)
		if revokes {
			o = last.Revocation("bob", "all is well", time.Now())
		}
		began := time.Now()
		var err error
		if last, err = s.members[random.N(len(s.members))].PlaceOverride(signed(t, s.key, o)); err != nil {
			t.Fatal(err)
		}
		clustertest.Poll(t, fmt.Sprintf("order %d to be in force", i), func() bool {
			return !slices.ContainsFunc(s.members, func(m *hooked) bool {
				a := upstream.Resolve(m, "payments").Endpoint("eu").Advice()
				return revokes != (a.RetryMode() == inspect.RetryAll) || revokes == (a.RetriesOff != nil)
			})
		})
		took = append(took, time.Since(began).Round(time.Millisecond))
	}
	return took
}
