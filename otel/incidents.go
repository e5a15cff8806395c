package otel

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"github.com/murmuration-go/murmuration/gossip/membership"
)

// incident is called when an incident of an endpoint is over.
func (t *Telemetry) incident(r membership.Incident) {
	ctx := context.Background() // an incident belongs to no call
	if t.inst.incidentDuration.Enabled(ctx) {
		with := t.targets.get(r.Service, r.Endpoint).and(decidedByKey.String(r.FoundBy.String()), shadowKey.Bool(r.Shadow))
		t.inst.incidentDuration.Record(ctx, r.Ended.Sub(r.Began).Seconds(), with)
	}
	if r.Shadow && t.inst.incidentSpared.Enabled(ctx) {
		of := t.targets.get(r.Service, r.Endpoint)
		t.inst.incidentSpared.Add(ctx, total(r.Would.Refuse.OK+r.Would.Hold.OK), of.and(outcomeKey.String("ok")))
		t.inst.incidentSpared.Add(ctx, total(r.Would.Refuse.Failed+r.Would.Hold.Failed), of.and(outcomeKey.String("failed")))
	}
	_, span := t.spans.tracer.Start(ctx, incidentSpan, append(t.targets.startOptions(r.Service, r.Endpoint), trace.WithNewRoot(), trace.WithTimestamp(r.Began))...)
	if span.IsRecording() {
		span.SetAttributes(incidentAttributes(&r)...)
	}
	span.End(trace.WithTimestamp(r.Ended))
}

func incidentAttributes(r *membership.Incident) []attribute.KeyValue {
	n := func(k attribute.Key, n uint64) attribute.KeyValue { return k.Int64(total(n)) }
	all := []attribute.KeyValue{
		incidentIDKey.String(r.ID), decidedByKey.String(r.FoundBy.String()), shadowKey.Bool(r.Shadow), phiKey.Float64(r.LowestPhi),
		n(wantedKey, r.Calls.Wanted), n(sentKey, r.Calls.Attempts), n(failedKey, r.Calls.Failed), n(retriesKey, r.Calls.Retries), n(refusedKey, r.Calls.Refused),
	}
	if e := &r.Evidence; e.Outcomes > 0 {
		all = append(all, n(failuresKey, e.Failures), n(outcomesKey, e.Outcomes))
	}
	if r.Evidence.Reporters > 0 {
		all = append(all, reportersKey.Int(r.Evidence.Reporters))
	}
	if r.Avoided > 0 {
		all = append(all, faultKey.String(r.Fault.String()))
	}
	if r.Shadow {
		all = append(all, n(wouldRefuseKey, r.Would.Refuse.OK+r.Would.Refuse.Failed), n(wrongRefusalsKey, r.Would.Refuse.OK))
	}
	return all
}
