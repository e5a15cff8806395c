package main

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
)

func forceOpen(t *testing.T, page, keyFile string, flags ...string) (status int, out, errs string) {
	t.Helper()
	return ctl(t, append([]string{"place", "-console", page, "-key", keyFile, "-cluster", "shop", "-kind", "force-open", "-author", "ada", "-reason", "x"}, flags...)...)
}

// TestPlaceAcceptsAlertSpelling copies the endpoint from an alert. The signed override must have
// the members' exact name, which is what members of all releases compare.
func TestPlaceAcceptsAlertSpelling(t *testing.T) {
	file, c, page := operator(t)
	search := calls(t, c, "search", failover.Endpoint{URL: "http://127.0.0.1:8080"})
	status, out, errs := forceOpen(t, page, file, "-service", "search", "-endpoint", "127.0.0.1:8080")
	if status != 0 || !strings.Contains(out, "in force: force-open of search/http://127.0.0.1:8080 until") || strings.Count(errs, "note:") != 1 {
		t.Fatalf("%d, %s%s", status, out, errs)
	}
	if all := c.Overrides(); len(all) != 1 || all[0].Endpoint != "http://127.0.0.1:8080" {
		t.Fatalf("%+v", all)
	}
	clustertest.Poll(t, "a rejected call", func() bool {
		return errors.Is(search.Do(t.Context(), func(context.Context, failover.Endpoint) error { return nil }), breaker.ErrOpen)
	})
}

func TestPlaceOneOverridePerMatch(t *testing.T) {
	file, c, page := operator(t)
	calls(t, c, "search", failover.Endpoint{URL: "http://a/v1"}, failover.Endpoint{URL: "http://a/v2"}, failover.Endpoint{URL: "http://b"})
	status, out, errs := forceOpen(t, page, file, "-service", "search", "-endpoint", "a")
	if status != 0 || strings.Count(out, "in force:") != 2 || len(c.Overrides()) != 2 {
		t.Errorf("%d, %s%s", status, out, errs)
	}
}

func TestPlaceFailsForUnknownName(t *testing.T) {
	file, c, page := operator(t)
	for want, flags := range map[string][]string{
		`no endpoint "asia" of payments; it knows eu, us`: {"-service", "payments", "-endpoint", "asia"},
		`no service "paymnets"; it calls payments`:        {"-service", "paymnets"},
	} {
		before := len(c.Overrides())
		status, out, errs := forceOpen(t, page, file, flags...)
		if status != 1 || out != "" || !strings.Contains(errs, want) || !strings.Contains(errs, "-force") || len(c.Overrides()) != before {
			t.Errorf("%v: %d, %s%s", flags, status, out, errs)
		}
		status, out, errs = forceOpen(t, page, file, append(flags, "-force")...)
		if status != 0 || !strings.Contains(errs, "check the name") || len(c.Overrides()) != before+1 {
			t.Errorf("%v -force: %d, %s%s", flags, status, out, errs)
		}
	}
}
