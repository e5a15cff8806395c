package settings

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
)

func withURL(url string) failover.Config {
	return failover.Config{Endpoints: []failover.Endpoint{{Name: "a", URL: url}}}
}

func newGroup(t *testing.T, c failover.Config) *failover.Group {
	t.Helper()
	g, err := failover.New("payments", c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	return g
}

// No call is made, so none of these addresses is looked up or dialled.
func TestReloadRejectsImpossibleAddresses(t *testing.T) {
	const working = "127.0.0.1:1"
	variables := []string{"$(URL)", "${URL}", "$URL", "{{.URL}}", "https://$HOST", "dns:///$HOST:443", "postgres://u:p@$HOST/db", "https://a.test/${V}", "a.test:$(PORT)"}
	hosts := []string{"a-$ENV.test:443", "%HOST%", "<host>:443", "'a.test'", "a.test;b.test", "“a.test”"}
	for protocol, tc := range map[string]struct{ bad, good []string }{
		"Do":   {nil, []string{`db.test\SQL$MAIN`, "server=a;database=b", "postgres://u:$(p)@a.test/db", "http://a.test,b.test"}},
		"HTTP": {append([]string{"https://a.test;https://b.test", "https://a.test/;https://b.test/"}, hosts...), []string{"http://a_1:80/$batch", "https://bücher.test", "http://[fe80::1%25eth0]"}},
		"gRPC": {hosts, []string{"a_1:80", "[::1]", "::1", "[::1]:80", "passthrough:///a,b"}},
	} {
		t.Run(protocol, func(t *testing.T) {
			g := newGroup(t, withURL(working))
			switch protocol {
			case "HTTP":
				failoverhttp.NewTransport(g, nil)
			case "gRPC":
				conn, err := failovergrpc.NewClient(g, grpc.WithTransportCredentials(insecure.NewCredentials()))
				if err != nil {
					t.Fatal(err)
				}
				defer conn.Close()
			}
			for _, url := range append(tc.bad, variables...) {
				wantError(t, g.Reconfigure(withURL(url)), strings.Replace(url, ":p@", ":xxxxx@", 1))
			}
			c := withURL(working)
			c.Endpoints[0].Host = "$HOST"
			wantError(t, g.Reconfigure(c), `Host "$HOST"`)
			g.Watch(func(list []failover.Endpoint) {
				if list[0].URL != working || list[0].Host != "" {
					t.Errorf("the endpoints have become %v", list)
				}
			})()
			for _, url := range tc.good {
				if err := g.Reconfigure(withURL(url)); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

func TestProgramMayExpandVariablesItself(t *testing.T) {
	if err := newGroup(t, withURL("${TENANT}.a.test")).Reconfigure(withURL("${TENANT}.b.test")); err != nil {
		t.Error(err)
	}
}

func TestErrorsAreBounded(t *testing.T) {
	check := func(err error, parts ...string) {
		t.Helper()
		if n := len(fmt.Sprint(err)); n > 16<<10 {
			t.Errorf("the error with %q has %d bytes", parts, n)
			return
		}
		wantError(t, err, parts...)
	}
	_, err := Parse([]byte(`{"endpoints": [` + strings.Repeat("[],", 4999) + "[]]}"))
	check(err, "endpoints[9]", "first 20 of 5000 problems")
	if e, ok := errors.AsType[*Error](err); !ok || e.Key != "endpoints[0]" {
		t.Errorf("the first problem is %v", e)
	}
	_, err = fromEnv("P", []string{"P_ENDPOINTS=" + strings.Repeat(",", 4999)})
	check(err, "of 5000 problems")

	g := newGroup(t, withURL("127.0.0.1:1"))
	failoverhttp.NewTransport(g, nil)
	many := parse(t, `{"endpoints": "`+strings.Repeat("a,", 4999)+`a"}`).Config(failover.Config{})
	check(g.Reconfigure(many), "has 5000 entries", "of 5000 problems")
	check(g.Update(many.Endpoints), "of 5000 problems")
	routes := withURL("a")
	routes.Routes = map[string]failover.Route{}
	for i := range 1000 {
		routes.Routes[fmt.Sprintf("%0100d", i)] = failover.Route{}
	}
	check(routes.Validate(), "the limit is 16", "of 1001 problems")

	long := strings.Repeat("é", 50_000)
	check(new(Duration).UnmarshalText([]byte(long)), "not a duration")
	check(g.Reconfigure(withURL(long+" ")), "Endpoints[0].URL", "contains a space")
	check(g.Reconfigure(withURL("ftp://"+long)), "does not begin with http")
	_, err = failover.New(long, withURL("a"))
	check(err, "service", "the limit is")

	var log bytes.Buffer
	c := withURL("ftp://" + long)
	c.Logger = slog.New(slog.NewTextHandler(&log, nil))
	failoverhttp.NewTransport(newGroup(t, c), nil)
	check(errors.New(log.String()), "does not begin with http")
}

func TestQuotesAroundVariablesAreRemoved(t *testing.T) {
	for _, entry := range []string{
		"P_ZONE=west", "P_ZONE=", "P_AWAIT=1s", "P_AWAIT=off", "P_RETRY_MAX_ATTEMPTS=2", "P_BUDGET_RATIO=0.5", "P_ROUTES=",
		"P_ENDPOINTS=a,b", "P_ENDPOINTS=[::1]", "P_ENDPOINTS=a/{id}", `P_ENDPOINTS=[{"url": "a"}]`, `P_ROUTES={"a": {"max_attempts": 1}}`,
	} {
		name, value, _ := strings.Cut(entry, "=")
		want, _ := fromEnv("P", []string{entry})
		for _, quoted := range []string{value, `"` + value + `"`, " '" + value + "'\r", strconv.Quote(value)} {
			if got, err := fromEnv("P", []string{name + "=" + quoted}); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%s=%s gives %+v, %v; want %+v", name, quoted, got, err, want)
			}
		}
	}
	for value, want := range map[string]string{`"a","b"`: "stray quotes", `'a','b'`: "stray quotes", `"a`: "stray quotes", `"${URL}"`: "not expanded"} {
		_, err := fromEnv("P", []string{"P_ENDPOINTS=" + value})
		wantError(t, err, want)
	}
}

func TestReloadKeepsTheCheckOfAOneWayGroup(t *testing.T) {
	c := withURL("postgres://a.test/db")
	c.ActivePassive = &failover.ActivePassive{HealthCheck: func(context.Context, failover.Endpoint) error { return nil }}
	g := newGroup(t, c)
	s := Settings{HealthCheck: HealthCheck{Interval: -1}}
	wantError(t, g.Reconfigure(s.Config(c)), "is missing or turned off")
}
