package combinations

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"time"

	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
)

// startInspections inspects random replicas at random times.
func (w *world) startInspections(wg *sync.WaitGroup) {
	d := w.dice
	for range pick(d, 5, 30) {
		at, i, own := d.instant(w.length), d.IntN(len(w.replicas)), d.fork()
		wg.Go(func() {
			w.sleepUntil(at)
			w.replicas[i].Load().inspect(own)
		})
	}
}

// inspect reads one of the things that a program or an operator can read.
func (r *replica) inspect(d dice) {
	switch d.IntN(5) {
	case 0, 1:
		r.clientOf(pick(d, r.w.services...)).inspect()
	case 2:
		r.inspectCluster(d)
	case 3:
		r.inspectConsole(d)
	case 4:
		r.inspectMetrics()
	}
}

func (c *client) inspect() {
	for _, g := range c.groups() {
		active, _ := g.Active()
		c.w.checkViews(g.Explain(), g.Status(), active)
	}
	for _, q := range c.quotas {
		c.w.checkText(q.Explain())
	}
}

// inspectCluster also works with a nil cluster.
func (r *replica) inspectCluster(d dice) {
	c := r.cluster
	r.w.checkViews(diagnostics.Of(c).Health(), c.Members(), c.Services(), diagnostics.Of(c).Endpoints(), diagnostics.Of(c).Budgets(), diagnostics.Of(c).Queues(), diagnostics.Of(c).Active())
	r.w.checkViews(diagnostics.Of(c).Verdicts(), diagnostics.Of(c).Decisions(20), c.Incidents(), diagnostics.Of(c).OngoingIncidents(), c.Overrides())
	if d.chance(.2) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		r.w.checkViews(diagnostics.Of(c).Probe(ctx))
	}
}

func (r *replica) inspectConsole(d dice) {
	if r.console == nil {
		return
	}
	path := pick(d, "snapshot", "snapshot", "health", "services", "endpoints", "history", "incidents?ongoing=true&courses=true")
	out := httptest.NewRecorder()
	r.console.ServeHTTP(out, httptest.NewRequest(http.MethodGet, "/api/v1/"+path, nil))
	if out.Code != http.StatusOK || !json.Valid(out.Body.Bytes()) {
		r.w.violate("output", "the console's %s has status %d: %.200s", path, out.Code, out.Body)
	}
	r.w.checkNoSecret(out.Body.String())
}

func (r *replica) inspectMetrics() {
	if r.metrics == nil {
		return
	}
	var metrics metricdata.ResourceMetrics
	if err := r.metrics.Collect(context.Background(), &metrics); err != nil {
		r.w.violate("output", "the metrics cannot be collected: %v", err)
	}
	r.w.checkNoSecret(fmt.Sprint(metrics.ScopeMetrics))
}
