package failovergrpc_test

import (
	"errors"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/resolver/manual"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
)

// NewClient does not connect, so none of these targets is looked up.
func TestUnusableTargetIsReportedAtStartup(t *testing.T) {
	for target, want := range map[string]string{
		"payments":                  "",
		"payments:https":            "",
		"dns:///payments:65535":     "",
		"dns:payments:443":          "",
		"[::1]:443":                 "",
		"unix:/run/payments.sock":   "",
		"passthrough:///pod:100000": "",
		"own://payments":            "",
		"payments:80800":            "65535",
		"dns:///payments:80800":     "65535",
		"dns://payments:443":        "three slashes",
		"grpc://payments:443":       `no resolver for the scheme "grpc"`,
		"dsn:///payments:443":       `no resolver for the scheme "dsn"`,
		"grpc://u:secret@payments":  "no resolver",
	} {
		g, err := failover.New("svc", failover.Config{Endpoints: []failover.Endpoint{{Name: "a", URL: target}}})
		if err != nil {
			t.Fatal(err)
		}
		conn, err := failovergrpc.NewClient(g, plaintext, grpc.WithResolvers(manual.NewBuilderWithScheme("own")))
		var e *failovergrpc.TargetError
		if err == nil {
			_ = conn.Close()
		}
		if (err == nil) != (want == "") || err != nil && (!errors.As(err, &e) || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret")) {
			t.Errorf("%q: got %v, want %q", target, err, want)
		}
		_ = g.Close()
	}
}

func TestReconfigureRejectsUnusableTarget(t *testing.T) {
	config := func(name, url string) failover.Config {
		return failover.Config{Endpoints: []failover.Endpoint{{Name: name, URL: url}}}
	}
	g, err := failover.New("svc", config("old", "passthrough:///a"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	conn, err := failovergrpc.NewClient(g, plaintext)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	if err := g.Reconfigure(config("new", "https://b.invalid")); !errors.As(err, new(*failovergrpc.TargetError)) {
		t.Errorf("got %v, want a TargetError", err)
	}
	if _, kept := conn.States()["old"]; !kept {
		t.Error("the old endpoint was dropped")
	}
	if err := g.Reconfigure(config("new", "dns+127.0.0.1:8080")); err != nil {
		t.Error(err)
	}
}
