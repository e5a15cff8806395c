package failoverhttp_test

import (
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/quota"
)

func TestStackObeysEveryQuota(t *testing.T) {
	for _, stack := range [][]string{ // from the bottom up; a plus marks the layers with the quota
		{"hosts+", "a"}, {"hosts+", "opaque", "a"}, {"hosts+", "once"}, {"hosts+", "hosts"}, {"pod+", "a"},
		{"a", "hosts+"}, {"a", "opaque", "hosts+"}, {"hosts+", "a+"}, {"a+", "hosts+"}, {"hosts+", "once+"},
		{"hosts+", "pod+", "a"}, {"quota+", "hosts+", "a"}, {"other+", "a", "quota+"},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			l, err := quota.New("api", quota.Config{Limit: quota.Limit{Count: 10, Per: time.Second}})
			if err != nil {
				t.Fatal(err)
			}
			limited := func(c failover.Config) failover.Config {
				c.Quotas = []*quota.Limiter{l}
				return c
			}
			pod := podOf("a")
			pod.QuotasOf = func(failover.Endpoint) []*quota.Limiter { return []*quota.Limiter{l} }
			layers := map[string]layer{
				"hosts": perHostLayer(t, twoAttempts()), "hosts+": perHostLayer(t, limited(twoAttempts())),
				"a": groupLayer(t, "a", podOf("a")), "a+": groupLayer(t, "a", limited(podOf("a"))),
				"once": groupLayer(t, "a", withOneAttempt(podOf("a"))), "once+": groupLayer(t, "a", limited(withOneAttempt(podOf("a")))),
				"other+": groupLayer(t, "other", limited(twoAttempts(failover.Endpoint{URL: "http://other.test"}))),
				"pod+":   groupLayer(t, "pod", pod), "quota+": quotaLayer(l), "opaque": opaqueLayer,
			}
			var rt http.RoundTripper = stub(returnsRequest)
			for _, name := range stack {
				rt = layers[name](rt)
			}
			start := time.Now()
			for range 50 {
				resp, err := rt.RoundTrip(request(t, "GET", "https://a/", ""))
				read(t, resp, err)
			}
			if used, took := l.Explain().Sums.Used, time.Since(start); used != 50 || took < 3*time.Second {
				t.Errorf("%v: 50 requests have used %v of the quota in %v", stack, used, took)
			}
		})
	}
}

func withOneAttempt(c failover.Config) failover.Config {
	c.Retry.MaxAttempts = 1
	return c
}

func TestInnerTransportRetriesASingleAttempt(t *testing.T) {
	log, base := namedServer(t)
	hosts := perHostLayer(t, twoAttempts())
	rt := groupLayer(t, "a", withOneAttempt(podOf("a")))(hosts(hosts(base)))
	log.wantGet(t, rt, "https://a/", "a", "a")
	log.wantGet(t, stub(func(r *http.Request) (*http.Response, error) {
		return rt.RoundTrip(r.WithContext(retry.WithMaxAttempts(r.Context(), 1)))
	}), "https://a/", "a")
}

func TestInnerRetriesDoNotPreventFailover(t *testing.T) {
	for _, refuses := range []bool{true, false} {
		virtualtime.Test(t, func(t *testing.T) {
			inner := perHostLayer(t, failover.Config{})(stub(func(r *http.Request) (*http.Response, error) {
				switch {
				case r.URL.Host == "standby.test":
					return respond(200), nil
				case refuses:
					if trace := httptrace.ContextClientTrace(r.Context()); trace != nil {
						trace.GetConn("primary.test:80")
					}
					return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
				}
				return respond(503), nil
			}))
			c := failover.Config{Endpoints: []failover.Endpoint{{URL: "http://primary.test"}, {URL: "http://standby.test", Priority: 1}}}
			rt, failed := groupLayer(t, "a", withOneAttempt(c))(inner), 0
			for range 200 {
				start := time.Now()
				resp, err := rt.RoundTrip(request(t, "GET", "http://a/", ""))
				if code, _ := read(t, resp, err); code != 200 {
					failed++
				}
				if took := time.Since(start); refuses && took > 0 {
					t.Fatalf("a call took %v", took)
				}
				time.Sleep(100 * ms)
			}
			if failed > 15 {
				t.Errorf("%d of 200 calls have failed", failed)
			}
		})
	}
}

func TestInnerTransportChoosesWhatIsRetried(t *testing.T) {
	for name, tc := range map[string]struct {
		method string
		status int
		set    func(string, *failoverhttp.Transport)
	}{
		"Resend":      {"POST", 503, func(_ string, rt *failoverhttp.Transport) { rt.Resend = func(*http.Request) bool { return true } }},
		"RetryStatus": {"GET", 500, func(_ string, rt *failoverhttp.Transport) { rt.RetryStatus = func(int) bool { return true } }},
		"RetryResponse": {"GET", 202, func(_ string, rt *failoverhttp.Transport) {
			rt.RetryResponse = func(*http.Response) bool { return true }
		}},
	} {
		var bodies []string
		base := stub(func(r *http.Request) (*http.Response, error) {
			_, body := read(t, &http.Response{Body: r.Body}, nil)
			bodies = append(bodies, body)
			return respond(tc.status), nil
		})
		inner, err := failoverhttp.NewPerHost(failoverhttp.PerHostConfig{Base: base, Default: twoAttempts(), Configure: tc.set})
		if err != nil {
			t.Fatal(err)
		}
		resp, err := groupLayer(t, "a", podOf("a"))(inner).RoundTrip(request(t, tc.method, "https://a/", "x"))
		read(t, resp, err)
		_ = inner.Close()
		if !slices.Equal(bodies, []string{"x", "x"}) {
			t.Errorf("%s: the server got %q", name, bodies)
		}
	}
}
