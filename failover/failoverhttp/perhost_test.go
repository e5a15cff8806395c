package failoverhttp_test

import (
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

// internet serves requests for any host. Hosts whose names begin with "dead" return 503.
type internet struct {
	mu       sync.Mutex
	requests map[string]int // by URL
}

func (n *internet) RoundTrip(r *http.Request) (*http.Response, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.requests != nil {
		n.requests[r.URL.String()]++
	}
	resp := &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: http.NoBody, Request: r}
	if strings.HasPrefix(r.URL.Host, "dead") {
		resp.StatusCode = http.StatusServiceUnavailable
	}
	if to := r.URL.Query().Get("redirect"); to != "" {
		resp.StatusCode, resp.Header["Location"] = http.StatusFound, []string{to}
	}
	return resp, nil
}

func perHost(t testing.TB, c failoverhttp.PerHostConfig) (*failoverhttp.PerHost, *internet) {
	n := &internet{requests: map[string]int{}}
	c.Base = n
	p, err := failoverhttp.NewPerHost(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Close() })
	return p, n
}

func getRequest(t testing.TB, url string) *http.Request {
	req, err := http.NewRequestWithContext(retry.WithFailFast(t.Context()), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	return req
}

// statusOf returns the status of a GET, or 0 if there is an error.
func statusOf(t testing.TB, rt http.RoundTripper, url string) int {
	resp, err := (&http.Client{Transport: rt}).Do(getRequest(t, url))
	if err != nil {
		return 0
	}
	_ = resp.Body.Close()
	return resp.StatusCode
}

func TestDeadHostCostsTheOthersNothing(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		p, n := perHost(t, failoverhttp.PerHostConfig{MaxHosts: 50})
		for i := range 2000 {
			time.Sleep(5 * time.Millisecond)
			statusOf(t, p, "https://dead.test/")
			if got := statusOf(t, p, fmt.Sprintf("https://host%d.test/a?b=c", i)); got != http.StatusOK {
				t.Fatalf("host %d: status %d", i, got)
			}
		}
		if got := n.requests["https://host7.test/a?b=c"]; got != 1 {
			t.Errorf("a healthy host got %d requests at its own URL", got)
		}
		if got := n.requests["https://dead.test/"]; got > 100 {
			t.Errorf("the dead host got %d requests for 2000 calls, so its breaker was evicted or never opened", got)
		}
	})
}

func TestRedirectToAnotherHostIsRetriedThere(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		p, n := perHost(t, failoverhttp.PerHostConfig{Default: failover.Config{Retry: retry.Policy{MaxAttempts: 2}}})
		if got := statusOf(t, p, "https://a.test/?redirect=https://dead.test/"); got != http.StatusServiceUnavailable || n.requests["https://dead.test/"] != 2 {
			t.Errorf("status %d after %v", got, n.requests)
		}
	})
}

func TestIdleHostsAreEvicted(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		p, _ := perHost(t, failoverhttp.PerHostConfig{IdleTimeout: time.Minute})
		statusOf(t, p, "https://idle.test/")
		statusOf(t, p, "https://BUSY.test.:443/")
		idle, busy := p.Group(getRequest(t, "https://idle.test")), p.Group(getRequest(t, "https://busy.test"))
		for range 3 {
			time.Sleep(50 * time.Second)
			statusOf(t, p, "https://busy.test/")
		}
		if p.Group(getRequest(t, "https://idle.test")) != nil || !errors.Is(idle.Do(t.Context(), nil), failover.ErrClosed) {
			t.Error("the idle host is still there")
		}
		if busy == nil || p.Group(getRequest(t, "https://busy.test")) != busy {
			t.Error("the busy host has been evicted")
		}
		if statusOf(t, p, "https://idle.test/") != http.StatusOK {
			t.Error("an evicted host cannot be called again")
		}
	})
}

func TestEvictionSparesRequestsInFlight(t *testing.T) {
	p, _ := perHost(t, failoverhttp.PerHostConfig{MaxHosts: 2})
	var all sync.WaitGroup
	for worker := range 8 {
		all.Go(func() {
			for i := range 300 {
				if got := statusOf(t, p, fmt.Sprintf("http://host%d.test/", (worker+i)%12)); got != http.StatusOK {
					t.Errorf("status %d", got)
				}
			}
		})
	}
	all.Wait()
}

// countingCluster records which services are asked for.
type countingCluster struct{ services map[string]bool }

func (c *countingCluster) CoordService(name string) coord.Service {
	c.services[name] = true
	return upstream.NewService(name)
}

func TestFewHostsAreServicesOfTheCluster(t *testing.T) {
	cluster := &countingCluster{services: map[string]bool{}}
	p, _ := perHost(t, failoverhttp.PerHostConfig{Default: failover.Config{Cluster: cluster}, Hosts: map[string]failover.Config{"own.test": {}}})
	statusOf(t, p, "https://"+strings.Repeat("long.", 40)+"test/")
	for i := range 500 {
		statusOf(t, p, fmt.Sprintf("https://rare%d.test/", i))
	}
	for i := range 40 * 100 {
		statusOf(t, p, fmt.Sprintf("http://busy%d.test/", i/100))
	}
	if len(cluster.services) != 1+32 || !cluster.services["own.test"] || !cluster.services["rare0.test"] || !cluster.services["busy0.test:80"] {
		t.Errorf("the cluster has %d services: %v", len(cluster.services), cluster.services)
	}
	if name := p.Group(getRequest(t, "https://rare99.test")).Service(); name != "other_hosts" {
		t.Errorf("a rare host is the service %q", name)
	}
}

func TestHostsWithSettingsOfTheirOwn(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		p, n := perHost(t, failoverhttp.PerHostConfig{
			Hosts: map[string]failover.Config{
				"Dead.test":      {Retry: retry.Policy{MaxAttempts: 1}},
				"dead.test:8443": {Retry: retry.Policy{MaxAttempts: 3}},
				"payments":       {Endpoints: []failover.Endpoint{{URL: "https://dead-eu.test"}, {URL: "https://us.test", Priority: 1}}},
			},
			Configure: func(host string, t *failoverhttp.Transport) {
				t.RetryStatus = func(int) bool { return host != "dead2.test" }
			},
		})
		for _, url := range []string{"https://dead.test/", "https://dead.test:8443/", "https://dead2.test/", "http://payments/x"} {
			statusOf(t, p, url)
		}
		want := map[string]int{"https://dead.test/": 1, "https://dead.test:8443/": 3, "https://dead2.test/": 1, "https://dead-eu.test/x": 1, "https://us.test/x": 1}
		if fmt.Sprint(n.requests) != fmt.Sprint(want) {
			t.Errorf("got %v; want %v", n.requests, want)
		}
		if _ = p.Close(); statusOf(t, p, "https://new.test/") != 0 {
			t.Error("a closed transport sends requests")
		}
	})
}

func TestPerHostConfigIsValidated(t *testing.T) {
	for want, c := range map[string]failoverhttp.PerHostConfig{
		"set them in Hosts":              {Default: failover.Config{Endpoints: []failover.Endpoint{{URL: "https://a.test"}}}},
		`"https://a.test" is not a host`: {Hosts: map[string]failover.Config{"https://a.test": {}}},
		`"*.a.test" is not a host`:       {Hosts: map[string]failover.Config{"*.a.test": {}}},
		"set Default.Budget":             {Default: failover.Config{Retry: retry.Policy{Budget: retry.NewBudget(retry.BudgetConfig{})}}},
		"above 65535":                    {Hosts: map[string]failover.Config{"a.test:80800": {}}},
		"configured twice":               {Hosts: map[string]failover.Config{"a.test": {}, "A.test.": {}}},
		`Groups["a.test"]`:               {Groups: map[string]*failover.Group{"a.test": nil}},
		"IdleTimeout is 300ns":           {IdleTimeout: 300},
		"Default: failover: Subset":      {Default: failover.Config{Subset: 1000}},
	} {
		if _, err := failoverhttp.NewPerHost(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v; want %s", err, want)
		}
	}
}

func TestOnlyKeepsOtherHostsAwayFromTheGroup(t *testing.T) {
	g, err := failover.New("payments", failover.Config{Endpoints: []failover.Endpoint{{URL: "https://payments.test"}}})
	if err != nil {
		t.Fatal(err)
	}
	n := &internet{requests: map[string]int{}}
	rt := failoverhttp.NewTransport(g, n).Only("payments", "[::1]:8080")
	for url, want := range map[string]string{
		"http://payments/a": "https://payments.test/a", "https://PAYMENTS:9/b": "https://payments.test/b", "http://[::1]:8080/c": "https://payments.test/c",
		"http://[::1]:8081/d": "http://[::1]:8081/d", "https://payments.other.test/e": "https://payments.other.test/e", "http://payments@other.test/f": "http://payments@other.test/f",
	} {
		if statusOf(t, rt, url); n.requests[want] != 1 {
			t.Errorf("%s did not go to %s: %v", url, want, n.requests)
		}
	}
}

func TestPerHostAllocatesNoMoreThanATransport(t *testing.T) {
	p, _ := perHost(t, failoverhttp.PerHostConfig{})
	req := getRequest(t, "https://a.test/")
	allocs := func(rt http.RoundTripper) float64 {
		return testing.AllocsPerRun(200, func() {
			if resp, err := rt.RoundTrip(req); err == nil {
				_ = resp.Body.Close()
			}
		})
	}
	if ours, single := allocs(p), allocs(failoverhttp.NewTransport(p.Group(req), &internet{requests: map[string]int{}})); ours > single {
		t.Errorf("%v allocations, and %v with a Transport", ours, single)
	}
}

// BenchmarkHundredThousandHosts reports the heap that a webhook sender keeps. One host in ten
// fails.
func BenchmarkHundredThousandHosts(b *testing.B) {
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc) / 1e6
	}
	for b.Loop() {
		before, peak := heap(), 0.0
		p, n := perHost(b, failoverhttp.PerHostConfig{Default: failover.Config{Retry: retry.Policy{BaseDelay: -1}}})
		n.requests = nil
		for i := range 100_000 {
			name := "host"
			if i%10 == 0 {
				name = "dead"
			}
			if statusOf(b, p, fmt.Sprintf("https://%s%d.test/hook", name, i)); i%10_000 == 9_999 {
				peak = max(peak, heap()-before)
			}
		}
		b.ReportMetric(peak, "MB-heap")
	}
}

func TestLongHostNameWithRoutes(t *testing.T) {
	p, _ := perHost(t, failoverhttp.PerHostConfig{Default: failover.Config{Routes: map[string]failover.Route{"reports": {}}}})
	if got := statusOf(t, p, "https://"+strings.Repeat("a", 55)+".invalid/"); got != http.StatusOK {
		t.Errorf("got status %d", got)
	}
}

func TestListedHostIsRetriedAfterRedirectToHTTPS(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		p, n := perHost(t, failoverhttp.PerHostConfig{Hosts: map[string]failover.Config{"dead.invalid": {Retry: retry.Policy{MaxAttempts: 2}}}})
		statusOf(t, p, "http://dead.invalid/?redirect=https://dead.invalid/")
		if got := n.requests["https://dead.invalid/"]; got != 2 {
			t.Errorf("got %d requests after the redirect, want 2", got)
		}
	})
}
