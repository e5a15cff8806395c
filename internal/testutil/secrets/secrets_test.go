package secrets

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/failover/settings"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/dnstest"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

const (
	marker   = "planted"
	password = marker + "7pw"
	key      = marker + "4f09c1d27be35a86"
)

// forms have HOST in the place of the server's name.
var forms = map[string]string{
	"MySQL":      "app:" + password + "@tcp(HOST:3306)/shop",
	"PostgreSQL": "postgres://HOST/shop?user=app&password=" + password,
	"ODBC":       "Server=HOST;Uid=app;Pwd=" + password,
	"Oracle":     "app/" + password + "@HOST:1521/shop",
	"NATS":       "nats://" + password + "@HOST:4222",
	"path":       "https://HOST/v3/" + key,
	"query":      "https://HOST/?api-key=" + password,
	"WebSocket":  "wss://HOST/ws/" + key,
}

func endpoints(form string) []failover.Endpoint {
	return []failover.Endpoint{{URL: strings.Replace(form, "HOST", "a.test", 1)}, {URL: strings.Replace(form, "HOST", "b.test", 1), Priority: 1}}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

var errRefused = &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}

// modes complete a configuration. down says whether an endpoint is down.
var modes = map[string]func(c *failover.Config, down func(failover.Endpoint) bool){
	"priorities": func(*failover.Config, func(failover.Endpoint) bool) {},
	"active-passive": func(c *failover.Config, down func(failover.Endpoint) bool) {
		c.ActivePassive = &failover.ActivePassive{OneWay: true, HealthCheck: func(_ context.Context, e failover.Endpoint) error {
			if down(e) {
				return fmt.Errorf("ping %s: %w", e.URL, errRefused)
			}
			return nil
		}}
	},
	"discovery": func(c *failover.Config, down func(failover.Endpoint) bool) {
		list := c.Endpoints
		c.Discover = failover.ResolverFunc(func(context.Context) ([]failover.Endpoint, error) {
			if down(list[0]) {
				return nil, &url.Error{Op: "Get", URL: "http://registry.test/?token=" + password, Err: errRefused}
			}
			return append([]failover.Endpoint{{URL: list[0].URL + "\n"}}, list...), nil
		})
	},
}

func TestNoSecretLeavesACluster(t *testing.T) {
	nettest.SkipUnderRace(t)
	for kind, form := range forms {
		for mode := range modes {
			t.Run(kind+"/"+mode, func(t *testing.T) {
				testenv.QuickSample(t, kind == "MySQL" || kind == "path")
				nettest.InVirtualTime(t, func(t testing.TB) { outage(t, endpoints(form), mode) })
			})
		}
	}
}

// outage fails the primary and then the standby, in a cluster of two and in a standalone process.
func outage(t testing.TB, list []failover.Endpoint, mode string) {
	o := newOutputs(t)
	operator := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	first := o.join(gossip.Config{Operators: []ed25519.PublicKey{operator.Public().(ed25519.PublicKey)}})
	second := o.join(gossip.Config{Seeds: []string{first.Addr()}})
	began := time.Now()
	down := func(e failover.Endpoint) bool {
		at := time.Since(began).Seconds()
		return at > float64(2+8*e.Priority) && at < 18
	}
	var groups []*failover.Group
	for _, cluster := range []*gossip.Cluster{first, second, nil} {
		c := failover.Config{Cluster: cluster, Endpoints: list}
		modes[mode](&c, down)
		groups = append(groups, o.newGroup(c))
	}
	plain := breaker.New(list[0].URL, breaker.Config{Cluster: first, Service: "plain"})
	defer plain.Close()
	send := func(_ context.Context, e failover.Endpoint) error {
		if down(e) {
			return errRefused
		}
		return nil
	}
	ctx := retry.WithFailFast(t.Context())
	for i := range 200 {
		for _, g := range groups {
			o.addValues("errors", g.Do(ctx, send), g.Route("reports").Do(ctx, send))
		}
		o.addValues("errors", plain.Do(ctx, func(ctx context.Context) error { return send(ctx, list[0]) }))
		if i%40 == 0 {
			o.readViews()
		}
		time.Sleep(200 * time.Millisecond)
	}
	o.add("errors", groups[0].Drain(list[0].URL+"2"))
	o.join(gossip.Config{Program: "other", Seeds: []string{first.Addr()}})
	o.readViews()
	o.search("gossip")

	// An override of an earlier release has the whole address, which its signature covers.
	must(first.PlaceOverride(must(gossip.SignOverride(operator, "shop", gossip.Override{
		Kind: gossip.ForceOpen, Service: "plain", Endpoint: list[0].URL, Author: "operator", Reason: "test", Issued: time.Now(), Expires: time.Now().Add(time.Hour),
	}))))
	time.Sleep(2 * time.Second)
	if plain.Status().Override == nil {
		t.Error("the override does not apply")
	}
	o.readViews()
	o.addValues("values", plain.Status(), inspect.Culprit{Endpoint: list[0].URL}, inspect.Decision{Endpoint: list[0].URL}, &failover.LookupError{Source: list[0].URL})
	o.addValues("values", retry.Attempt{Endpoint: list[0].URL}, &failovergrpc.TargetError{Endpoint: list[0].URL, Target: list[0].URL})
	o.log.Info("configured", "endpoint", list[0], "text", fmt.Sprint(list))
	o.search("values", "errors", "log", "Explain", "metrics", "spans", "console", "incidents")
}

func TestProgramReadsItsOwnNames(t *testing.T) {
	live.InFleet(t, 1, gossip.Config{Cluster: "shop"}, func(t testing.TB, members []*gossip.Cluster) {
		list := []failover.Endpoint{{URL: "app:a@tcp(db.test)/shop"}, {URL: "app:b@tcp(db.test)/shop", Priority: 1}}
		g := must(failover.New("orders", failover.Config{Cluster: members[0], Endpoints: list[:1]}))
		defer g.Close()
		must(0, g.Update(list))
		time.Sleep(time.Minute)
		for i, e := range list {
			got := []string{g.Status().Endpoints[i].Name, g.Explain().Endpoints[i].Name, members[0].Endpoints()[i].Name, members[0].Services()[0].Endpoints[i].Name}
			if !slices.Equal(got, slices.Repeat([]string{e.URL}, len(got))) {
				t.Errorf("%s is called %q", e.URL, got)
			}
		}
	})
}

// A reader of records knows no group, and so cannot tell a chosen name from an address.
func TestRecordKeepsItsNames(t *testing.T) {
	name := "https://a.test/v3/" + key
	var decoded inspect.Incident
	must(0, json.Unmarshal(must(json.Marshal(inspect.Incident{Culprit: inspect.Culprit{Endpoint: name}})), &decoded))
	if decoded.Culprit.Endpoint != name {
		t.Errorf("the culprit has become %q", decoded.Culprit.Endpoint)
	}
}

func TestNoSecretIsInAnErrorAboutAMistake(t *testing.T) {
	mistakes := []string{
		"postgres://app:" + password + "/x@a.test/shop", "host=a.test password=" + password, "htps://a.test/" + password,
		"dns+app:" + password + "@a.test", "https://${HOST}/" + password, "https://a.test/v1,https://app:" + password + "@b.test",
		"dns:///app:" + password + "%@a.test", "https://a.test:99999/" + password,
	}
	for _, form := range forms {
		text := endpoints(form)[0].URL
		mistakes = append(mistakes, text, text+"\n", "'"+text+"'", "dns+"+text+" ", text+strings.Repeat("0", 64))
	}
	virtualtime.Test(t, func(t *testing.T) {
		o := newOutputs(t)
		for _, text := range mistakes {
			named := failover.Config{Endpoints: []failover.Endpoint{{Name: "a", URL: text}}, DNS: dnstest.Piped().Resolver()}
			o.add("errors", named.Validate(), failover.Config{Endpoints: []failover.Endpoint{{URL: text}, {URL: text, Host: text}}}.Validate())
			o.add("errors", gossip.Config{Cluster: "shop", Seeds: []string{text}}.Validate())
			if named.Validate() == nil {
				g := o.newGroup(named)
				o.add("errors", failoverhttp.NewTransport(g, nil).Validate())
				conn, err := failovergrpc.NewClient(g, grpc.WithTransportCredentials(insecure.NewCredentials()))
				if err == nil {
					err = conn.Close()
				}
				o.add("errors", err)
			}
			for _, document := range []string{`{"retry": %q}`, `{"zone": "a", "zone": %q}`, `{"shadow": %q}`, `{"url": %q}`, `{"endpoints": [{%q: 1}]}`} {
				_, err := settings.Parse(fmt.Appendf(nil, document, text))
				o.add("errors", err)
			}
		}
		o.readViews()
		o.search("errors", "log")
	})
}

func TestNamesThatResembleALoginStayApart(t *testing.T) {
	live.InFleet(t, 1, gossip.Config{Cluster: "shop"}, func(t testing.TB, members []*gossip.Cluster) {
		for _, name := range []string{"model:70b@gpu-1", "model:8b@gpu-1"} {
			defer breaker.New(name, breaker.Config{Cluster: members[0], Service: "llm"}).Close()
		}
		if all := diagnostics.Of(members[0]).Endpoints(); len(all) != 2 {
			t.Errorf("the endpoints are %+v", all)
		}
	})
}
