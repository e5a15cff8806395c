// Package gossip connects the replicas of your services, so that they retry, break and fail over as
// one. It finds the other members, tells them what this process sees of the services that it
// calls, and brings back advice for packages retry, breaker and failover.
//
//	c, err := gossip.Join(ctx, gossip.Config{
//		Cluster: "shop",
//		Seeds:   []string{"dns+shop-gossip.default.svc.cluster.local.:7960"},
//		Keys:    [][]byte{key},
//	})
//
//	// when the process ends, with a new ctx that leaves two seconds for it:
//	err = c.Leave(ctx)
//	err = c.Close()
//
// Pass the *Cluster to failover.Config, breaker.Config or retry.BudgetConfig. Call Leave before
// Close: a member that only closes looks crashed to the others. [membership.Cluster] has all methods.
//
// Your calls never depend on the cluster. With a nil *Cluster ("no cluster"), without peers, or
// after the peers are lost, a member follows its local rules. Health says in which state the
// member is, and why.
//
// No request waits for the cluster. Calls only count their outcomes in memory, and about a dozen
// goroutines, most of them memberlist's, exchange messages every 250 ms.
//
// # Network
//
// Members talk by SWIM gossip (github.com/hashicorp/memberlist) over one port, both UDP and TCP.
// All traffic is encrypted with the keys in the Config. Members ignore traffic of clusters with
// another name.
//
// Whoever holds a key is trusted as a member. The control law limits the damage that one broken
// member can do, but not the damage that several can do together.
//
// # More
//
//   - [Deployment]: manifests, alerts, replacing the key, finding out what is wrong
//   - [How it works], with a glossary
//   - [Incident records], which Incidents, Hooks.Incident, the log and Config.IncidentFile have
//   - [Operators], who can overrule the cluster if Config.Operators is set
//   - [Limits] of a cluster's size
//
// [Deployment]: https://github.com/murmuration-go/murmuration/blob/main/docs/deployment.md
// [How it works]: https://github.com/murmuration-go/murmuration/blob/main/docs/how-it-works.md
// [Incident records]: https://github.com/murmuration-go/murmuration/blob/main/docs/telemetry.md#incident-records
// [Operators]: https://github.com/murmuration-go/murmuration/blob/main/docs/deployment.md#overrule-the-cluster
// [Limits]: https://github.com/murmuration-go/murmuration/blob/main/docs/guarantees.md#size
package gossip

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/gossip/internal/clockskew"
	"github.com/murmuration-go/murmuration/gossip/internal/keychain"
	"github.com/murmuration-go/murmuration/gossip/internal/memberlistlog"
	"github.com/murmuration-go/murmuration/gossip/internal/roster"
	"github.com/murmuration-go/murmuration/gossip/internal/transport"
	"github.com/murmuration-go/murmuration/internal/base/syncutil"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

const (
	leaveAtMost  = 5 * time.Second // the longest time that Leave takes
	leaveAtLeast = time.Second     // what the message gets although ctx ends before, as when a server's shutdown has taken all the time

	gossipEvery = 100 * time.Millisecond // how often memberlist sends messages
	gossipTo    = 4                      // to so many members
	gossipMult  = 4                      // and each of them so many times, times the digits of the number of members
)

// cluster is what is behind a Cluster, whose comments say what the exported methods do.
type cluster struct {
	cfg       Config
	name      string
	addr      atomic.Pointer[netip.AddrPort] // that the others are told; see at
	stranded  atomic.Bool                    // this host does not have that address
	suspended atomic.Bool                    // see Suspend
	bind      bindAddr
	seeds     []seed
	maxCast   int
	ml        atomic.Pointer[memberlist.Memberlist]
	changing  turn // held for each change of this member's entry in ml: two at once are a data race, and the older one may win
	transport *transport.Transport
	bridge    *memberlistlog.Bridge
	roster    *roster.Roster
	keys      *keychain.Keychain
	delegate  *delegate
	orders    *orders
	queue     memberlist.TransmitLimitedQueue
	standing  atomic.Pointer[inForce]

	switchovers switchovers

	described  syncutil.Signal // the metadata have changed; see announce
	asks       syncutil.Signal // a call waits for what the stewards of a quota say
	clocks     clockskew.Tracker
	echoes     echoes
	doubtful   chan netip.AddrPort // members to be connected to; see tryAgain
	stopDriver chan struct{}
	driverDone chan struct{}
	stopJoiner context.CancelFunc
	background sync.WaitGroup // the joiner, rejoin, and whatever else waits for other members
	gone       chan struct{}  // closed when leave has returned
	close      sync.Once
	closeErr   error

	refused          atomic.Uint64 // services for which there was no room
	refusedEndpoints atomic.Uint64 // endpoints for which there was no room
	refusedQuotas    atomic.Uint64 // quotas for which there was no room
	made             atomic.Uint64 // endpoints made so far; see newService
	history          history
	incidents        incidents
	incidentFile     *incidentFile

	mu        sync.Mutex
	services  upstream.InUse[*upstream.Service]
	shares    upstream.InUse[share]
	left      bool
	closed    bool
	tried     bool // the first round of joining has ended
	lastRound round
	health    Health
	stats     member.Stats
	pruned    uint64
}

func (c *cluster) Closed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.closed
}

func (c *cluster) Members() []Member {
	return c.history.heard(c.members())
}

func (c *cluster) Addr() string {
	return c.at().String()
}

func (c *cluster) at() netip.AddrPort { return *c.addr.Load() }

func (c *cluster) Zone() string {
	return c.cfg.Zone
}

func (c *cluster) Leave(ctx context.Context) error {
	c.mu.Lock()
	if c.left || c.closed {
		c.mu.Unlock()
		return nil
	}
	c.left = true
	done := make(chan error, 1)
	wait := leaveAtMost
	if d, ok := ctx.Deadline(); ok {
		wait = min(wait, max(time.Until(d), leaveAtLeast)) // Close waits for what ctx leaves no time for
	}
	c.background.Go(func() { // Close does not wait for background yet, because closed is not set
		defer close(c.gone)
		done <- c.leave(time.Now().Add(wait))
	})
	c.mu.Unlock()

	c.stopJoiner()
	defer c.roster.Freeze()
	select {
	case err := <-done:
		if err != nil {
			return fmt.Errorf("gossip: leave: %w", err)
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("gossip: leave: %w", ctx.Err())
	}
}

// leave first announces in the metadata that this member is about to go, and then goes. A member
// that misses the announcement takes this one for crashed. That does no harm, except that it
// counts as missing for some minutes.
func (c *cluster) leave(deadline time.Time) error {
	c.delegate.describe(func(m *roster.Meta) { m.Leaving = true })
	left := func() time.Duration { return max(time.Until(deadline), time.Millisecond) }
	c.changing.Lock()
	defer c.changing.Unlock()
	ml := c.ml.Load()
	_ = ml.UpdateNode(min(left()/2, sentWithin(ml.NumMembers())))
	err := ml.Leave(min(left(), sentWithin(ml.NumMembers())))
	if ml.NumMembers() == 0 {
		return nil // the others have left meanwhile, so that there is nobody to tell
	}
	return err
}

// sentWithin returns the time in which memberlist surely sends a message in a cluster of n members, unless they all leave
// meanwhile: then it waits for somebody to send it to.
func sentWithin(n int) time.Duration {
	times := gossipMult * math.Ceil(math.Log10(float64(n+1)))
	rounds := math.Ceil(times / float64(min(max(n-1, 1), gossipTo)))
	return time.Duration(3*rounds)*gossipEvery + time.Second/2
}

func (c *cluster) Close() error {
	c.close.Do(func() {
		c.mu.Lock()
		c.closed = true
		leaving := c.left
		c.mu.Unlock()
		c.stopJoiner()
		if leaving {
			<-c.gone // memberlist panics if Leave is called after Shutdown
		}
		close(c.stopDriver)
		<-c.driverDone
		c.incidentFile.close()
		c.bridge.Mute()
		c.closeErr = c.shutdown()
		c.background.Wait()
		c.closeErr = errors.Join(c.closeErr, awaitLabelled(c.name))
		c.roster.Freeze()
	})
	return c.closeErr
}

// shutdown ends memberlist and closes the sockets.
func (c *cluster) shutdown() error {
	c.changing.Lock()
	defer c.changing.Unlock()
	return errors.Join(c.transport.Shutdown(), c.ml.Load().Shutdown())
}

func (c *cluster) send(to memberlist.Address, data []byte) error {
	return c.ml.Load().SendToAddress(to, data)
}

// exchange connects to an address, and exchanges the lists of members and the full state with whoever answers.
func (c *cluster) exchange(addr string) error {
	_, err := c.ml.Load().Join([]string{addr})
	return err
}

func (c *cluster) decryptFailures() uint64 { return c.bridge.Count(memberlistlog.Key) }

func (c *cluster) labelMismatches() uint64 { return c.transport.Traffic().Foreign }

// whyAlone collects what can explain why this member has no peer, if it has none.
func (c *cluster) whyAlone() (left bool, s whyAlone) {
	s = whyAlone{seeds: c.cfg.Seeds, decrypt: c.decryptFailures(), labels: c.labelMismatches()}
	c.mu.Lock()
	defer c.mu.Unlock()
	s.tried, s.last = c.tried || len(s.seeds) == 0, c.lastRound
	return c.left, s
}
