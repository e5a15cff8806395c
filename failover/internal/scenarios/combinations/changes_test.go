package combinations

import (
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/model/publicname"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// startChanges starts the changes of each replica. Some replicas then restart.
func (w *world) startChanges(wg *sync.WaitGroup) {
	d := w.dice
	count := pick(d, 0, 4, 30) / len(w.replicas)
	for i := range w.replicas {
		restartAt := maybe(d, .2, d.instant(w.length))
		last := w.length
		if restartAt > 0 {
			last = restartAt
		}
		r := w.replicas[i].Load()
		var changing sync.WaitGroup
		for range count {
			at, own := d.instant(last), d.fork()
			changing.Go(func() {
				w.sleepUntil(at)
				r.change(own)
			})
		}
		own := d.fork()
		wg.Go(func() {
			changing.Wait() // A change may give the replica a new client, which must be closed too.
			if restartAt == 0 {
				return
			}
			w.sleepUntil(restartAt)
			r.close(own)
			w.replicas[i].Store(w.newReplica(i, own))
			w.changes.Add(1)
		})
	}
}

// startPartition sometimes cuts the first member off for a while.
func (w *world) startPartition(wg *sync.WaitGroup) {
	if w.members < 2 || !w.dice.chance(.2) {
		return
	}
	at := w.dice.instant(w.length)
	wg.Go(func() {
		w.sleepUntil(at)
		w.network.Split(gossipAddr(0))
		time.Sleep(8 * time.Second)
		w.network.Split()
	})
}

// change does something that a program or an operator may do while calls are running. The library
// may reject the change.
func (r *replica) change(d dice) {
	s := pick(d, r.w.services...)
	c := r.clientOf(s)
	endpoint := pick(d, s.servers...).endpointName()

	possible := []func(){func() { r.replaceClient(s, d) }}
	if g := c.group; g != nil {
		reconfigure := func() { c.reconfigure(d) }
		possible = append(possible, reconfigure, reconfigure, reconfigure,
			func() { g.Update(s.drawEndpoints(d, .6)) },
			func() { g.Drain(endpoint) },
			func() { c.reportFailure(endpoint) },
		)
	}
	if r.cluster != nil {
		override := func() { r.placeOverride(d, s, publicname.Of(s.name, endpoint)) }
		possible = append(possible, override, override,
			func() { r.suspend(d.instant(2 * time.Second)) },
			func() { r.cluster.SetKeys([][]byte{secondKey, firstKey}) },
		)
	}
	if c.quota == rateQuota {
		limit := quota.Limit{Count: pick(d, 20., 200), Per: time.Second}
		possible = append(possible, func() { c.quotas[0].SetLimit(limit) })
	}
	if c.cache != nil {
		possible = append(possible, func() { c.cache.Forget(d.Uint64N(cacheKeys)) })
	}
	if c.http != nil {
		possible = append(possible, c.http.CloseIdleConnections)
	}
	pick(d, possible...)()
	r.w.changes.Add(1)
}

func (r *replica) replaceClient(s *service, d dice) {
	old := r.clients[s].Swap(r.newClient(s, d))
	old.close()
}

func (c *client) reconfigure(d dice) {
	config := c.config
	c.drawSettings(d, &config)
	config.Endpoints = c.drawEndpoints(d, .8)
	c.group.Reconfigure(config)
}

// reportFailure does what a program does that calls the endpoints by itself.
func (c *client) reportFailure(endpoint string) {
	stop := c.group.Watch(func([]failover.Endpoint) {})
	defer stop()
	c.group.Report(endpoint, c.newCall().fail(errBroken))
}

func (r *replica) suspend(d time.Duration) {
	r.cluster.Suspend()
	time.Sleep(d)
	r.cluster.Resume()
}

func (r *replica) placeOverride(d dice, s *service, endpoint string) {
	signed, err := gossip.SignOverride(operatorKey, clusterName, gossip.Override{
		Kind:    pick(d, gossip.Freeze, gossip.ForceClosed, gossip.ForceOpen, gossip.Drain, gossip.Prefer, gossip.RetriesOff, gossip.LocalRules),
		Service: s.name, Endpoint: maybe(d, .7, endpoint),
		Author: "test", Reason: "test",
		Issued: time.Now(), Expires: time.Now().Add(3 * time.Second),
	})
	if err == nil { // Some kinds need an endpoint, and some allow none.
		r.cluster.PlaceOverride(signed)
	}
}
