package model_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

func TestContradictions(t *testing.T) {
	const overrules, leavesNothing, neither = "overrules it", "leaves nothing with it", ""
	first := time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		was      model.OverrideKind
		wasAt    string // endpoint
		is       model.OverrideKind
		isAt     string
		contends string
	}{
		{model.ForceOpen, "eu", model.ForceClosed, "eu", overrules},
		{model.ForceOpen, "", model.ForceClosed, "eu", overrules},
		{model.ForceOpen, "eu", model.ForceClosed, "", neither}, // The endpoint's override still applies there.
		{model.ForceOpen, "eu", model.ForceOpen, "eu", neither}, // they agree
		{model.Drain, "eu", model.Prefer, "eu", overrules},
		{model.Drain, "eu", model.Drain, "us", leavesNothing},
		{model.ForceOpen, "eu", model.ForceOpen, "us", leavesNothing},
		{model.ForceOpen, "eu", model.Drain, "us", leavesNothing},
		{model.ForceOpen, "eu", model.RetriesOff, "us", neither},
		{model.RetriesOff, "eu", model.ForceOpen, "us", neither},
		{model.ForceOpen, "eu", model.ForceOpen, "", neither}, // Blocking a whole service is deliberate.
		{200, "eu", model.ForceOpen, "eu", neither},
	} {
		was := &model.Override{ID: "1", Kind: c.was, Service: "payments", Endpoint: c.wasAt, Issued: first}
		is := &model.Override{Kind: c.is, Service: "payments", Endpoint: c.isAt, Issued: first.Add(time.Second)}
		got := neither
		switch {
		case is.Overrules(was):
			got = overrules
		case len(is.LeavesNothing([]*model.Override{was}, []string{"eu", "us"})) > 0:
			got = leavesNothing
		}
		if got != c.contends {
			t.Errorf("%v of %q after %v of %q: %q, want %q", c.is, c.isAt, c.was, c.wasAt, got, c.contends)
		}
	}
}
