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
		"http://payments?k=1":  "query",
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
