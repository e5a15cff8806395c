package otel

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/murmuration-go/murmuration/inspect"
)

func TestRootCauseSeriesAreBounded(t *testing.T) {
	long := "\n\xff" + strings.Repeat("界", 1000)
	c := inspect.RootCause{Kind: inspect.CulpritService, Service: long, LookAt: long}
	for i := range 2 * maxRootCauseSeries {
		c.Through = append(c.Through, fmt.Sprint(i, long))
	}
	series := rootCauseSeries([]inspect.RootCause{c})
	if len(series) != maxRootCauseSeries {
		t.Errorf("there are %d series, want %d", len(series), maxRootCauseSeries)
	}
	for _, attr := range slices.Concat(series...) {
		if value := attr.Value.AsString(); len(value) > maxCulpritBytes || !utf8.ValidString(value) || strings.Contains(value, "\n") {
			t.Fatalf("%s is %q", attr.Key, value)
		}
	}
}

func TestBrokenNetworkPathAffectsEachLostService(t *testing.T) {
	lost := inspect.Culprit{Kind: inspect.CulpritNetworkPath}
	roots := standaloneRootCauses("gateway-1", []inspect.Service{
		{Service: "orders", Impact: inspect.ImpactFailing, Culprit: lost},
		{Service: "search", Impact: inspect.ImpactFailing, Culprit: lost},
		{Service: "stock", Impact: inspect.ImpactSucceeding},
	})
	if len(roots) != 1 || !slices.Equal(affectedServices(&roots[0]), []string{"orders", "search"}) {
		t.Errorf("the root causes are %+v", roots)
	}
}
