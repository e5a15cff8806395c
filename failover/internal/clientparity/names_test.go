package clientparity

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/failover/internal/testserver"
	"github.com/murmuration-go/murmuration/internal/testutil/dnstest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// names are the situations of TestOrdinaryNames: what two name servers, 0 and 1, answer for a name
// in a domain. The domains are "shop", "corp" and "", in the order in which they are asked.
var names = []struct {
	name   string
	answer func(server int, domain string, q dnstest.Question) dnstest.Reply
}{
	{"all is well", in("", pods)},
	{"the first search domain has it", in("shop", pods)},
	{"the second search domain has it", in("corp", pods)},
	{"the first search domain fails", func(_ int, domain string, _ dnstest.Question) dnstest.Reply {
		return map[string]dnstest.Reply{"shop": servfail, "corp": pods, "": unknown}[domain]
	}},
	{"the first search domain is silent", func(_ int, domain string, _ dnstest.Question) dnstest.Reply {
		return map[string]dnstest.Reply{"shop": silence, "corp": pods, "": unknown}[domain]
	}},
	{"the first search domain has the name without addresses", func(_ int, domain string, _ dnstest.Question) dnstest.Reply {
		return map[string]dnstest.Reply{"shop": {}, "corp": pods, "": unknown}[domain]
	}},
	{"the first server fails", in("", by(servfail, pods))},
	{"the first server refuses", in("", by(dnstest.Reply{Code: dns.RcodeRefused}, pods))},
	{"the first server is dead", in("", by(silence, pods))},
	{"the first server is dead for all domains", func(server int, domain string, q dnstest.Question) dnstest.Reply {
		if server == 0 {
			return silence
		}
		return in("", pods)(server, domain, q)
	}},
	{"slow", in("", dnstest.Reply{Records: pods.Records, Late: 800 * time.Millisecond})},
	{"truncated", in("", dnstest.Reply{Records: pods.Records, Truncated: true})},
	{"duplicates", in("", dnstest.Reply{Records: slices.Concat(pods.Records, pods.Records)})},
	{"IPv4 alone", in("", four)},
	{"IPv6 alone", in("", six)},
	{"IPv4 alone, failures for IPv6", in("", of(four, servfail))},
	{"IPv6 alone, failures for IPv4", in("", of(servfail, six))},
	{"IPv4 alone, silence for IPv6", in("", of(four, silence))},
	{"IPv4 alone, and IPv6 is said not to exist", in("", of(four, unknown))},
	{"nobody listens on IPv6", in("", dnstest.Reply{Records: []any{"127.0.0.5", "fd00::66", "fd00::67"}})},
	{"nobody listens on IPv4", in("", dnstest.Reply{Records: []any{"127.0.0.66", "127.0.0.67", "fd00::5"}})},
	{"IPv6 leads nowhere", in("", dnstest.Reply{Records: []any{"127.0.0.5", "fd01::5", "fd01::6"}})},
	{"one of three is closed", in("", dnstest.Reply{Records: []any{"127.0.0.5", "127.0.0.6", "127.0.0.66"}})},
	{"one of three leads nowhere", in("", dnstest.Reply{Records: []any{"127.0.0.5", "127.0.0.6", "10.1.1.1"}})},
	{"nonsense among the addresses", in("", dnstest.Reply{Records: []any{"127.0.0.5", "0.0.0.0"}})},
}

var (
	pods     = dnstest.Reply{Records: []any{"127.0.0.5", "127.0.0.6", "fd00::5", "fd00::6"}}
	four     = dnstest.Reply{Records: pods.Records[:2]}
	six      = dnstest.Reply{Records: pods.Records[2:]}
	unknown  = dnstest.Reply{Code: dns.RcodeNameError}
	servfail = dnstest.Reply{Code: dns.RcodeServerFailure}
	silence  = dnstest.Reply{Silent: true}
)

type answer = func(server int, domain string, q dnstest.Question) dnstest.Reply

// in has a name in one domain only.
func in(domain string, r any) answer {
	return func(server int, d string, q dnstest.Question) dnstest.Reply {
		switch r := r.(type) {
		case answer:
			if d == domain {
				return r(server, d, q)
			}
		case dnstest.Reply:
			if d == domain {
				return r
			}
		}
		return unknown
	}
}

// by has the two servers respond differently.
func by(first, second dnstest.Reply) answer {
	return func(server int, _ string, _ dnstest.Question) dnstest.Reply {
		return []dnstest.Reply{first, second}[server]
	}
}

// of responds differently for IPv4 and IPv6.
func of(four, six dnstest.Reply) answer {
	return func(_ int, _ string, q dnstest.Question) dnstest.Reply {
		if q.Type == dns.TypeA {
			return four
		}
		return six
	}
}

// own reports whether the test runs in a network of its own, with two name servers and two search
// domains. If not, it runs the test there, and the caller has nothing more to do.
func own(t *testing.T) bool {
	t.Helper()
	testenv.RealTimeOnly(t)
	const inside = "PARITY_INSIDE"
	if os.Getenv(inside) != "" {
		return true
	}
	t.Parallel()
	conf := filepath.Join(t.TempDir(), "resolv.conf")
	text := "nameserver 127.0.0.53\nnameserver 127.0.0.54\nsearch shop.test corp.test\noptions ndots:5 timeout:1\n"
	if err := os.WriteFile(conf, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	const setup = `set -e; mount --bind "$1" /etc/resolv.conf; ip link set lo up
		ip addr add fd00::5/128 dev lo; ip addr add fd00::6/128 dev lo
		ip link add nowhere type veth peer name void; ip link set void up; ip link set nowhere arp off up
		ip addr add 10.1.0.1/16 dev nowhere; ip addr add fd01::1/64 dev nowhere nodad
		shift; exec "$@"`
	cmd := exec.CommandContext(t.Context(), "unshare", "-rmn", "sh", "-c", setup, "sh", conf,
		os.Args[0], "-test.v", "-test.parallel=72", "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), inside+"=1", "GODEBUG=netdns=go")
	switch out, err := cmd.CombinedOutput(); {
	case !strings.Contains(string(out), "=== RUN"):
		t.Skipf("needs namespaces, and the tools unshare and ip: %v: %s", err, out)
	case err != nil:
		t.Errorf("%s", out)
	}
	return false
}

// TestOrdinaryNames compares the first calls of a process under various name server behaviours.
func TestOrdinaryNames(t *testing.T) {
	if !own(t) {
		return
	}
	for i, addr := range []string{"127.0.0.53:53", "127.0.0.54:53"} {
		dnstest.Script(t, addr, func(q dnstest.Question) dnstest.Reply {
			var n int
			host, rest, _ := strings.Cut(q.Name, ".pay.")
			if _, err := fmt.Sscanf(host, "n%d", &n); err != nil {
				return unknown
			}
			return names[n].answer(i, strings.TrimSuffix(rest, ".test."), q)
		})
	}
	cert, pool := testserver.Certificate(t, "*.pay")
	for _, ip := range []string{"127.0.0.5", "127.0.0.6", "fd00::5", "fd00::6"} {
		serve(t, ip, cert)
	}
	for i, tc := range names {
		t.Run(tc.name, func(t *testing.T) {
			if strings.Contains(tc.name, "silen") {
				testenv.SlowOnly(t, "waits for several lookups to time out")
			}
			t.Parallel()
			for _, c := range clients(t, fmt.Sprintf("n%d.pay", i), pool) {
				t.Run(c.name, func(t *testing.T) {
					t.Parallel()
					testenv.Timed(t, func(t testing.TB) {
						alone, grouped := c.alone(), c.grouped()
						defer alone.end()
						defer grouped.end()
						compare(t, alone, grouped)
					})
				})
			}
		})
	}
}

// compare makes the same call with a plain client and through a group.
func compare(t testing.TB, alone, grouped process) {
	t.Helper()
	timed := func(call func(context.Context) error) (time.Duration, error) {
		ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
		defer cancel()
		began := time.Now()
		err := call(ctx)
		return time.Since(began).Round(time.Millisecond), err
	}
	var tookAlone, tookGrouped time.Duration
	var errAlone, errGrouped error
	var both sync.WaitGroup
	both.Go(func() { tookAlone, errAlone = timed(alone.call) })
	both.Go(func() { tookGrouped, errGrouped = timed(grouped.call) })
	both.Wait()
	t.Logf("alone %v: %v; grouped %v: %v", tookAlone, errAlone, tookGrouped, errGrouped)
	if errAlone == nil && errGrouped != nil {
		t.Errorf("fails only in a group: %v", errGrouped)
	}
}

// serve starts a server for all protocols at an address, and returns a function that ends it.
func serve(t testing.TB, ip string, cert tls.Certificate) (end func()) {
	t.Helper()
	listen := func(port string) net.Listener {
		l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", net.JoinHostPort(ip, port))
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	web := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), TLSConfig: &tls.Config{Certificates: []tls.Certificate{cert}}}
	rpc := grpc.NewServer()
	healthpb.RegisterHealthServer(rpc, health.NewServer())
	open, secure, calls := listen("80"), listen("443"), listen("50051")
	var served sync.WaitGroup
	served.Go(func() { _ = web.Serve(open) })
	served.Go(func() { _ = web.ServeTLS(secure, "", "") })
	served.Go(func() { _ = rpc.Serve(calls) })
	end = sync.OnceFunc(func() {
		_ = web.Close()
		rpc.GracefulStop() // or else a call may be lost on a connection that the server is closing
		served.Wait()
	})
	t.Cleanup(end)
	return end
}

// TestChangingNames compares the later calls of a process, after DNS records have changed or
// servers have stopped.
func TestChangingNames(t *testing.T) {
	testenv.SlowOnly(t, "takes ten seconds")
	if !own(t) {
		return
	}
	cert, pool := testserver.Certificate(t, "*.pay")
	var answers sync.Map // by host
	for _, addr := range []string{"127.0.0.53:53", "127.0.0.54:53"} {
		dnstest.Script(t, addr, func(q dnstest.Question) dnstest.Reply {
			if r, ok := answers.Load(strings.TrimSuffix(q.Name, ".")); ok {
				return r.(dnstest.Reply)
			}
			return unknown
		})
	}
	for i, tc := range []struct {
		name          string
		before, after string // the servers that are listed
		end           string // those that end
		instead       *dnstest.Reply
	}{
		{name: "the only server is replaced", before: "1", after: "2", end: "1"},
		{name: "all servers are replaced", before: "12", after: "34", end: "12"},
		{name: "all eight servers are replaced", before: "12345678", after: "abcdefgh", end: "12345678"},
		{name: "one of two ends", before: "12", after: "2", end: "1"},
		{name: "one of two ends and is still listed", before: "12", after: "12", end: "1"},
		{name: "most of them end", before: "12345", after: "5", end: "1234"},
		{name: "another one is listed", before: "1", after: "12"},
		{name: "lookups fail", before: "12", instead: &servfail},
		{name: "lookups have no answer", before: "12", instead: &silence},
		{name: "the name is gone", before: "12", instead: &unknown},
		{name: "the name has no addresses", before: "12", instead: new(dnstest.Reply)},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			for j := range clients(t, "", nil) {
				host := fmt.Sprintf("c%d-%d.pay", i, j)
				c := clients(t, host, pool)[j]
				t.Run(c.name, func(t *testing.T) {
					t.Parallel()
					testenv.Timed(t, func(t testing.TB) {
						at := func(server rune) string { return fmt.Sprintf("127.%d.%d.%d", i+1, j, server) }
						list := func(servers string) (r dnstest.Reply) {
							for _, s := range servers {
								r.Records = append(r.Records, at(s))
							}
							return r
						}
						end := map[rune]func(){}
						for _, s := range tc.before + tc.after {
							if end[s] == nil {
								end[s] = serve(t, at(s), cert)
							}
						}
						answers.Store(host, list(tc.before))
						alone, grouped := c.alone(), c.grouped()
						defer alone.end()
						defer grouped.end()
						compare(t, alone, grouped)
						if answers.Store(host, list(tc.after)); tc.instead != nil {
							answers.Store(host, *tc.instead)
						}
						for _, s := range tc.end {
							end[s]()
						}
						alone.forget() // or else a POST may be lost on a connection that the server has just closed
						grouped.forget()
						for began := time.Now(); time.Since(began) < 6*time.Second; { // until after the next regular lookup
							compare(t, alone, grouped)
							time.Sleep(400 * time.Millisecond)
						}
					})
				})
			}
		})
	}
}

// client starts processes that call a name, with a plain client and through a group.
type client struct {
	name           string
	alone, grouped func() process
}

type process struct {
	call   func(context.Context) error
	forget func() // closes idle connections
	end    func()
}

func clients(t *testing.T, host string, pool *x509.CertPool) (list []client) {
	for _, by := range []string{"dns+", ""} {
		group := func(url string) *failover.Group {
			g, err := failover.New("payments", failover.Config{Endpoints: []failover.Endpoint{{URL: by + url}}})
			if err != nil {
				t.Fatal(err)
			}
			return g
		}
		for _, scheme := range []string{"http", "https"} {
			start := func(around func(*http.Transport) http.RoundTripper) process {
				c := http.Client{Transport: around(&http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool}})}
				return process{func(ctx context.Context) error {
					req, err := http.NewRequestWithContext(ctx, http.MethodPost, scheme+"://"+host, strings.NewReader("order"))
					if err != nil {
						return err
					}
					resp, err := c.Do(req)
					if err != nil {
						return err
					}
					return resp.Body.Close()
				}, c.CloseIdleConnections, c.CloseIdleConnections}
			}
			list = append(list, client{by + scheme, func() process {
				return start(func(base *http.Transport) http.RoundTripper { return base })
			}, func() process {
				g := group(scheme + "://" + host)
				p := start(func(base *http.Transport) http.RoundTripper { return failoverhttp.NewTransport(g, base) })
				p.end = func() {
					_ = g.Close()
					p.forget()
				}
				return p
			}})
		}
		start := func(c interface {
			grpc.ClientConnInterface
			io.Closer
		}) process {
			return process{func(ctx context.Context) error {
				_, err := healthpb.NewHealthClient(c).Check(ctx, &healthpb.HealthCheckRequest{})
				return err
			}, func() {}, func() { _ = c.Close() }}
		}
		plaintext := grpc.WithTransportCredentials(insecure.NewCredentials())
		list = append(list, client{by + "gRPC", func() process {
			c, err := grpc.NewClient(host+":50051", plaintext)
			if err != nil {
				t.Fatal(err)
			}
			return start(c)
		}, func() process {
			g := group(host + ":50051")
			c, err := failovergrpc.NewClient(g, plaintext)
			if err != nil {
				t.Fatal(err)
			}
			p := start(c)
			end := p.end
			p.end = func() {
				end()
				_ = g.Close()
			}
			return p
		}})
	}
	return list
}
