package failoverhttp_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
)

func TestUnusableURLIsReportedAtStartup(t *testing.T) {
	for address, want := range map[string]string{
		"":                     "",
		"payments:8080/v1":     "",
		"https://payments":     "",
		"hxxp://payments":      "does not begin with http://",
		"payments:80800":       "port above 65535",
		"http://payments#k":    "fragment",
		"http://u:secret@host": "user name",
	} {
		var log strings.Builder
		g, err := failover.New("svc", failover.Config{
			Endpoints: []failover.Endpoint{{URL: "http://primary"}, {Name: "standby", URL: address, Priority: 1}},
			Logger:    slog.New(slog.NewTextHandler(&log, nil)),
		})
		if err != nil {
			t.Fatal(err)
		}
		err = failoverhttp.NewTransport(g, nil).Validate()
		_ = g.Close()
		switch {
		case want == "":
			if err != nil || log.Len() > 0 {
				t.Errorf("%q: %v; logged %q", address, err, &log)
			}
		case err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "standby"):
			t.Errorf("%q: got %v, want %q", address, err, want)
		case !strings.Contains(log.String(), want) || strings.Contains(log.String(), "secret"):
			t.Errorf("%q: logged %q", address, &log)
		}
	}
}

func TestReconfigureRejectsUnusableURL(t *testing.T) {
	config := func(url string) failover.Config { return failover.Config{Endpoints: []failover.Endpoint{{URL: url}}} }
	g, err := failover.New("svc", config("http://a.invalid"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	transport := failoverhttp.NewTransport(g, new(internet))
	if err := g.Reconfigure(config("http://b.invalid/#key")); err == nil || !strings.Contains(err.Error(), "has a fragment") {
		t.Errorf("got %v, want an error about the fragment", err)
	}
	if got := statusOf(t, transport, "http://svc/"); got != 200 {
		t.Errorf("got status %d from the old endpoint", got)
	}
	if err := g.Reconfigure(config("dns+http://127.0.0.1:8080")); err != nil {
		t.Error(err)
	}
}
