package failoverhttp

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/attempts/httpheader"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

func transportTo(t *testing.T, endpoints ...failover.Endpoint) *Transport {
	c, _ := configOf()
	for i, e := range endpoints {
		e.Name = string(rune('a' + i))
		c.Endpoints = append(c.Endpoints, e)
	}
	return NewTransport(groupWith(t, "svc", c), responding(200))
}

func TestURLOfOneEndpointAtAnother(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		// sent returns where a request goes at the first endpoint.
		sent := func(r *http.Request, endpoints ...failover.Endpoint) any {
			tr := transportTo(t, endpoints...)
			u, _, err := tr.target(r, &endpoints[0], tr.parsed(&endpoints[0]), new(url.URL))
			if err != nil {
				return err
			}
			if u.Opaque != "" {
				return u.Host + " " + u.Opaque
			}
			return u
		}
		at := func(from string, urls ...string) any {
			var endpoints []failover.Endpoint
			for _, u := range urls {
				endpoints = append(endpoints, failover.Endpoint{URL: u})
			}
			return sent(getOf(from), endpoints...)
		}
		opaque := func(path, to string) any {
			return sent(with(getOf("https://b"), func(r *http.Request) { r.URL.Opaque = path }), failover.Endpoint{URL: to}, failover.Endpoint{URL: "https://b/KEY2"})
		}
		const a, b = "https://a/KEY1", "https://b/KEY2"
		return []rule{
			{"its path is replaced", at("https://b/KEY2/x", a, b), "https://a/KEY1/x"},
			{"an endpoint without a path gets no key", at("https://b/KEY2/x", "https://a", b), "https://a/x"},
			{"it gets a plain path", at("https://b/api/v1/x", "https://a", "https://b/api/v1"), "https://a/api/v1/x"},
			{"another plain path replaces that", at("https://b/api/v1/x", "https://a/api", "https://b/api/v1"), "https://a/api/x"},
			{"unless the request is below it too", at("https://a/api/v1/x", "https://a/api", "https://a/api/v1"), "https://a/api/v1/x"},
			{"the same host is not enough for that", at("https://a/v1/x", "https://a/v2", "https://a/v1"), "https://a/v2/x"},
			{"the longest URL is the owner", at("https://b/KEY2/KEY3/x", a, "https://b/KEY2/KEY3", b), "https://a/KEY1/x"},
			{"its place in the list does not matter", at("https://b/KEY2/KEY3/x", a, b, "https://b/KEY2/KEY3"), "https://a/KEY1/x"},
			{"the spelling of the host does not matter", at("https://B.:443/KEY2/x", a, b), "https://a/KEY1/x"},
			{"nor does the escaping", at("https://b/KEY%32/x%2Fy", a, b), "https://a/KEY1/x%2Fy"},
			{"the escaping stays at the same endpoint", at("https://a/KEY%31/x", a), "https://a/KEY%31/x"},
			{"the port does matter", at("https://b:1/KEY2/x", a, b), "https://a/KEY1/KEY2/x"},
			{"so do whole segments", at("https://b/KEY22", a, b), "https://a/KEY1/KEY22"},
			{"the owner may have no scheme", at("https://b:1/KEY2/x", a, "b:1/KEY2"), "https://a/KEY1/x"},
			{"it may be named by its Host", sent(getOf("https://b:1/KEY2/x"), failover.Endpoint{URL: a}, failover.Endpoint{URL: "https://192.0.2.1:1/KEY2", Host: "b"}), "https://a/KEY1/x"},
			{"the endpoint's trailing slash stays", at("https://b/KEY2", a+"/", b), "https://a/KEY1/"},
			{"the owner's query is removed", at("https://b/?x=1&key=2", "https://a?k=1", "https://b?key=2"), "https://a/?k=1&x=1"},
			{"another value of it stays", at("https://b/?key=3", "https://a", "https://b?key=2"), "https://a/?key=3"},
			{"the owner's login is removed", at("https://u:p@b/KEY2", a, "https://u:p@b/KEY2"), "https://a/KEY1"},
			{"the caller's own login stays", at("https://u:p@b/KEY2", a, b), "https://u:p@a/KEY1"},
			{"an opaque path is replaced too", list(opaque("/KEY2/x", a), opaque("//b/KEY2/x", a)), list("a /KEY1/x", "a /KEY1/x")},
			{"it is never empty", opaque("/KEY2", "https://a"), "a /"},
			{"it loses the owner's host", opaque("//b/KEY2/x", "https://a/KEY2"), "a /KEY2/x"},
			{"the endpoint's query replaces a parameter", at("https://svc/?%6B=2&x=%zz", "https://a?k=1&l=2"), "https://a/?k=1&l=2&x=%zz"},
			{"a request needs a URL", sent(new(http.Request), failover.Endpoint{URL: a}), "failoverhttp: request has no URL"},
		}
	})
}

func TestHeadersFromAnotherEndpointsURL(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		tr := transportOf(t, "https://a/KEY1", "https://b/v1", "https://c/v1?key=1")
		keeps := func(name string, from *http.Request, to string) bool {
			out := &http.Request{URL: urlOf(to), Header: from.Header}
			tr.removeForeignHeaders(from, out)
			if from.Header.Get(name) == "" {
				t.Errorf("the caller's %s was removed", name)
			}
			return out.Header.Get(name) != ""
		}
		login := func(from, to string) bool { return keeps("Authorization", getOf(from, "Authorization", "x"), to) }
		referer := func(value, to string) bool {
			return keeps("Referer", with(getOf("https://svc", "Referer", value), func(r *http.Request) { r.Response = responseOf(302) }), to)
		}
		return []rule{
			{"a login that was removed takes its header along", login("https://u:p@a", "https://b"), false},
			{"other credentials stay", list(login("https://u:p@a", "https://u:p@b"), login("https://a", "https://b")), list(true, true)},
			{"a Referer with a key is removed", list(referer("https://a/KEY1/x", "https://b"), referer("https://c/v1?key=1", "https://b")), list(false, false)},
			{"it stays at its own endpoint", referer("https://a/KEY1/x", "https://a/KEY1/y"), true},
			{"the same path at another host is not that", referer("https://a/KEY1/x", "https://b/KEY1/y"), false},
			{"a plain one stays", referer("https://b/v1/x", "https://a"), true},
			{"so do foreign and malformed ones", list(referer("https://other/KEY1", "https://a"), referer("%", "https://a")), list(true, true)},
			{"so does the caller's own", keeps("Referer", getOf("https://svc", "Referer", "https://a/KEY1"), "https://b"), true},
		}
	})
}

func TestRedirectOfAnEndpoint(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		var tr *Transport
		// redirect returns the response of the first endpoint to a request for http://svc/from.
		redirect := func(code int, location string, urls ...string) *http.Response {
			tr = transportOf(t, urls...)
			tr.base = responding(code, "Location", location)
			resp, err := tr.RoundTrip(getOf("http://svc/from"))
			if err != nil {
				t.Fatal(err)
			}
			return resp
		}
		// next follows a redirect, and returns the Location and the URL that the base gets.
		next := func(resp *http.Response) []any {
			location := resp.Header.Get("Location")
			req := &http.Request{Method: http.MethodGet, URL: resp.Request.URL.ResolveReference(urlOf(location)), Header: http.Header{}, Response: resp}
			var sent *url.URL
			tr.base = sender(func(r *http.Request) (*http.Response, error) { sent = r.URL; return responseOf(200), nil })
			tr.RoundTrip(req)
			return list(location, sent)
		}
		to := func(location string, urls ...string) []any { return next(redirect(302, location, urls...)) }
		named := func(code int, location string, urls ...string) any {
			resp := redirect(code, location, urls...)
			return resp.Request.Context().Value(namedKey{tr})
		}
		further := func(first, second string) []any {
			resp := redirect(302, first, "https://a/v1?key=1")
			tr.base = responding(302, "Location", second, httpheader.Retry, "no", httpheader.Fault, "below", httpheader.Waited, "1", httpheader.Because, "db")
			resp, _ = tr.RoundTrip(&http.Request{URL: urlOf(first), Header: http.Header{}, Response: resp})
			return append(next(resp), len(resp.Header))
		}
		const keyed = "https://a/v1?key=1"
		return []rule{
			{"within the group it hides the query", to("/v1/to?key=1&x=2", keyed), list("/to?x=2", "https://a/v1/to?key=1&x=2")},
			{"a bare query stays a query", to("?key=1", "https://a?key=1"), list("?", "https://a/from?key=1")},
			{"an empty query and a fragment stay", to("/v1/to?#f", "https://a/v1")[0], "/to?#f"},
			{"the endpoint's own URL has no path", to("/v1", "https://a/v1")[0], "//svc"},
			{"with a trailing slash it is another URL", to("/v1", "https://a/v1/")[0], "https://a/v1"},
			{"a path that looks like a host gets one", to("/v1//x", "https://a/v1")[0], "//svc//x"},
			{"another path of the host gets the query again", to("/login?key=1", keyed), list("https://a/login", "https://a/login?key=1")},
			{"that does not lose TLS", to("http://a/login", keyed), list("https://a/login", "https://a/login?key=1")},
			{"another host does not get it", to("http://other/x", keyed), list("http://other/x", "http://other/x")},
			{"it may have a parameter of the same name", to("https://other/x?key=1", keyed)[0], "https://other/x?key=1"},
			{"another port does not get it", to("https://a:1/x?key=1", keyed), list("https://a:1/x", "https://a:1/x")},
			{"another endpoint gets its own", to("https://b/x?key=1", keyed, "https://b/v1?key=2"), list("https://b/x", "https://b/x?key=2")},
			{"a login leaves the group", to("https://u@a/v1/x", "https://a/v1")[0], "https://u@a/v1/x"},
			{"so does https at an http endpoint", to("https://a/v1/x", "http://a/v1")[0], "https://a/v1/x"},
			{"the caller's own host stays in it", to("http://svc/x", "https://a/v1"), list("http://svc/x", "https://a/v1/x")},
			{"the query follows further redirects", further("https://a/login", "http://a/next?key=1"), list("https://a/next", "https://a/next?key=1", 1)},
			{"it does not come back from another host", further("https://other/x", "https://a/next"), list("https://a/next", "https://a/next", 1)},
			{"a path names its endpoint", named(302, "/to", "https://a", "https://b"), "a"},
			{"the same URL names none", named(302, "/from", "https://a", "https://b"), ""},
			{"nor does the service's host", named(302, "http://svc/to", "https://a", "https://b"), ""},
			{"that may be an endpoint's", named(302, "http://svc/to", "https://a", "http://svc"), "b"},
			{"a 201 is no redirect", named(201, "/to", "https://a", "https://b"), nil},
			{"the only endpoint needs no name", named(302, "/to", "https://a"), nil},
		}
	})
}

func TestWhereARedirectedRequestBegins(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		tr := transportOf(t, "http://a", "http://b")
		after := func(from *http.Request) *http.Request {
			return with(getOf("http://svc"), func(r *http.Request) { r.Response = &http.Response{Request: from} })
		}
		naming := getOf("http://svc").WithContext(context.WithValue(t.Context(), namedKey{tr}, "b"))
		begins := func(from *http.Request, hint *attempts.Hint) any {
			x := &exchange{t: tr, group: tr.group, req: after(from), ctx: attempts.With(t.Context(), func(t *attempts.Terms) { t.Hint = hint })}
			x.followRedirect()
			if hint := attempts.Of(x.ctx).Hint; hint != nil {
				return hint.Endpoint
			}
			return nil
		}
		listed := func(tr *Transport) *Transport { return tr.Only("svc") }
		c, _ := configOf("http://a")
		otherService := NewTransport(groupWith(t, "other", c), responding(200))
		left := func(inner, outer *Transport) bool {
			return inner.leftGroup(outer.markOutside(after(getOf("http://svc"))))
		}
		twin := func() *Transport { return transportOf(t, "http://a") }
		return []rule{
			{"at the endpoint that was named", begins(naming, nil), "b"},
			{"anywhere if none was", list(begins(getOf("http://svc"), nil), begins(nil, nil)), list(nil, nil)},
			{"a download's choice comes first", begins(naming, &attempts.Hint{Endpoint: "a"}), "a"},
			{"a download may have none", begins(naming, new(attempts.Hint)), "b"},
			{"outside if an outer transport of the service has left", left(twin(), twin()), true},
			{"not if that of another service has", left(twin(), otherService), false},
			{"not if only the inner one lists the host", left(listed(twin()), twin()), false},
			{"outside if both list it", left(listed(twin()), listed(twin())), true},
			{"inside after a response without a request", tr.leftGroup(after(nil)), false},
		}
	})
}

func TestReferencesInOtherHeaders(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		translated := func(endpoint, caller, name, value string) string {
			tr := transportOf(t, endpoint).AllHosts()
			tr.base = responding(200, name, value)
			resp, _ := tr.RoundTrip(getOf(caller))
			return resp.Header.Get(name)
		}
		link := func(value string) string { return translated("https://a/v1", "http://svc/x", "Link", value) }
		cookie := func(endpoint, caller, value string) string {
			return translated(endpoint, caller, "Set-Cookie", "c=1; "+value)
		}
		return []rule{
			{"a link is translated", link(`</v1/a>; rel=next, </v1/b>`), `</a>; rel=next, </b>`},
			{"text in quotes is not", link(`t="\"</v1/a>", </v1/b>`), `t="\"</v1/a>", </b>`},
			{"a backslash escapes only in quotes", link(`\</v1/a>`), `\</a>`},
			{"a link may be malformed", list(link(`</v1/a`), link(`"\`), link(`<%>`)), list(`</v1/a`, `"\`, `<%>`)},
			{"it stays so if the endpoint has a query", list(translated("https://a?key=1", "http://svc/x", "Link", "<%>, <#f>")), "[<%>, <#f>]"},
			{"an empty reference stays empty", list(translated("https://a/v1", "http://svc/x", "Location", ""), translated("https://a/v1", "http://svc/x", "Content-Location", "")), list("", "")},
			{"Content-Location is translated", translated("https://a/v1", "http://svc/x", "Content-Location", "/v1/y"), "/y"},
			{"a cookie loses the prefix", cookie("https://a/v1", "http://svc", "Path=/v1"), "c=1; Path=/"},
			{"its other paths stay", list(cookie("https://a/v1", "http://svc", "path=/v10"), cookie("https://a", "http://svc", "path=/x")), list("c=1; path=/v10", "c=1; path=/x")},
			{"it loses Secure for a caller with http", cookie("https://a", "http://svc", "Secure"), "c=1"},
			{"otherwise it keeps that", list(cookie("https://a", "https://svc", "Secure"), cookie("http://a", "http://svc", "Secure")), list("c=1; Secure", "c=1; Secure")},
			{"it loses the endpoint's domain", list(cookie("https://a.test", "http://svc", "Domain=.TEST"), cookie("https://a.test", "http://svc", "Domain=a.test")), list("c=1", "c=1")},
			{"it keeps a common or foreign one", list(cookie("https://a.test", "http://svc.test", "Domain=test"), cookie("https://a.test", "http://svc", "Domain=other")), list("c=1; Domain=test", "c=1; Domain=other")},
		}
	})
}

func TestParsedURLOfAnEndpoint(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		tr := transportOf(t, "http://a")
		parsed := func(url, host string) *baseURL { return tr.parsed(&failover.Endpoint{URL: url, Host: host}) }
		first := parsed("http://a", "h")
		for i := range failover.MaxEndpoints - 1 {
			parsed("http://a", fmt.Sprint(i))
		}
		keptAmongHosts := parsed("http://a", "h") == first
		parsed("http://a", "one more")
		full := map[string]bool{}
		for i := range maxURLs + 1 {
			putBounded(full, fmt.Sprint(i), true)
		}
		problem := func(url string) bool { return transportOf(t, url).Validate() != nil }
		return []rule{
			{"it is kept for each Host", keptAmongHosts, true},
			{"these are limited", parsed("http://a", "h") == first, false},
			{"so are the URLs", len(full), 1},
			{"it has the default port", list(parseBase("http://a").addr, parseBase("https://a").addr, parseBase("http://a:1").addr), list("a:80", "a:443", "a:1")},
			{"a Host gets the port of the URL", list(parsed("http://a:1", "h").name, parsed("http://a:1", "h:2").name, parsed("http://a", "h").name), list("h:1", "h:2", "h")},
			{"without a scheme it follows the request", list(parsed("a:1", "h").forRequest(urlOf("https://svc")).scheme, parsed("a:1", "h").forRequest(nil).scheme), list("https", "http")},
			{"both forms have the Host", parsed("a:1", "h").secure.header, "h"},
			{"port 443 means https", parseBase("a:443").scheme, "https"},
			{"a scheme is no host", list(isHost("a?x=1:2"), isHost("a:99999"), isHost(""), isHost(":1"), isHost("a:b")), list(true, true, false, false, false)},
			{"these are invalid", list(parseBase("http://a?b c").problem != "", parseBase("http://a#f").problem != "", parseBase("http://a:99999").problem != "", problem("http://a/,http://b")), list(true, true, true, true)},
		}
	})
}

func TestNamesOfHosts(t *testing.T) {
	checkRules(t, func(*testing.T) []rule {
		of := func(text string) []any { return list(originOf(urlOf(text))) }
		valid := func(patterns ...string) (accepted []string) {
			for _, p := range patterns {
				if _, err := parseHostPattern(p); err == nil {
					accepted = append(accepted, p)
				}
			}
			return accepted
		}
		name := func(length int, routes map[string]failover.Route) string {
			return serviceName(origin{name: strings.Repeat("a", length)}, routes)
		}
		route := map[string]failover.Route{"search": {}}
		return []rule{
			{"the port of https is left out", of("https://A.test."), list("a.test", true)},
			{"other ports are shown", list(of("http://a"), of("https://[::1]:1")), list(list("a:80", true), list("[::1]:1", true))},
			{"other URLs have no origin", list(of("ftp://a"), of("http:///x"), list(originOf(nil))), list(list("", false), list("", false), list("", false))},
			{"a pattern is only a host", valid("a", "a:1", "[::1]:1", "", ":1", "a/b", "u@a", "::1", "*.a", "a:65536", "%"), "[a a:1 [::1]:1]"},
			{"a name that fits stays", strings.Contains(name(coord.MaxName, nil), "~"), false},
			{"a longer one ends with its hash", list(len(name(200, nil)), name(200, nil) == name(201, nil)), list(coord.MaxName, false)},
			{"it leaves room for the routes", len(name(coord.MaxName, route)), coord.MaxName - len("/search")},
		}
	})
}
