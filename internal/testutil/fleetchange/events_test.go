package fleetchange

import (
	"slices"
	"sync"
	"time"
)

// An event is a change of the fleet. Replicas that crash do not call Leave.
type event string

const (
	noEvent         event = "no event"
	deploy          event = "deploy"
	deployCrashing  event = "deploy with crashes"
	replaceAll      event = "all replaced at once"
	double          event = "doubling"
	halve           event = "halving"
	halveCrashing   event = "half crash"
	loseOne         event = "1 aggregator crashes"
	loseTwo         event = "2 aggregators crash"
	loseThree       event = "3 aggregators crash"
	split           event = "partition"
	heal            event = "partition heals"
	oneWayLoss      event = "one-way loss"
	deafAggregators event = "2 aggregators receive nothing"
	earlierFault    event = "earlier fault"
)

// events are taken in turn, so that any run of seeds has about the same mix.
var events = []event{
	noEvent, deploy, deployCrashing, replaceAll, double, halve, halveCrashing, loseOne, loseTwo, loseThree,
	split, heal, oneWayLoss, deafAggregators, earlierFault,
}

// A deployment has the replicas of a fleet that get calls.
type deployment struct {
	fleet *fleet

	mu    sync.Mutex
	ready []*replica
}

func (d *deployment) replicas() []*replica {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.ready)
}

func (d *deployment) add() {
	r := d.fleet.start(nil)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.ready = append(d.ready, r)
}

func (d *deployment) remove(r *replica) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.ready = without(d.ready, r)
}

// drain lets a replica finish its calls, and then leave.
func (d *deployment) drain(r *replica) {
	d.remove(r)
	d.fleet.at(d.fleet.now()+d.fleet.deadline, func() { d.fleet.leave(r) })
}

func (d *deployment) crash(r *replica) {
	d.remove(r)
	d.fleet.running.Go(func() { d.fleet.crash(r) })
}

// replace starts a new replica for each old one, and then stops the old one.
func (d *deployment) replace(old []*replica, stop func(*replica)) {
	for _, r := range old {
		d.fleet.running.Go(func() {
			d.add()
			stop(r)
		})
	}
}

// roll replaces a quarter of the replicas every two seconds.
func (d *deployment) roll(old []*replica, stop func(*replica)) {
	for batch := range slices.Chunk(old, (len(old)+3)/4) {
		d.replace(batch, stop)
		time.Sleep(2 * time.Second)
	}
}

func (d *deployment) apply(e event) {
	old := d.replicas()
	half := old[:len(old)/2]
	switch e {
	case deploy:
		d.roll(old, d.drain)
	case deployCrashing:
		d.roll(old, d.crash)
	case replaceAll:
		d.replace(old, d.drain)
	case double:
		for range old {
			d.fleet.running.Go(d.add)
		}
	case halve:
		stopAll(half, d.drain)
	case halveCrashing:
		stopAll(half, d.crash)
	case loseOne:
		stopAll(aggregators(old)[:1], d.crash)
	case loseTwo:
		stopAll(aggregators(old)[:2], d.crash)
	case loseThree:
		stopAll(aggregators(old), d.crash)
	default:
		d.changeNetwork(e, addresses(half))
	}
}

func (d *deployment) changeNetwork(e event, side []string) {
	network := d.fleet.network
	if network == nil {
		return
	}
	switch e {
	case split:
		network.Split(side...)
	case heal:
		network.Split()
	case oneWayLoss:
		network.block(func(from, to string) bool { return slices.Contains(side, from) && !slices.Contains(side, to) })
	case deafAggregators:
		deaf := addresses(aggregators(d.replicas())[:2])
		network.block(func(_, to string) bool { return slices.Contains(deaf, to) })
	}
}

func stopAll(replicas []*replica, stop func(*replica)) {
	for _, r := range replicas {
		stop(r)
	}
}
