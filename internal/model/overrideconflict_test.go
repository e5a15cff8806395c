package model_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
)

func TestContradictions(t *testing.T) {
	const overrules, leavesNothing, neither = "overrules it", "leaves nothing with it", ""
	first := time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		was      inspect.OverrideKind
		wasAt    string // endpoint
		is       inspect.OverrideKind
		isAt     string
		contends string
	}{
		{inspect.ForceOpen, "eu", inspect.ForceClosed, "eu", overrules},
		{inspect.ForceOpen, "", inspect.ForceClosed, "eu", overrules},
		{inspect.ForceOpen, "eu", inspect.ForceClosed, "", neither}, // The endpoint's override still applies there.
		{inspect.ForceOpen, "eu", inspect.ForceOpen, "eu", neither}, // they agree
		{inspect.Drain, "eu", inspect.Prefer, "eu", overrules},
		{inspect.Drain, "eu", inspect.Drain, "us", leavesNothing},
		{inspect.ForceOpen, "eu", inspect.ForceOpen, "us", leavesNothing},
		{inspect.ForceOpen, "eu", inspect.Drain, "us", leavesNothing},
		{inspect.ForceOpen, "eu", inspect.RetriesOff, "us", neither},
		{inspect.RetriesOff, "eu", inspect.ForceOpen, "us", neither},
		{inspect.ForceOpen, "eu", inspect.ForceOpen, "", neither}, // Blocking a whole service is deliberate.
		{200, "eu", inspect.ForceOpen, "eu", neither},
	} {
		was := &inspect.Override{ID: "1", Kind: c.was, Service: "payments", Endpoint: c.wasAt, Issued: first}
		is := &inspect.Override{Kind: c.is, Service: "payments", Endpoint: c.isAt, Issued: first.Add(time.Second)}
		got := neither
		switch {
		case model.Overrules(is, was):
			got = overrules
		case len(model.LeavesNothing(is, []*inspect.Override{was}, []string{"eu", "us"})) > 0:
			got = leavesNothing
		}
		if got != c.contends {
			t.Errorf("%v of %q after %v of %q: %q, want %q", c.is, c.isAt, c.was, c.wasAt, got, c.contends)
		}
	}
}
