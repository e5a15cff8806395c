package member

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
)

// This file passes on the news of a successful probe between ticks. Waiting for the member's tick and
// then for the aggregators' would keep the shared breaker open for up to half a second longer.

// ReportRecovery sends the samples of endpoints at which a probe has just succeeded. The arguments are
// as for Tick, except that they cover only those endpoints.
func (n *Member) ReportRecovery(now time.Duration, samples []Samples, health uint8) *Output {
	n.out.reset()
	for _, u := range samples {
		s := n.services.Get(u.Service)
		if s == nil {
			continue
		}
		for _, e := range u.Endpoints {
			v := s.views.Get(e.Endpoint)
			if v == nil {
				continue
			}
			n.queueRow(now, s, &wire.ReportRow{Service: s.name, Health: health, L0: v.compact.speed.Usually, Sample: e})
		}
	}
	n.flushReports(now, nil)
	n.announceRecoveries(now)
	if n.listener != nil {
		n.listener.Recovered(now, samples, health, &n.out)
	}
	return &n.out
}

// recovery is an endpoint whose shared breaker the next tick will close.
type recovery struct {
	service  *service
	program  *programState
	endpoint *endpointState
	verdict  *wire.VerdictRow
}

// rememberOutage keeps this tick's verdict if the shared breaker is open.
func (d *endpointState) rememberOutage() {
	if !d.row.Outage.Down() {
		d.openVerdict = nil
		return
	}
	if d.openVerdict == nil {
		d.openVerdict = new(wire.VerdictRow)
	}
	*d.openVerdict = d.row
}

// noteRecovery checks whether the report that a member has just sent ends an outage.
func (n *Member) noteRecovery(now time.Duration, s *service, c *programState, d *endpointState, member string) {
	if d.openVerdict == nil || !d.agg.EndsOutage(now, member) {
		return
	}
	n.recoveries = append(n.recoveries, recovery{s, c, d, d.openVerdict})
	d.openVerdict = nil
}

// announceRecoveries repeats the last verdict about each recovered endpoint to its reporters, with the
// breaker closed. The next tick decides everything else, and broadcasts the change.
func (n *Member) announceRecoveries(now time.Duration) {
	post := outbox[wire.VerdictRow]{except: n.self}
	for _, r := range n.recoveries {
		r.verdict.Outage.State = model.Recovering
		for _, caller := range r.program.callOrder {
			if _, subscribed := caller.find(r.endpoint); subscribed {
				post.add(caller.member, *r.verdict)
			}
		}
		v := r.service.views.Get(r.endpoint.endpoint)
		if v == nil || !n.follows(r.service, r.verdict) {
			continue
		}
		v.record(n.origin(), n.tickedAt, r.verdict)
		if r.service.used {
			n.adviseOn(now, r.service, v)
		}
	}
	n.recoveries = nil
	n.flushVerdicts(&post, now-n.tickedAt)
}
