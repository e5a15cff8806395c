package otel

import (
	"cmp"
	"os"
	"slices"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/textutil"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/culprit"
	"github.com/murmuration-go/murmuration/internal/model/publicname"
)

// This file turns root causes into attributes. Package culprit decides what they are.

// The limits of murmuration.root_cause, whose attributes come from other processes.
const (
	maxRootCauseSeries = 128
	maxCulpritBytes    = 200 // of each name
)

// rootCauseGauge observes the root causes of the cluster, and those of the standalone groups with the
// given statuses.
func rootCauseGauge(m *meter) func(to metric.Observer, ofCluster []inspect.RootCause, standalone []inspect.Service) {
	gauge := m.intGauge("murmuration.root_cause", "{cause}" /* by service, culprit, culprit_kind, culprit_service, cause */, "1 for each pair of an affected service and a place where its failures begin. There is no series while all is healthy.")
	host, _ := os.Hostname() // Without it, the attribute is omitted.
	return func(to metric.Observer, ofCluster []inspect.RootCause, standalone []inspect.Service) {
		for _, attrs := range rootCauseSeries(slices.Concat(ofCluster, standaloneRootCauses(host, standalone))) {
			gauge(to, 1, attrs...)
		}
	}
}

// standaloneRootCauses returns the root causes that a process on the given host finds by itself.
func standaloneRootCauses(host string, statuses []inspect.Service) []inspect.RootCause {
	var reports []culprit.Report
	for i := range statuses {
		s := &statuses[i]
		if s.Culprit.Kind == "" {
			continue
		}
		finding := culprit.Finding{Service: s.Service, Culprit: s.Culprit, Cause: s.Cause, Affected: model.AffectsCallers(s)}
		reports = append(reports, culprit.Report{Member: host, Finding: finding})
	}
	return culprit.Roots(reports)
}

// rootCauseSeries returns the attributes of each series. The limit cuts off the last root causes.
func rootCauseSeries(all []inspect.RootCause) (series [][]attribute.KeyValue) {
	for i := range all {
		c := &all[i]
		for _, service := range affectedServices(c) {
			attrs := append(culpritAttributes(c), serviceKey.String(boundedName(service)))
			if c.Cause != "" {
				attrs = append(attrs, causeKey.String(string(c.Cause)))
			}
			series = append(series, attrs)
		}
	}
	return series[:min(len(series), maxRootCauseSeries)]
}

// affectedServices returns the services whose failures a root cause explains.
func affectedServices(c *inspect.RootCause) []string {
	services := append([]string{c.Service}, c.Through...)
	for _, path := range c.Paths { // A replica with a broken network path can lose several services.
		services = append(services, path[len(path)-1])
	}
	slices.Sort(services)
	return slices.Compact(services)
}

// culpritAttributes returns the attributes that say where to look.
func culpritAttributes(c *inspect.RootCause) []attribute.KeyValue {
	attrs := []attribute.KeyValue{culpritKindKey.String(string(c.Kind)), culpritServiceKey.String(boundedName(c.Service))}
	if name := culpritName(c); name != "" {
		attrs = append(attrs, culpritKey.String(boundedName(name)))
	}
	return attrs
}

// culpritName returns RootCause.LookAt in the form for telemetry.
func culpritName(c *inspect.RootCause) string {
	switch {
	case c.Endpoint != "":
		return publicname.Label(c.Service, c.Endpoint)
	case c.Addr != "": // A member gets a new name at each start, which would begin a new series.
		return cmp.Or(c.Program, "a replica") + " (" + c.Addr + ")"
	}
	return c.LookAt
}

// boundedName returns a name as printable text of at most maxCulpritBytes.
func boundedName(name string) string {
	name = textutil.Printable(strings.ToValidUTF8(name, "?"))
	return strings.ToValidUTF8(name[:min(len(name), maxCulpritBytes)], "") // The cut may split a character.
}
