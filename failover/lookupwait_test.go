package failover_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/dnstest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// A call right after startup waits for the first lookup, but not indefinitely.
func TestFirstCall(t *testing.T) {
	const a, srv = "dns+http://a.test.", "dnssrv+http://_http._tcp.b.test."
	near := failover.Endpoint{Name: "static", URL: "http://static", Priority: 1}
	for _, tc := range []struct {
		name     string
		url      string
		others   []failover.Endpoint
		late     time.Duration // delay of each response of the name server
		fails    time.Duration // how long the name server returns SERVFAIL
		deadline time.Duration
		went     string        // "" if the call ends before it went anywhere
		from, to time.Duration // when it ends
	}{
		{name: "addresses", url: a, late: time.Second, went: "127.0.0.1:80", from: time.Second, to: time.Second},
		{name: "SRV records", url: srv, late: time.Second, went: "127.0.0.1:81", from: 2 * time.Second, to: 2 * time.Second},
		{name: "a first lookup that fails", url: srv, fails: time.Second / 2, went: "127.0.0.1:81", from: 800 * time.Millisecond, to: 1200 * time.Millisecond},
		{name: "no such name, which a proxy may know", url: "dns+http://c.test.", went: "c.test"},
		{name: "no such SRV records", url: "dnssrv+http://_http._tcp.c.test.", deadline: 5 * time.Second, from: 5 * time.Second, to: 5 * time.Second},
		{name: "no such SRV records, but a port", url: "dnssrv+http://_http._tcp.c.test.:82", went: "c.test:82"},
		{name: "no answer in time", url: a, late: time.Hour, deadline: 3 * time.Second, from: 3 * time.Second, to: 3 * time.Second},
		{name: "lookups that fail", url: a, fails: time.Hour, deadline: 3 * time.Second, from: 3 * time.Second, to: 3 * time.Second},
		{name: "lookups that fail, and no deadline", url: a, fails: time.Hour, went: "a.test", from: 10 * time.Second, to: 16 * time.Second},
		{name: "lookups of SRV records that fail, and no deadline", url: srv, fails: time.Hour, from: 10 * time.Second, to: 17 * time.Second},
		{name: "another endpoint", url: srv, others: []failover.Endpoint{near}, late: 3 * time.Second, went: "static", from: time.Second, to: time.Second},
	} {
		t.Run(tc.name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				dns := dnstest.Piped()
				dns.Set("a.test.", "127.0.0.1")
				dns.Set("_http._tcp.b.test.", &net.SRV{Target: "a.test.", Port: 81})
				dns.Late(tc.late)
				dns.Fail(tc.fails > 0)
				time.AfterFunc(tc.fails, func() { dns.Fail(false) })
				g := grouptest.New(t, failover.Config{DNS: dns.Resolver(), Endpoints: append(tc.others, failover.Endpoint{URL: tc.url})})
				defer func() {
					_ = g.Close()
					time.Sleep(2 * time.Hour) // until the name server has responded
				}()
				ctx := t.Context()
				if tc.deadline > 0 {
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeout(ctx, tc.deadline)
					defer cancel()
				}
				began, went := time.Now(), ""
				err := g.Do(ctx, func(_ context.Context, e failover.Endpoint) error {
					went += e.Name
					return nil
				})
				if went != tc.went || (err == nil) != (tc.went != "") || tc.deadline > 0 && !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("went to %q, want %q: %v", went, tc.went, err)
				}
				if took := time.Since(began); took < tc.from || took > tc.to {
					t.Errorf("after %v, want %v to %v", took, tc.from, tc.to)
				}
			})
		})
	}
}

// A call that waits for the first lookup ends when the group is closed, and follows an Update.
func TestFirstCallAndChanges(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		dns := dnstest.Piped()
		dns.Late(time.Second)
		for want, change := range map[string]func(*failover.Group) error{
			"":  (*failover.Group).Close,
			"b": func(g *failover.Group) error { return g.Update(grouptest.Named("b")) },
		} {
			g := grouptest.New(t, failover.Config{DNS: dns.Resolver(), Endpoints: []failover.Endpoint{{URL: "dns+http://a.test."}}})
			went := make(chan string)
			go func() {
				to := ""
				_ = g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
					to = e.Name
					return nil
				})
				went <- to
			}()
			synctest.Wait()
			began := time.Now()
			if err := change(g); err != nil {
				t.Fatal(err)
			}
			if got := <-went; got != want || time.Since(began) > time.Second/2 {
				t.Errorf("went to %q after %v, want %q", got, time.Since(began), want)
			}
			_ = g.Close()
		}
		time.Sleep(time.Minute)
	})
}

// Where servers listen at the addresses of one family only, the first call finds them, as with
// net/http.
func TestOneFamily(t *testing.T) {
	c, err := new(net.ListenConfig).ListenPacket(t.Context(), "udp", "[::1]:0")
	if err != nil {
		t.Skip("needs IPv6")
	}
	_ = c.Close()
	for _, addrs := range [][]string{{"127.0.0.1", "::1"}, {"127.0.0.1", "127.0.0.2", "::1"}, {"127.0.0.1", "::1", "::2"}} {
		for _, open := range []string{"[", "1"} {
			virtualtime.Test(t, func(t *testing.T) {
				dns := dnstest.Piped()
				dns.Set("a.test.", addrs[0], addrs[1], addrs[len(addrs)-1])
				dns.Late(10 * time.Millisecond)
				g := grouptest.New(t, failover.Config{DNS: dns.Resolver(), Endpoints: []failover.Endpoint{{URL: "dns+http://a.test."}}})
				defer g.Close()
				for i := range 3 {
					var went []string
					err := g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
						went = append(went, e.Name)
						if !strings.HasPrefix(e.Name, open) {
							return errUnreached
						}
						return nil
					})
					if err != nil {
						t.Errorf("%q: call %d went to %q: %v", addrs, i+1, went, err)
					}
				}
			})
		}
	}
}

// The configured endpoints are used at once until Config.Discover returns. If they are unreachable,
// the first call waits for its result.
func TestFirstCallWithDiscover(t *testing.T) {
	for _, tc := range []struct {
		registry time.Duration
		reached  bool
		want     string
		to       time.Duration
	}{
		{500 * time.Millisecond, true, "itself", 0},
		{500 * time.Millisecond, false, "a", 500 * time.Millisecond},
		{time.Minute, false, "", 3 * time.Second},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			r := &registry{delay: tc.registry}
			r.set(nil, "a")
			g := discovered(t, r, failover.Config{Queue: failover.QueueConfig{MaxWait: -1}})
			began, went := time.Now(), ""
			err := g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
				if e.Name == "itself" && !tc.reached {
					return errUnreached
				}
				went = e.Name
				return nil
			})
			if took := time.Since(began); went != tc.want || (err == nil) != (tc.want != "") || took > tc.to {
				t.Errorf("%+v: went to %q after %v: %v", tc, went, took, err)
			}
			_ = g.Close()
			time.Sleep(time.Minute) // until the registry has responded
		})
	}
}

// When all servers of a name are replaced at once, no call has to wait for the next regular lookup.
// If all servers stay unreachable, the name is not looked up for each call.
func TestAllReplaced(t *testing.T) {
	for _, route := range []bool{false, true} {
		virtualtime.Test(t, func(t *testing.T) { testAllReplaced(t, route) })
	}
}

func testAllReplaced(t *testing.T, route bool) {
	dns := dnstest.Piped()
	dns.Set("a.test.", "127.0.0.1", "127.0.0.2")
	dns.Late(time.Millisecond)
	g := grouptest.New(t, failover.Config{DNS: dns.Resolver(), Endpoints: []failover.Endpoint{{URL: "dns+http://a.test."}}})
	defer g.Close()
	if route {
		g = g.Route("reports")
	}
	open := "127.0.0.1:80 127.0.0.2:80"
	do := func() error {
		return g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
			if strings.Contains(open, e.Name) {
				return nil
			}
			return errUnreached
		})
	}
	replace := func(ips ...any) {
		dns.Set("a.test.", ips...)
		open = fmt.Sprintf("%v:80 %v:80", ips[0], ips[1])
		time.Sleep(200 * time.Millisecond) // less than until the next lookup
		for range 10 {
			if err := do(); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := do(); err != nil {
		t.Fatal(err)
	}
	replace("127.0.0.3", "127.0.0.4")
	open = ""
	before, began := dns.Asked("a.test."), time.Now()
	for time.Since(began) < 10*time.Second {
		if do() == nil {
			t.Fatal("there is nobody to call")
		}
		time.Sleep(time.Millisecond)
	}
	if n := dns.Asked("a.test.") - before; n > 2*100+10 { // each lookup is for IPv4 and for IPv6
		t.Errorf("%d questions in 10 s", n)
	}
	replace("127.0.0.5", "127.0.0.6")
}
