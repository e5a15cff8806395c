package failoverhttp

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
)

func TestJoin(t *testing.T) {
	for _, tc := range []struct{ base, from, want string }{
		{"http://e:81", "https://svc/a?x=1#f", "http://e:81/a?x=1#f"},
		{"https://e", "http://svc/", "https://e/"},
		{"https://e/", "http://svc", "https://e"},
		{"https://e", "/relative?q", "https://e/relative?q"},
		{"http://e/v1", "http://svc/a", "http://e/v1/a"},
		{"http://e/v1/", "http://svc/a/", "http://e/v1/a/"},
		{"http://e/v1", "http://svc/", "http://e/v1/"},
		{"http://e/v1", "http://svc", "http://e/v1"}, // as it is, since the caller adds no path
		{"http://e/v1/", "http://svc", "http://e/v1/"},
		{"http://e/v%2F1", "http://svc?x=1", "http://e/v%2F1?x=1"},
		{"http://e/v1", "http://svc//a/../b", "http://e/v1//a/../b"},
		{"http://e/v1", "http://svc/a%2Fb", "http://e/v1/a%2Fb"},
		{"http://e/v%2F1", "http://svc/a", "http://e/v%2F1/a"},
		{"http://e/v%2F/", "http://svc/a b", "http://e/v%2F/a%20b"},
		{"http://e/v 1", "http://svc/%61", "http://e/v%201/%61"},
		{"http://e/v1", "http://svc/a?", "http://e/v1/a?"},
		{"http://[::1]:81/v1", "http://svc/a", "http://[::1]:81/v1/a"},
		// A URL that the caller has got from the endpoint is used as it is.
		{"http://e/v1", "http://e/v1/a", "http://e/v1/a"},
		{"http://e/v1", "http://e:80/v1", "http://e/v1"},
		{"http://e/v1", "http://e/v10", "http://e/v1/v10"},
		{"http://e/v1", "http://svc/v1/a", "http://e/v1/v1/a"},
	} {
		from, err := url.Parse(tc.from)
		if err != nil {
			t.Fatal(err)
		}
		b := parseBase(tc.base)
		if b.problem != "" {
			t.Fatal(tc.base, b.problem)
		}
		before := *from
		got, _, _ := direct(new(Transport), &http.Request{URL: from}, &failover.Endpoint{URL: tc.base})
		if got.String() != tc.want {
			t.Errorf("%s + %s = %s, want %s", tc.base, tc.from, got, tc.want)
		}
		if *from != before {
			t.Errorf("%s was changed", tc.from)
		}
		if again, err := url.Parse(got.String()); err != nil || again.Path != got.Path {
			t.Errorf("%s: Path %q and RawPath %q do not fit (%v)", got, got.Path, got.RawPath, err)
		}
	}
	b := parseBase("http://e/v1")
	for opaque, want := range map[string]string{
		"//svc/a%2Fb": "https://svc/a%2Fb", "//svc": "https://svc",
	} {
		from := &url.URL{Scheme: "https", Host: "svc", Opaque: opaque}
		want = strings.Replace(want, "https://svc", "http://e/v1", 1)
		if opaque == "//svc" {
			want += "/"
		}
		if got := b.join(from, new(url.URL)).RequestURI(); got != want {
			t.Errorf("opaque %q: %q, want %q", opaque, got, want)
		}
	}
	if got := b.join(&url.URL{Path: "*"}, new(url.URL)).RequestURI(); got != "*" {
		t.Errorf("OPTIONS *: %q", got)
	}
}

func FuzzJoin(f *testing.F) {
	f.Add("http://e/v1", "http://svc/a%2Fb?x=1")
	f.Add("http://e/%2F/", "/a")
	f.Fuzz(func(t *testing.T, base, raw string) {
		from, err := url.Parse(raw)
		if err != nil || from.Opaque != "" || from.Path == "*" {
			return
		}
		b := parseBase(base)
		if b.problem != "" {
			return
		}
		u := b.join(from, new(url.URL))
		if u.Host != b.host || u.RawQuery != from.RawQuery || !strings.HasPrefix(u.Path, b.prefix) ||
			!strings.HasSuffix(u.EscapedPath(), from.EscapedPath()) {
			t.Errorf("%q + %q = %q", base, raw, u)
		}
	})
}

// TestURLWithoutScheme checks that a request keeps its https unless the endpoint's URL says http,
// and gets it at port 443.
func TestURLWithoutScheme(t *testing.T) {
	for _, tc := range []struct{ base, from, want string }{
		{"h", "http", "http://h/x"},
		{"h", "", "http://h/x"},
		{"api.example.com/v1", "http", "http://api.example.com/v1/x"},
		{"127.0.0.1:80/v1", "http", "http://127.0.0.1:80/v1/x"},
		{"[::1]:80", "http", "http://[::1]:80/x"},
		{"h:4430", "http", "http://h:4430/x"},
		{"h", "https", "https://h/x"},
		{"h:80", "https", "https://h:80/x"},
		{"h:8443/v1", "https", "https://h:8443/v1/x"},
		{"h:443", "http", "https://h:443/x"},
		{"[::1]:443/v1", "", "https://[::1]:443/v1/x"},
		{"http://h:443", "https", "http://h:443/x"},
	} {
		r := &http.Request{URL: &url.URL{Scheme: tc.from, Host: "svc", Path: "/x"}}
		got, host, err := direct(new(Transport), r, &failover.Endpoint{URL: tc.base, Host: "name"})
		if err != nil || got.String() != tc.want || host != "name" {
			t.Errorf("%s goes to %s as %v, called %s (%v); want %s", r.URL, tc.base, got, host, err, tc.want)
		}
	}
}

func TestUnfitURL(t *testing.T) {
	for raw, want := range map[string]string{
		"ftp://h":               "http://",
		"http://":               "host",
		"http://:80":            "host",
		"http:h":                "host",
		"http://u:secret@h":     "user",
		"http://h?a b":          "query",
		"http://h#f":            "fragment",
		"http://u:secret@h:bad": "parsed",
		"u:secret@h%zz":         "http://",
	} {
		b := parseBase(raw)
		if !strings.Contains(b.problem, want) || strings.Contains(b.problem, "secret") {
			t.Errorf("%s: %q", raw, b.problem)
		}
	}
}

// direct returns where a request to an endpoint goes.
func direct(t *Transport, r *http.Request, e *failover.Endpoint) (*url.URL, string, error) {
	if t.group == nil {
		t.group, _ = failover.New("svc", failover.Config{Endpoints: []failover.Endpoint{{Name: "e"}}})
		_ = t.group.Update([]failover.Endpoint{{Name: "e", URL: e.URL, Host: e.Host}}) // Some tests have invalid URLs.
	}
	return t.target(r, e, t.parsed(e), new(url.URL))
}

func TestParsedURLsAreBounded(t *testing.T) {
	tr := new(Transport)
	r := &http.Request{URL: &url.URL{Path: "/"}}
	for i := range 3 * maxURLs {
		for _, e := range []failover.Endpoint{{URL: "http://h/" + strings.Repeat("x", i)}, {URL: "http://h", Host: fmt.Sprint("host", i)}} {
			_, host, err := direct(tr, r, &e)
			if err != nil || e.Host != "" && host != e.Host {
				t.Fatal(host, err)
			}
		}
		n := 0
		for _, same := range tr.urls.All() {
			n += len(same)
		}
		if n > maxURLs+failover.MaxEndpoints {
			t.Fatalf("%d URLs are held", n)
		}
	}
}

func TestToken(t *testing.T) {
	for s, want := range map[string]bool{"": false, "GET": true, "x-1.~": true, "a b": false, "a\n": false, "é": false, "a:": false} {
		if isToken(s) != want {
			t.Errorf("%q: %v", s, !want)
		}
	}
}

func TestTranslated(t *testing.T) {
	const away = "away: "
	for _, tc := range []struct{ base, host, ref, want string }{
		{"http://e", "e", "/new?x=1#f", "/new?x=1#f"},
		{"http://e", "e", "new", "new"},
		{"http://e", "e", "http://e/new?x=1#f", "https://svc/new?x=1#f"},
		{"http://e", "e", "http://E:80", "https://svc/"},
		{"http://e:81", "e:81", "http://e:81/%2F?", "https://svc/%2F?"},
		{"http://e:81", "e:81", "http://e/new", away + "http://e/new"},
		{"http://e", "e", "https://e/new", away + "https://e/new"},
		{"https://e", "e", "http://e/new", "https://svc/new"},
		{"https://e", "e", "https://e:443/new", "https://svc/new"},
		{"http://e", "e", "//e/new", "/new"},
		{"http://e", "e", "http://e//other/new", "https://svc//other/new"},
		{"http://e", "e", "//other/new", away + "http://other/new"},
		{"http://e", "e", "https://other/a b", away + "https://other/a b"},
		{"http://e", "e", "http:/.//other/new", away + "http:/.//other/new"},
		{"http://e", "e", "http://u:p@e/new", away + "http://u:p@e/new"},
		{"http://e", "e", "mailto:a@e", away + "mailto:a@e"},
		{"http://e", "e", "http://%zz", "http://%zz"},
		{"http://e", "svc", "http://svc/new", "https://svc/new"},
		{"http://e", "tenant", "http://tenant/new", "https://svc/new"},
		{"http://e", "e", "https://svc/new", "https://svc/new"},

		{"http://e/v1", "e", "/v1/new", "/new"},
		{"http://e/v1", "e", "new", "/a/new"},
		{"http://e/v1", "e", "?x=1", "/a/b?x=1"},
		{"http://e/v1", "e", "/v1", "//svc"},
		{"http://e/v1", "e", "/v1?x=1", "//svc?x=1"},
		{"http://e/v1/", "e", "/v1", away + "http://e/v1"},
		{"http://e/v1/", "e", "/v1/", "/"},
		{"http://e/v1", "e", "/v10", away + "http://e/v10"},
		{"http://e/v1", "e", "../../new", away + "http://e/new"},
		{"http://e/v1", "svc", "http://svc/v1/new", "https://svc/new"},
		{"http://e/v1", "svc", "http://svc/new", away + "http://e/new"},
		{"http://e/v%2F1", "e", "/v%2F1/a%2Fb", "/a%2Fb"},

		{"e", "e", "/new", "/new"},
		{"e/v1", "e", "https://e/v1/new", "https://svc/new"},

		{"", "svc", "http://other/new", away + "http://other/new"},
		{"", "svc", "http://svc/new", "http://svc/new"},
	} {
		x := &exchange{t: new(Transport), req: &http.Request{URL: &url.URL{Scheme: "https", Host: "svc", Path: "/a/b"}}}
		e := failover.Endpoint{URL: tc.base}
		sent, _, err := direct(x.t, x.req, &e)
		if err != nil {
			t.Fatal(err)
		}
		got, stays := x.translateRef(tc.ref, &e, sent, tc.host)
		if !stays {
			got = away + got
		}
		if got != tc.want {
			t.Errorf("%s, called %s: %s becomes %s, want %s", tc.base, tc.host, tc.ref, got, tc.want)
		}
	}
}

// In whatever form an endpoint redirects to itself, a Client gets to the same place as if it had
// called the endpoint directly. The parameters in the endpoint's own URL do not count, because the
// transport adds them to each of its requests.
func FuzzTranslated(f *testing.F) {
	f.Add("http://e/v1", "/a/b", "../c?x=1")
	f.Add("https://e", "/", "http://e//other/%2F")
	f.Add("http://e/v%2F", "/a", "/v%2F/./b")
	f.Add("http://e", "/a", "http:/.//other")
	f.Add("http://e?key=1", "/a", "b?x=1")
	f.Fuzz(func(t *testing.T, base, path, ref string) {
		x := &exchange{t: new(Transport), req: &http.Request{URL: &url.URL{Scheme: "http", Host: "caller", Path: "/" + path}}}
		e := failover.Endpoint{URL: base}
		r, err := url.Parse(ref)
		if err != nil || ref == "" || r.Opaque != "" || base == "" || parseBase(base).problem != "" {
			return
		}
		sent, host, _ := direct(x.t, x.req, &e)
		want := sent.ResolveReference(r)
		if sameHost(want, "http", "caller") || sameHost(want, "https", "caller") {
			return
		}
		got, stays := x.translateRef(ref, &e, sent, host)
		next, err := x.req.URL.Parse(got)
		if err != nil {
			t.Fatalf("%q from %q becomes %q: %v", ref, sent, got, err)
		}
		if stays {
			if next.Host != "caller" {
				t.Errorf("%q from %q becomes %q, which is elsewhere", ref, sent, got)
			}
			next, _, _ = direct(x.t, &http.Request{URL: next}, &e)
		}
		if query := parseBase(base).query; query != "" {
			for _, u := range []*url.URL{next, want} {
				query.addTo(u)
				u.ForceQuery = false
			}
		}
		if next.RequestURI() != want.RequestURI() || !sameHost(next, want.Scheme, want.Host) && !(stays && sent.Scheme == "https") {
			t.Errorf("%q from %q becomes %q and leads to %q, want %q", ref, sent, got, next, want)
		}
	})
}

// TestCookie checks that cookies get a Path and a Domain with which the caller's client sends
// them back to where they came from.
func TestCookie(t *testing.T) {
	for _, tc := range []struct{ base, header, want string }{
		{"http://e/shop", "a=1; Path=/shop", "a=1; Path=/"},
		{"http://e/shop", "a=1; path = /shop/cart; HttpOnly; Max-Age=3", "a=1; Path=/cart; HttpOnly; Max-Age=3"},
		{"http://e/shop/", "a=1;Path=/shop/", "a=1; Path=/"},
		{"http://e/shop", "a=1; Path=/shopping", "a=1; Path=/shopping"},
		{"http://e/shop", "a=1; Path=/; Secure", "a=1; Path=/; Secure"},
		{"http://e", "a=Path=/shop; Path=/x", "a=Path=/shop; Path=/x"},
		{"http://e.eu.internal:81", "a=1; Domain=.eu.internal; Secure", "a=1; Secure"},
		{"http://e.eu.internal", "a=1; Domain=internal", "a=1; Domain=internal"}, // the caller's too
		{"http://e", "a=1; Domain=elsewhere.org", "a=1; Domain=elsewhere.org"},
		{"https://e", "a=1; secure; HttpOnly", "a=1; HttpOnly"},
	} {
		if got := parseBase(tc.base).translateCookie(tc.header, "svc.internal", true); got != tc.want {
			t.Errorf("%s sets %q, which becomes %q, want %q", tc.base, tc.header, got, tc.want)
		}
	}
	const secure = "a=1; Secure"
	if got := parseBase("https://e").translateCookie(secure, "svc.internal", false); got != secure {
		t.Errorf("a caller that uses https gets %q", got)
	}
}

// TestLinks checks that the references in a Link header lead to the group, and that nothing else
// in it changes.
func TestLinks(t *testing.T) {
	for header, want := range map[string]string{
		`</v1/a?page=2>; rel="next", <http://e/v1/a?page=9>; rel=last`: `</a?page=2>; rel="next", <https://svc/a?page=9>; rel=last`,
		`<http://other/a>; title="</v1/a> \" </v1/b>"`:                 `<http://other/a>; title="</v1/a> \" </v1/b>"`,
		`</v1/a`: `</v1/a`,
		``:       ``,
	} {
		x := &exchange{t: new(Transport), req: &http.Request{URL: &url.URL{Scheme: "https", Host: "svc", Path: "/a/b"}}}
		e := failover.Endpoint{URL: "http://e/v1"}
		sent, _, err := direct(x.t, x.req, &e)
		if err != nil {
			t.Fatal(err)
		}
		if got := x.translateLinks(header, &e, sent, "e"); got != want {
			t.Errorf("%s becomes %s, want %s", header, got, want)
		}
	}
}

// TestLinkWithoutEnd checks that the time for a Link header does not grow with the square of its
// length.
func TestLinkWithoutEnd(t *testing.T) {
	x := &exchange{t: new(Transport), req: &http.Request{URL: new(url.URL)}}
	header := ">" + strings.Repeat("<", 4<<20) // takes minutes if each reference is searched for its end
	began := time.Now()
	if got := x.translateLinks(header, &failover.Endpoint{URL: "http://e/v1"}, new(url.URL), "e"); got != header {
		t.Error("the header has changed")
	}
	if took := time.Since(began); took > 10*time.Second {
		t.Errorf("it took %v", took)
	}
}
