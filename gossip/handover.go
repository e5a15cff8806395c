package gossip

import (
	"context"
	"encoding/binary"
	"math"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/monitor/incident/handover"
)

// A process that starts in mid-incident must not send its first calls as if all were well. So whoever
// answers a member that joins hands over the verdicts that restrict an endpoint,
// at the end of the state that members exchange (see orders.state). An endpoint that the process then
// begins to use has the cluster's advice from its first call on.

// inForce is what the cluster has in force, whether or not this process uses the endpoints.
type inForce struct {
	at  time.Duration
	all []member.Restriction
}

// noteStanding notes what is in force.
func (d *driver) noteStanding(now time.Duration) {
	is, was := d.node.Restrictions(now), d.c.standing.Load()
	if len(is) > 0 || was != nil && len(was.all) > 0 {
		d.c.standing.Store(&inForce{now, is})
	}
}

// standingOn returns the cluster's advice for an endpoint that this process begins to use.
func (c *cluster) standingOn(service, endpoint string) (model.Advice, bool) {
	if s := c.standing.Load(); s != nil {
		for i := range s.all {
			if x := &s.all[i]; x.Service == service && x.Endpoint == endpoint {
				return *x.Advice, true
			}
		}
	}
	return model.Advice{}, false
}

// A member that joins is also told of the last incidents, so that a rolling restart does not lose them.

const (
	// endOfOrders stands in the exchanged state where the length of a further order would. Members of
	// older releases stop reading there, since the state is not that long. Verdicts follow, each
	// preceded by its length.
	endOfOrders = math.MaxUint64

	// endOfVerdicts stands where the length of a further verdict would. Incidents follow, the newest
	// first, each preceded by its length.
	endOfVerdicts = 0

	maxIncidentState = 128 << 10 // bytes that all incidents may take
)

// appendHandover appends to the state what only a member that joins is told, as far as there is room.
func (c *cluster) appendHandover(state []byte) []byte {
	if len(state)+binary.MaxVarintLen64 > maxState {
		return state
	}
	state = binary.AppendUvarint(state, endOfOrders)
	state = c.appendStanding(state)
	if len(state) == maxState {
		return state
	}
	state = append(state, endOfVerdicts)
	return c.incidents.appendTo(state)
}

// appendStanding appends the verdicts in force.
func (c *cluster) appendStanding(state []byte) []byte {
	s := c.standing.Load()
	if s == nil {
		return state
	}
	held := clock.Now() - s.at
	for i := range s.all {
		for _, m := range s.all[i].Verdicts {
			if len(state)+binary.MaxVarintLen16+len(m) > maxState {
				return state
			}
			state = appendEntry(state, m)
			age, _ := wire.Age(m)
			wire.SetAge(state[len(state)-len(m):], age+held)
		}
	}
	return state
}

// appendTo appends incidents to the state.
func (x *incidents) appendTo(state []byte) []byte {
	x.mu.Lock()
	all := slices.Clone(x.all)
	x.mu.Unlock()
	room := min(maxState, len(state)+maxIncidentState)
	for _, r := range all {
		b := r.Hand()
		if len(b) == 0 {
			continue
		}
		if len(state)+binary.MaxVarintLen16+len(b) > room {
			break
		}
		state = appendEntry(state, b)
	}
	return state
}

// takeHandover takes in what appendHandover has written. rest is what follows the orders.
func (d *delegate) takeHandover(rest []byte) {
	for range inboxSize / 2 {
		m, ok := next(&rest)
		if !ok {
			return
		}
		if len(m) == endOfVerdicts {
			d.incidents.take(time.Now(), rest)
			return
		}
		d.NotifyMsg(m)
	}
}

// take takes in what appendTo has written.
func (x *incidents) take(now time.Time, rest []byte) {
	for range maxIncidents {
		b, ok := next(&rest)
		if !ok {
			return
		}
		if r := handover.Read(b, now); r != nil && r.Member != x.self { // this member knows its own better
			x.add(r)
		}
	}
}

// appendEntry appends what next reads.
func appendEntry(all, entry []byte) []byte {
	return append(binary.AppendUvarint(all, uint64(len(entry))), entry...)
}

// next takes the first of several entries, each preceded by its length, from the front of all.
func next(all *[]byte) (entry []byte, ok bool) {
	n, size := binary.Uvarint(*all)
	if size <= 0 || n > uint64(len(*all)-size) {
		return nil, false
	}
	end := size + int(n)
	entry, *all = (*all)[size:end], (*all)[end:]
	return entry, true
}

// catchUp waits until the driver has dealt with all messages that have arrived so far.
func (c *cluster) catchUp(ctx context.Context) {
	done := make(chan struct{})
	select {
	case c.delegate.inbox <- &inbound{done: done}:
	case <-ctx.Done():
		return
	}
	select {
	case <-done:
	case <-ctx.Done():
	}
}
