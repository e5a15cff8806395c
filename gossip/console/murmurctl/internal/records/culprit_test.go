package records

import (
	"bytes"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
)

func TestCulpritInLogs(t *testing.T) {
	for _, c := range []inspect.Culprit{
		{Kind: inspect.CulpritFlood},
		{Kind: inspect.CulpritEndpoint, Endpoint: "[::1]:80"},
		{Kind: inspect.CulpritDependency},
		{Kind: inspect.CulpritDependency, Chain: []string{"null"}},
		{Kind: inspect.CulpritDependency, Chain: []string{"fraud checks", `"a" > {b}`, "bank"}},
		{Kind: "later", Chain: []string{"bank"}, Endpoint: "eu"},
	} {
		r := record(1)
		r.Culprit = c
		var text, js bytes.Buffer
		for _, h := range []slog.Handler{slog.NewTextHandler(&text, nil), slog.NewJSONHandler(&js, nil)} {
			slog.New(h).LogAttrs(t.Context(), slog.LevelInfo, "gossip: record of an incident of an endpoint", incident.Attrs(&r)...)
		}
		for _, line := range []string{text.String(), js.String(), slogDefault(t, r)} {
			var s Set
			if err := s.Read("log", strings.NewReader(line)); err != nil {
				t.Fatal(err)
			}
			if all := s.All(); len(all) != 1 || !reflect.DeepEqual(all[0], r) {
				t.Errorf("%q is not read from %s", c, line)
			}
		}
	}
}

// TestDamagedCulprit checks that the rest of the record is kept.
func TestDamagedCulprit(t *testing.T) {
	for _, c := range []inspect.Culprit{
		{Chain: []string{"bank"}},
		{Kind: inspect.CulpritEndpoint},
		{Kind: inspect.CulpritFlood, Chain: []string{"bank"}},
		{Kind: inspect.CulpritDependency, Endpoint: "eu"},
		{Kind: inspect.CulpritDependency, Chain: []string{"bank", ""}},
		{Kind: inspect.CulpritDependency, Chain: slices.Repeat([]string{"bank"}, maxChain+1)},
	} {
		r := record(1)
		r.Culprit = c
		var s Set
		if err := s.Add(r); err != nil {
			t.Fatal(err)
		}
		if got := s.All()[0]; !reflect.DeepEqual(got, record(1)) {
			t.Errorf("%q becomes %q", c, got.Culprit)
		}
	}
}
