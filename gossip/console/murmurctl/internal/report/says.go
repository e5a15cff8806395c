package report

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/textutil"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/monitor"
)

// Says is the headline of an incident: what was wrong, what callers experienced if that is known,
// for how long, and where to look.
func (x *Incident) Says() string {
	lasted, because := clock.Format(x.Ended.Sub(x.Began)), x.because()
	if x.Ongoing() {
		lasted = "ongoing, " + lasted + " so far"
	}
	if summary := x.summary(); summary != "" {
		if because != nil {
			summary += monitor.Why(true, because, "")
		}
		return textutil.Printable(summary + " (" + lasted + ")")
	}

	// Records of earlier releases have no summary, so the fault is inferred from their evidence.
	fault := x.fault()
	at := x.endpoints(func(r *gossip.Incident) bool { return fault == model.FaultNone || faultOf(r) == fault })
	state, where, pod := monitor.Does(fault), "", ""
	switch {
	case because != nil:
		state = monitor.Does(model.FaultFails)
	case len(at) > 1:
		where = fmt.Sprintf(" on %d pods", len(at))
	case x.bad() != nil:
		where, pod = " on 1 pod", at[0]
	case at[0] != x.Service:
		where = " at " + at[0]
	}
	if fault == model.FaultNone && because == nil {
		return textutil.Printable(x.Service + " was restricted" + where + " for " + lasted)
	}
	return textutil.Printable(x.Service + " was" + strings.TrimPrefix(state, "is") + where + " for " + lasted + monitor.Why(because != nil, because, pod))
}

// fault returns what was wrong where most calls failed or were held back, or would have been.
func (x *Incident) fault() (worst model.Fault) {
	cost := map[model.Fault]uint64{}
	for i := range x.Records {
		r := &x.Records[i]
		if f := faultOf(r); f != model.FaultNone {
			cost[f] += 1 + r.Calls.Failed + r.Calls.Refused + all(r.Would.Refuse)
		}
	}
	for _, f := range slices.Sorted(maps.Keys(cost)) {
		if cost[f] > cost[worst] {
			worst = f
		}
	}
	return worst
}

// faultOf returns what was wrong with an endpoint, as far as a record says so.
func faultOf(r *gossip.Incident) model.Fault {
	switch e := &r.Evidence; {
	case r.Fault != model.FaultNone && r.Dimmed == 0:
		return r.Fault
	case e.Failures == 0 || 10*e.Failures < e.Outcomes:
		if e.Strained() {
			return model.FaultSlow
		}
		return r.Fault
	case 2*e.Silent >= e.Failures:
		return model.FaultHangs
	}
	return model.FaultFails
}

// because returns the services below that are to blame, if most failed answers agree on them and are not few.
func (x *Incident) because() []string {
	names, failed := map[string]uint64{}, x.Followed.Failed+x.Watched.Failed
	for i := range x.Records {
		for _, b := range x.Records[i].Because {
			names[strings.Join(b.Services, model.Calls)] += b.Answers
		}
	}
	return monitor.Agreed(names, max(3, failed/4))
}

// endpoints returns the names of those whose records fit.
func (x *Incident) endpoints(fits func(*gossip.Incident) bool) []string {
	all := map[string]bool{}
	for i := range x.Records {
		if r := &x.Records[i]; fits(r) {
			all[r.Endpoint] = true
		}
	}
	return slices.Sorted(maps.Keys(all))
}
