package failoverhttp

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/checker"
	"github.com/murmuration-go/murmuration/failover/internal/startup"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/httpstack"
	"github.com/murmuration-go/murmuration/internal/cluster/healthcheck"
)

func checkOf(url, path string) checker.Request {
	return checker.Request{Endpoint: startup.Endpoint{Name: "a", URL: url}, Resource: path}
}

// resultOf names the kind of a check's result.
func resultOf(err error) string {
	switch {
	case err == nil:
		return "passes"
	case errors.Is(err, healthcheck.ErrCannotRun):
		return "cannot run"
	case errors.Is(err, healthcheck.ErrNotFound):
		return "not found"
	case errors.Is(err, healthcheck.ErrRejected):
		return "rejected"
	}
	return "fails"
}

func TestRequestOfAHealthCheck(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		// sent returns the request of a check that follows the given calls, or why there is none.
		sent := func(r checker.Request, calls ...*http.Request) string {
			tr := transportOf(t, r.Endpoint.URL)
			tr.PreserveHost = true
			for _, call := range calls {
				tr.noteOrigin(call)
			}
			var last *http.Request
			tr.base = sender(func(r *http.Request) (*http.Response, error) { last = r; return responseOf(200), nil })
			if err := tr.sendCheck(t.Context(), r); err != nil {
				return resultOf(err)
			}
			if last.Pattern != httpstack.HealthCheckTag {
				t.Errorf("the check has the tag %q", last.Pattern)
			}
			return strings.TrimSpace(fmt.Sprint(last.Method, " ", last.URL, " ", last.Host))
		}
		changed := func(r checker.Request, change func(*checker.Request)) checker.Request { return *with(&r, change) }
		port := func(r *checker.Request) { r.Port = 9 }
		plain, call := checkOf("https://a/v1", "/up"), getOf("https://svc/x")
		proxied := with(getOf("https://svc/x"), func(r *http.Request) { r.Host = "visitor" })
		return []rule{
			{"an absolute path replaces the endpoint's", sent(plain), "GET https://a/up a"},
			{"a relative one extends it", sent(checkOf("https://a/v1", "up")), "GET https://a/v1/up a"},
			{"the endpoint may have none", sent(checkOf("https://a", "up")), "GET https://a/up a"},
			{"both queries are sent", sent(checkOf("https://a?key=1", "/up?x=2")), "GET https://a/up?key=1&x=2 a"},
			{"the port may differ", sent(changed(plain, port)), "GET https://a:9/up a:9"},
			{"that does not change a Host", sent(changed(changed(plain, port), func(r *checker.Request) { r.Endpoint.Host = "h" })), "GET https://a:9/up h"},
			{"a probe uses OPTIONS", sent(changed(plain, func(r *checker.Request) { r.Probe = true })), "OPTIONS https://a/up a"},
			{"a gRPC check needs another transport", sent(changed(plain, func(r *checker.Request) { r.GRPC = true })), "cannot run"},
			{"a URL is no path", sent(checkOf("https://a", "https://b/up")), "rejected"},
			{"an unusable endpoint fails", sent(checkOf("ftp://a", "/up")), "fails"},
			{"an incomplete URL waits for a call", list(sent(checkOf("", "/up")), sent(checkOf("a:1", "/up"))), list("cannot run", "cannot run")},
			{"the first call supplies the scheme", sent(checkOf("a:1", "/up"), new(http.Request), call, getOf("http://other")), "GET https://a:1/up svc"},
			{"it may supply the host", sent(checkOf("", "/up"), call), "GET https://svc/up"},
			{"a Host like that of the URL is preserved", sent(plain, with(getOf("https://svc"), func(r *http.Request) { r.Host = "svc" })), "GET https://a/up svc"},
			{"a visitor's Host is not used", sent(plain, proxied), "GET https://a/up a"},
		}
	})
}

func TestResultOfAHealthCheck(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		check := func(base sender, r checker.Request) error {
			return NewTransport(groupOf(t, r.Endpoint.URL), base).sendCheck(t.Context(), r)
		}
		plain := checkOf("https://a", "/up")
		probe := *with(new(plain), func(r *checker.Request) { r.Probe = true })
		of := func(codes ...int) (results []string) {
			for _, code := range codes {
				results = append(results, resultOf(check(responding(code), plain)))
			}
			return slices.Compact(results)
		}
		used := func(r checker.Request, body *source) []any {
			took := timeOf(func() {
				check(func(r *http.Request) (*http.Response, error) {
					if body.delay > 0 {
						context.AfterFunc(r.Context(), func() { body.Close() })
					}
					return &http.Response{StatusCode: 200, Body: body}, nil
				}, r)
			})
			return list(body.read.Load(), body.closes.Load() > 0, took)
		}
		tries := func(err error) (n int) {
			check(func(*http.Request) (*http.Response, error) { n++; return nil, err }, plain)
			return n
		}
		bodiless := func(*http.Request) (*http.Response, error) { return &http.Response{StatusCode: 200}, nil }
		traced := false
		ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GetConn: func(string) { traced = true }})
		NewTransport(groupOf(t, "http://a"), new(wire).transport(t)).sendCheck(ctx, *with(new(probe), func(r *checker.Request) { r.Endpoint.URL = "http://a" }))
		return []rule{
			{"2xx passes", of(200, 299), "[passes]"},
			{"a page may be missing", of(301, 302, 308, 404), "[not found]"},
			{"the server may object", of(400, 401, 403, 405, 421, 501), "[rejected]"},
			{"other statuses fail", of(307, 429, 500, 503), "[fails]"},
			{"the message names the path", check(responding(503), checkOf("https://a/v1", "/up")), "GET /up returned status 503"},
			{"it hides a key", check(responding(503), checkOf("https://a/KEY1", "up")), "GET /xxxxx/up returned status 503"},
			{"a probe passes with any response", check(responding(503), probe), nil},
			{"it fails without one", check(func(*http.Request) (*http.Response, error) { return nil, errBroken }, probe), errBroken},
			{"it closes the body", used(probe, &source{text: "body"}), list(0, true, "0s")},
			{"the trace of its call does not see it", traced, false},
			{"a check reads the body", used(plain, &source{text: "body"}), list(4, true, "0s")},
			{"it does not wait long for that", used(plain, &source{delay: time.Minute}), list(0, true, checkBodyTimeout)},
			{"a mock need not return a body", list(check(bodiless, plain), check(bodiless, probe)), list(nil, nil)},
			{"only a missing server name repeats a check", list(tries(errBroken), tries(errNoServerName)), list(1, 3)},
		}
	})
}

func TestHostOfAHealthCheckBehindAProxy(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		// hosts returns the Host of each request, and the result of each check. The statuses apply in turn.
		hosts := func(preserve, probe bool, statuses ...int) (events []string) {
			tr := NewTransport(groupOf(t, "http://a"), sender(func(r *http.Request) (*http.Response, error) {
				events = append(events, r.Host)
				status := statuses[0]
				statuses = statuses[1:]
				return responseOf(status), nil
			}))
			tr.PreserveHost = preserve
			tr.noteOrigin(with(getOf("http://svc"), func(r *http.Request) { r.Host = "visitor" }))
			for r := checkOf("http://a", "/up"); len(statuses) > 0; probe = false {
				r.Probe = probe
				result := resultOf(tr.sendCheck(t.Context(), r))
				events = append(events, result)
			}
			return events
		}
		return []rule{
			{"the endpoint's name stays once it has passed", hosts(true, false, 200, 421), "[a passes a rejected]"},
			{"after a rejection the URL's host is tried, and stays", hosts(true, false, 421, 200, 421), "[a svc passes svc rejected]"},
			{"if both fail, the first result counts", hosts(true, false, 421, 503, 200), "[a svc rejected a passes]"},
			{"a failure settles nothing", hosts(true, false, 503, 421, 200), "[a fails a svc passes]"},
			{"nor does a probe", hosts(true, true, 421, 421, 200), "[a passes a svc passes]"},
			{"without PreserveHost there is no choice", hosts(false, false, 421, 421), "[a rejected a rejected]"},
		}
	})
}

func TestConnectionsOfAHealthCheck(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		// A step is a status for the next request, a pause, or a call that has just had a response.
		type call struct{}
		// conns returns the connection of each request. An exclamation mark shows Request.Close, and a
		// bar the end of a check.
		conns := func(base func(*http.Transport) http.RoundTripper, steps ...any) (log string) {
			var mu sync.Mutex
			w := &wire{status: func(conn int32, r *http.Request) int {
				mu.Lock()
				defer mu.Unlock()
				log += fmt.Sprint(conn) + map[bool]string{true: "!"}[r.Close]
				status := steps[0].(int)
				steps = steps[1:]
				return status
			}}
			tr := NewTransport(groupOf(t, "http://a"), base(w.transport(t)))
			health := &tr.parsed(&failover.Endpoint{URL: "http://a"}).health
			time.Sleep(inUseFor)
			for len(steps) > 0 {
				switch step := steps[0].(type) {
				case int:
					tr.sendCheck(contextFor(t, sec), checkOf("http://a", "/up"))
					synctest.Wait()
					log += "|"
					continue
				case time.Duration:
					time.Sleep(step)
				case call:
					health.lastResponse.Store(int64(clock.Now()))
				}
				steps = steps[1:]
			}
			return log
		}
		bare := func(b *http.Transport) http.RoundTripper { return b }
		limited := func(b *http.Transport) http.RoundTripper { b.MaxConnsPerHost = 1; return b }
		opaque := func(b *http.Transport) http.RoundTripper { return sender(b.RoundTrip) }
		const hangs = 0
		return []rule{
			{"it uses that of the calls", conns(bare, 200, 200), "1|1|"},
			{"a failure on a new one is final", conns(bare, 503, 200), "1|1|"},
			{"one on a reused one is repeated, and a pass then renews the pool", conns(bare, 200, 503, 200, 200, 200), "1|12!|3|3|"},
			{"new ones decide until one passes", conns(bare, 200, 503, 503, 200, 200), "1|12!|3!|4|"},
			{"a timeout leaves no time to repeat it", conns(bare, 200, hangs, 200), "1|1|2!|"},
			{"a pool in use is renewed once in 30 s", conns(bare, 200, call{}, 503, 200, 200, 503, 200, 200), "1|12!|3|34!|3|"},
			{"it is renewed again after that", conns(bare, 200, 503, 200, 200, minRenewInterval, call{}, 503, 200, 200), "1|12!|3|34!|5|"},
			{"an idle pool is renewed each time", conns(bare, 200, 503, 200, 200, 503, 200, 200), "1|12!|3|34!|5|"},
			{"a limited base gets no checks", conns(limited, 200, 200), "1!|2!|"},
			{"an opaque base must close its connection", conns(opaque, 200, call{}, 503, 503, 503), "1|11!|2!|"},
			{"that ends after 5 s if calls use it", conns(opaque, 200, 503, 503, maxClosingTime, call{}, 503, inUseFor, 503), "1|11!|2|2!|"},
		}
	})
}
