package facts_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/facts"
)

func TestContradictions(t *testing.T) {
	const overrules, leavesNothing, neither = "overrules it", "leaves nothing with it", ""
	first := time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		was      facts.OverrideKind
		wasAt    string // endpoint
		is       facts.OverrideKind
		isAt     string
		contends string
	}{
		{facts.ForceOpen, "eu", facts.ForceClosed, "eu", overrules},
		{facts.ForceOpen, "", facts.ForceClosed, "eu", overrules},
		{facts.ForceOpen, "eu", facts.ForceClosed, "", neither}, // the order for the endpoint still counts there
		{facts.ForceOpen, "eu", facts.ForceOpen, "eu", neither}, // they agree
		{facts.Drain, "eu", facts.Prefer, "eu", overrules},
		{facts.Drain, "eu", facts.Drain, "us", leavesNothing},
		{facts.ForceOpen, "eu", facts.ForceOpen, "us", leavesNothing},
		{facts.ForceOpen, "eu", facts.Drain, "us", leavesNothing},
		{facts.ForceOpen, "eu", facts.RetriesOff, "us", neither},
		{facts.RetriesOff, "eu", facts.ForceOpen, "us", neither},
		{facts.ForceOpen, "eu", facts.ForceOpen, "", neither}, // who stops a whole service knows it
		{200, "eu", facts.ForceOpen, "eu", neither},
	} {
		was := &facts.Override{ID: "1", Kind: c.was, Service: "payments", Endpoint: c.wasAt, Issued: first}
		is := &facts.Override{Kind: c.is, Service: "payments", Endpoint: c.isAt, Issued: first.Add(time.Second)}
		got := neither
		switch {
		case is.Overrules(was):
			got = overrules
		case len(is.LeavesNothing([]*facts.Override{was}, []string{"eu", "us"})) > 0:
			got = leavesNothing
		}
		if got != c.contends {
			t.Errorf("%v of %q after %v of %q: %q, want %q", c.is, c.isAt, c.was, c.wasAt, got, c.contends)
		}
	}
}
