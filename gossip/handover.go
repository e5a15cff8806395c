package gossip

import (
	"context"
	"encoding/binary"
	"math"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
	"github.com/murmuration-go/murmuration/internal/monitor/incident/handover"
)

// A process that starts during an incident must not send its first calls unrestricted. The member
// that accepts a join therefore appends the verdicts that restrict endpoints to its push/pull state
// (see overrideSet.state). The cluster's advice then applies from the new process's first call to
// an endpoint.

// restrictionSnapshot lists the cluster's current restrictions, whether or not this process uses
// the endpoints.
type restrictionSnapshot struct {
	all []member.Restriction
}

// snapshotRestrictions publishes the node's current restrictions to other goroutines.
func (d *driver) snapshotRestrictions(now time.Duration) {
	previous := 0
	if s := d.c.restrictions.Load(); s != nil {
		previous = len(s.all)
	}
	current := d.node.AppendRestrictions(make([]member.Restriction, 0, previous), now)
	if len(current) == 0 {
		d.c.restrictions.Store(nil)
		return
	}
	d.c.restrictions.Store(&restrictionSnapshot{current})
}

// restrictionOn returns the cluster's advice for an endpoint that this process begins to use, if
// the endpoint is restricted.
func (c *cluster) restrictionOn(service, endpoint string) (model.Advice, bool) {
	if s := c.restrictions.Load(); s != nil {
		for i := range s.all {
			if x := &s.all[i]; x.Service == service && x.Endpoint == endpoint {
				return *x.Advice, true
			}
		}
	}
	return model.Advice{}, false
}

// A joining member also receives the latest incidents, so that they survive a rolling restart.

const (
	// endOfOverrides takes the place of the next override's length in the push/pull state. The
	// reader of overrides stops there, because the length exceeds the state. Verdicts follow,
	// each preceded by its length.
	endOfOverrides = math.MaxUint64

	// endOfVerdicts takes the place of the next verdict's length. Incidents follow, newest first,
	// each preceded by its length.
	endOfVerdicts = 0

	maxIncidentState = 128 << 10 // size limit of all incidents together, in bytes
)

// appendHandover appends the verdicts and incidents for a joining member, up to maxState bytes.
func (c *cluster) appendHandover(state []byte) []byte {
	if len(state)+binary.MaxVarintLen64 > maxState {
		return state
	}
	state = binary.AppendUvarint(state, endOfOverrides)
	state = c.appendVerdicts(state)
	if len(state) == maxState {
		return state
	}
	state = append(state, endOfVerdicts)
	return c.incidents.appendTo(state)
}

// appendVerdicts appends the verdicts behind the current restrictions.
func (c *cluster) appendVerdicts(state []byte) []byte {
	s := c.restrictions.Load()
	if s == nil {
		return state
	}
	now := clock.Now()
	for i := range s.all {
		for _, v := range s.all[i].Verdicts {
			m, err := v.Encode(now)
			if err != nil {
				continue // The other verdicts are still of use.
			}
			if len(state)+binary.MaxVarintLen16+len(m) > maxState {
				return state
			}
			state = appendEntry(state, m)
		}
	}
	return state
}

// appendTo appends incidents to the state.
func (x *incidents) appendTo(state []byte) []byte {
	x.mu.Lock()
	all := slices.Clone(x.all)
	x.mu.Unlock()
	limit := min(maxState, len(state)+maxIncidentState)
	for _, r := range all {
		b := incident.Brief(r)
		if len(b) == 0 {
			continue
		}
		if len(state)+binary.MaxVarintLen16+len(b) > limit {
			break
		}
		state = appendEntry(state, b)
	}
	return state
}

// mergeHandover reads what appendHandover has written. rest is the state after the overrides.
func (d *delegate) mergeHandover(rest []byte) {
	for range inboxSize / 2 {
		m, ok := nextEntry(&rest)
		if !ok {
			return
		}
		if len(m) == endOfVerdicts {
			d.incidents.merge(time.Now(), rest)
			return
		}
		d.NotifyMsg(m)
	}
}

// merge adds the incidents that appendTo has written.
func (x *incidents) merge(now time.Time, rest []byte) {
	for range maxIncidents {
		b, ok := nextEntry(&rest)
		if !ok {
			return
		}
		if r := handover.Read(b, now); r != nil && r.Member != x.self { // this member's own records take precedence
			x.add(r)
		}
	}
}

// appendEntry appends a length-prefixed entry, as read by nextEntry.
func appendEntry(all, entry []byte) []byte {
	return append(binary.AppendUvarint(all, uint64(len(entry))), entry...)
}

// nextEntry removes the first length-prefixed entry from all and returns it.
func nextEntry(all *[]byte) (entry []byte, ok bool) {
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
