package otel

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/murmuration-go/murmuration/internal/model"
)

func TestRootCauseSeriesAreBounded(t *testing.T) {
	long := "\n\xff" + strings.Repeat("界", 1000)
	c := model.RootCause{Kind: model.CulpritService, Service: long, LookAt: long}
	for i := range 2 * maxRootCauseSeries {
		c.Through = append(c.Through, fmt.Sprint(i, long))
	}
	series := rootCauseSeries([]model.RootCause{c})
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
	lost := model.Culprit{Kind: model.CulpritNetworkPath}
	roots := standaloneRootCauses("gateway-1", []model.ServiceStatus{
		{Service: "orders", Impact: model.ImpactFailing, Culprit: lost},
		{Service: "search", Impact: model.ImpactFailing, Culprit: lost},
		{Service: "stock", Impact: model.ImpactSucceeding},
	})
	if len(roots) != 1 || !slices.Equal(affectedServices(&roots[0]), []string{"orders", "search"}) {
		t.Errorf("the root causes are %+v", roots)
	}
}
