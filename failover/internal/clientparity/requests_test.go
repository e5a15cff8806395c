package clientparity

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"mime/multipart"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/http/httptrace"
	"net/http/httputil"
	"net/netip"
	"net/textproto"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/retry"
)

// shape is a way of using an http.Client.
type shape struct {
	name  string
	serve http.HandlerFunc                                 // nil: respond with "ok"
	via   string                                           // the proxy: "open", "closed" or the password that it wants
	tls   bool                                             // the server speaks https and HTTP/2
	open2 bool                                             // the server speaks HTTP/2 without TLS
	timed bool                                             // a timer ends the request, so the shape runs in virtual time
	do    func(c *http.Client, url string) (string, error) // nil: GET
}

const mb = 1 << 20

var shapes = []shape{
	{name: "GET"},
	{name: "HEAD", do: send(http.MethodHead, "/", nil)},
	{name: "OPTIONS", do: send(http.MethodOptions, "/", nil)},
	{name: "DELETE with a body", do: send(http.MethodDelete, "/7", strings.NewReader("why"))},
	{name: "escaped path, query and fragment", do: send(http.MethodGet, "/a%2Fb//c%20d/../e;f=g?x=1&x=%31&y#part", nil)},
	{name: "query without a path", do: send(http.MethodGet, "?x", nil)},
	{name: "https", tls: true},
	{name: "HTTP/2 without TLS", open2: true, do: send(http.MethodPost, "/", strings.NewReader("order"))},
	{name: "POST", do: send(http.MethodPost, "/", strings.NewReader("order"))},
	{name: "empty POST", do: send(http.MethodPost, "/", strings.NewReader(""))},
	{name: "upload without a length", do: send(http.MethodPost, "/", io.MultiReader(strings.NewReader("or"), strings.NewReader("der")))},
	{name: "large upload", do: send(http.MethodPut, "/", bytes.NewReader(make([]byte, mb)))},
	{name: "large upload by HTTP/2", tls: true, do: send(http.MethodPut, "/", bytes.NewReader(make([]byte, mb)))},
	{name: "form with a file", do: func(c *http.Client, url string) (string, error) {
		var b bytes.Buffer
		w := multipart.NewWriter(&b)
		_ = w.SetBoundary("line")
		part, _ := w.CreateFormFile("file", "a.txt")
		_, _ = io.WriteString(part, "text")
		_ = w.Close()
		return told(c.Post(url, w.FormDataContentType(), &b))
	}},
	{name: "headers as they are", do: with(func(r *http.Request) {
		r.Header = http.Header{"X-A": {"1", "2"}, "x-lower": {"3"}, "User-Agent": {""}, "Te": {"trailers"}, "Accept": nil}
	})},
	{name: "large headers", do: with(func(r *http.Request) { r.Header.Set("X-Large", strings.Repeat("a", mb/8)) })},
	{name: "large headers of the answer", serve: func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("X-Large", strings.Repeat("a", mb/8)) }},
	{name: "Host of its own", do: with(func(r *http.Request) { r.Host = "api.example" })},
	{name: "user in the URL", do: with(func(r *http.Request) { r.URL.User = url.UserPassword("me", "secret") })},
	{name: "new connection", do: with(func(r *http.Request) { r.Close = true })},
	{name: "trailers of the request", do: func(c *http.Client, url string) (string, error) {
		r, err := http.NewRequest(http.MethodPost, url, nil)
		if err != nil {
			return "", err
		}
		r.Trailer = http.Header{"Sum": nil}
		r.Body = io.NopCloser(io.MultiReader(strings.NewReader("order"), call(func() { r.Trailer.Set("Sum", "5") })))
		return told(c.Do(r))
	}},
	{name: "trailers of the answer", serve: func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Trailer", "Sum")
		_, _ = io.WriteString(w, "body")
		w.Header().Set("Sum", "4")
		w.Header().Set(http.TrailerPrefix+"Late", "5")
	}},
	{name: "trailers by HTTP/2", tls: true, serve: func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Trailer", "Sum")
		_, _ = io.WriteString(w, "body")
		w.Header().Set("Sum", "4")
	}},
	{name: "Expect: 100-continue", do: with(func(r *http.Request) {
		r.Method, r.Body, r.ContentLength = http.MethodPost, io.NopCloser(strings.NewReader("order")), 5
		r.Header.Set("Expect", "100-continue")
	})},
	{name: "Expect: 100-continue, in vain", serve: func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusRequestEntityTooLarge) }, do: with(func(r *http.Request) {
		r.Method, r.Body, r.ContentLength = http.MethodPost, io.NopCloser(strings.NewReader("order")), 5
		r.Header.Set("Expect", "100-continue")
	})},
	{name: "early hints", serve: func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Link", "</style.css>; rel=preload")
		w.WriteHeader(http.StatusEarlyHints)
		_, _ = io.WriteString(w, "page")
	}, do: func(c *http.Client, url string) (string, error) {
		var hints []string
		ctx := httptrace.WithClientTrace(context.Background(), &httptrace.ClientTrace{Got1xxResponse: func(code int, h textproto.MIMEHeader) error {
			hints = append(hints, fmt.Sprint(code, h))
			return nil
		}})
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
		if err != nil {
			return "", err
		}
		got, err := told(c.Do(r))
		return fmt.Sprint(hints, got), err
	}},
	{name: "compressed answer", serve: zipped},
	{name: "compressed answer, as it is", serve: zipped, do: with(func(r *http.Request) { r.Header.Set("Accept-Encoding", "gzip") })},
	{name: "part of a file", serve: file, do: with(func(r *http.Request) { r.Header.Set("Range", "bytes=2-4") })},
	{name: "file that has not changed", serve: file, do: with(func(r *http.Request) { r.Header.Set("If-Modified-Since", day.Format(http.TimeFormat)) })},
	{name: "no content", serve: status(http.StatusNoContent)},
	{name: "not found", serve: status(http.StatusNotFound)},
	{name: "failure", serve: status(http.StatusInternalServerError)},
	{name: "redirect", serve: redirect(http.StatusFound, "/there?x=1#part")},
	{name: "redirect of a POST", serve: redirect(http.StatusSeeOther, "there"), do: send(http.MethodPost, "/a/b", strings.NewReader("order"))},
	{name: "redirect with its body", serve: redirect(http.StatusPermanentRedirect, "/there"), do: send(http.MethodPost, "/a/b", strings.NewReader("order"))},
	{name: "redirect with a body that is gone", serve: redirect(http.StatusPermanentRedirect, "/there"), do: send(http.MethodPost, "/a/b", io.MultiReader(strings.NewReader("order")))},
	{name: "redirect without end", serve: func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, r.URL.Path+"a", http.StatusFound) }},
	{name: "redirect by its own URL", serve: func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/there" {
			return
		}
		w.Header().Set("Location", "http://"+r.Host+"/there")
		w.WriteHeader(http.StatusMovedPermanently)
	}},
	{name: "redirect that is not followed", serve: redirect(http.StatusFound, "/there"), do: func(c *http.Client, url string) (string, error) {
		c.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
		return told(c.Get(url))
	}},
	{name: "cookies", serve: cookies, do: login},
	{name: "cookies by https", tls: true, serve: cookies, do: login},
	{name: "events", serve: func(w http.ResponseWriter, r *http.Request) {
		for i := range 3 {
			fmt.Fprintf(w, "data: %d\n\n", i)
			_ = http.NewResponseController(w).Flush()
		}
		<-r.Context().Done() // until the client has read them
	}, do: func(c *http.Client, url string) (got string, err error) {
		resp, err := c.Get(url)
		if err != nil {
			return "", err
		}
		defer func() { _ = resp.Body.Close() }()
		for in := bufio.NewScanner(resp.Body); strings.Count(got, "data") < 3 && in.Scan(); {
			got += in.Text()
		}
		return got, nil
	}},
	{name: "both ways at once", tls: true, serve: func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).Flush()
		for in := bufio.NewScanner(r.Body); in.Scan(); {
			fmt.Fprintln(w, in.Text(), "back")
			_ = http.NewResponseController(w).Flush()
		}
	}, do: func(c *http.Client, url string) (got string, err error) {
		out, in := io.Pipe()
		resp, err := c.Post(url, "", out)
		if err != nil {
			return "", err
		}
		defer func() { _ = resp.Body.Close() }()
		back := bufio.NewScanner(resp.Body)
		for i := range 3 {
			fmt.Fprintln(in, i)
			back.Scan()
			got += back.Text() + " "
		}
		_ = in.Close()
		_, err = io.Copy(io.Discard, resp.Body)
		return got, err
	}},
	{name: "Upgrade", serve: echo, do: upgrade},
	{name: "answer that breaks off", serve: func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "10")
		_, _ = io.WriteString(w, "half")
	}},
	{name: "answer until the end of the connection", serve: raw("HTTP/1.0 200 OK\r\n\r\nall of it")},
	{name: "not HTTP", serve: raw("SSH-2.0\r\n")},
	{name: "timeout of the client", timed: true, serve: func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	}, do: func(c *http.Client, url string) (string, error) {
		c.Timeout = 200 * time.Millisecond
		return told(c.Get(url))
	}},
	{name: "deadline of the caller", timed: true, serve: never, do: until(func(ctx context.Context) (context.Context, func()) {
		return context.WithTimeout(ctx, 200*time.Millisecond)
	})},
	{name: "caller who gives up", timed: true, serve: never, do: until(func(ctx context.Context) (context.Context, func()) {
		ctx, cancel := context.WithCancel(ctx)
		time.AfterFunc(200*time.Millisecond, cancel)
		return ctx, cancel
	})},
	{name: "in a reverse proxy", serve: func(w http.ResponseWriter, r *http.Request) {
		http.SetCookie(w, &http.Cookie{Name: "id", Value: "7", Secure: true, Path: "/a"})
		w.Header().Set("Trailer", "Sum")
		w.WriteHeader(http.StatusAccepted)
		_, _ = io.WriteString(w, r.Header.Get("X-Forwarded-Host"))
		w.Header().Set("Sum", "4")
	}, do: forwarded(send(http.MethodPost, "/a?x=1;y=2", io.MultiReader(strings.NewReader("order"))))},
	{name: "in a reverse proxy, redirect", serve: redirect(http.StatusFound, "/there"), do: forwarded(send(http.MethodGet, "/a", nil))},
	{name: "in a reverse proxy, Upgrade", serve: echo, do: forwarded(upgrade)},
	{name: "proxy", via: "open"},
	{name: "proxy with a password", via: "me:secret"},
	{name: "proxy that refuses", via: "closed"},
	{name: "proxy for https", tls: true, via: "open"},
	{name: "proxy for https that refuses", tls: true, via: "closed"},
}

// TestRequests compares what servers and callers get, with and without a group.
func TestRequests(t *testing.T) {
	t.Parallel()
	for _, tc := range shapes {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			if tc.timed {
				nettest.OnLoopback(t, tc.compare)
			} else {
				tc.compare(t)
			}
		})
	}
}

// compare runs a shape without a group and with each of the groups.
func (s *shape) compare(t testing.TB) {
	want := s.run(t, nil, "")
	for _, by := range groups {
		got := s.run(t, func(base *http.Transport, url, host string) http.RoundTripper {
			by.config.Retry.MaxAttempts = max(by.config.Retry.MaxAttempts, 1) // what is repeated is a documented difference
			e := failover.Endpoint{URL: url}
			if by.pod {
				e.Host = host
			}
			by.config.Endpoints = []failover.Endpoint{e}
			g, err := failover.New("payments", by.config)
			if err != nil {
				t.Fatal(err)
			}
			if by.around != nil {
				return failoverhttp.NewTransport(g, by.around(base))
			}
			return failoverhttp.NewTransport(g, base)
		}, by.called)
		if got != want {
			t.Errorf("%s:\n%s\nwithout a group:\n%s", by.name, short(got), short(want))
		}
	}
}

// groups are the ways to use a group that are compared.
var groups = []struct {
	name   string
	called string // the host in the caller's URLs; empty for that of the server
	pod    bool   // the endpoint is a pod behind that host
	config failover.Config
	around func(*http.Transport) http.RoundTripper
}{
	{name: "in place of a Transport"},
	{name: "by the name of the group", called: "payments"},
	{name: "as a pod behind a name", called: "example.com", pod: true},
	{name: "with a timeout and hedges", config: failover.Config{Budget: retry.BudgetConfig{Burst: -1, Ratio: -1}, Retry: retry.Policy{AttemptTimeout: 20 * time.Second, MaxAttempts: 2, BaseDelay: -1, Hedge: &retry.Hedge{Delay: 10 * time.Second}}}},
	{name: "with a wrapped base", around: func(base *http.Transport) http.RoundTripper {
		return failoverhttp.Wrap(base, func(next http.RoundTripper) http.RoundTripper { return opaque{next} })
	}},
	{name: "with a base of another kind", around: func(base *http.Transport) http.RoundTripper { return opaque{base} }},
}

// opaque is a RoundTripper of a type that the Transport does not know.
type opaque struct{ next http.RoundTripper }

func (o opaque) RoundTrip(r *http.Request) (*http.Response, error) { return o.next.RoundTrip(r) }

func short(s string) string {
	if len(s) > 3000 {
		return s[:1500] + "…" + s[len(s)-1500:]
	}
	return s
}

// run returns what the server and the caller of a shape got. The caller calls the server by host,
// or by its address.
func (s *shape) run(t testing.TB, group func(base *http.Transport, url, host string) http.RoundTripper, host string) string {
	t.Helper()
	var mu sync.Mutex
	var log strings.Builder
	note := func(line string) {
		mu.Lock()
		defer mu.Unlock()
		log.WriteString(line + "\n")
	}
	serve := s.serve
	if serve == nil {
		serve = func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok") }
	}
	srv := nettest.NewUnstartedServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		line := fmt.Sprint(r.Proto, " ", r.Method, " ", r.RequestURI, " ", r.Host, " ", headers(r.Header), " ", r.ContentLength, r.TransferEncoding, " close ", r.Close)
		if s.name != "both ways at once" && !strings.HasSuffix(s.name, "in vain") {
			b, err := io.ReadAll(r.Body)
			line += fmt.Sprint(" body ", len(b), " ", string(b[:min(len(b), 100)]), " ", err, " ", headers(r.Trailer))
		}
		note("server: " + line)
		serve(w, r)
	}))
	at := srv.Listener.Addr().String()
	base := &http.Transport{DialContext: loopback}
	if s.timed {
		base.DialContext = func(context.Context, string, string) (net.Conn, error) { return nettest.Dial(t, at) }
	}
	switch {
	case s.tls:
		srv.EnableHTTP2 = true
		srv.StartTLS()
		base.TLSClientConfig, base.ForceAttemptHTTP2 = srv.Client().Transport.(*http.Transport).TLSClientConfig, true
	case s.open2:
		srv.Config.Protocols = new(http.Protocols)
		srv.Config.Protocols.SetUnencryptedHTTP2(true)
		srv.Start()
		base.Protocols = srv.Config.Protocols
	default:
		srv.Start()
	}
	if s.via != "" {
		base.Proxy = http.ProxyURL(s.proxy(t, at, note))
	}
	c := &http.Client{Transport: base}
	to := srv.URL
	if host != "" {
		_, port, _ := net.SplitHostPort(at)
		host = net.JoinHostPort(host, port)
		to = strings.Replace(srv.URL, at, host, 1)
	}
	if group != nil {
		c.Transport = group(base, srv.URL, host)
	}
	do := s.do
	if do == nil {
		do = send(http.MethodGet, "/", nil)
	}
	got, err := do(c, to)
	c.CloseIdleConnections()
	srv.Close()
	mu.Lock()
	defer mu.Unlock()
	text := fmt.Sprintf("%scaller: %s; %s", log.String(), got, kind(err))
	if host != "" {
		text = strings.ReplaceAll(text, host, "HOST")
	}
	return strings.ReplaceAll(text, at, "HOST")
}

// loopback connects to servers of the test only, also if a request is misled.
func loopback(ctx context.Context, network, addr string) (net.Conn, error) {
	if to, err := netip.ParseAddrPort(addr); err != nil || !to.Addr().IsLoopback() {
		return nil, fmt.Errorf("%s is no server of this test", addr)
	}
	return new(net.Dialer).DialContext(ctx, network, addr)
}

// kind returns the properties of an error that callers can test for. The error's text is a
// documented difference.
func kind(err error) string {
	if err == nil {
		return "well"
	}
	var late net.Error
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Sprint("late ", errors.As(err, &late) && late.Timeout())
	}
	if e := (*retry.Error)(nil); errors.As(err, &e) {
		err = e.Err
	}
	parts := strings.Split(err.Error(), ": ")
	return parts[len(parts)-1]
}

func headers(h http.Header) string {
	var s []string
	for _, k := range slices.Sorted(maps.Keys(h)) {
		if k != "Date" {
			s = append(s, fmt.Sprintf("%s=%q", k, h[k]))
		}
	}
	return strings.Join(s, " ")
}

// told returns everything that a caller receives.
func told(resp *http.Response, err error) (string, error) {
	if err != nil {
		return "", err
	}
	defer func() { _ = resp.Body.Close() }()
	b, err := io.ReadAll(resp.Body)
	return fmt.Sprint(resp.Proto, " ", resp.Status, " ", headers(resp.Header), " ", resp.ContentLength, resp.TransferEncoding, resp.Uncompressed, resp.Close, resp.TLS != nil,
		" ", resp.Request.Method, " ", resp.Request.URL, " body ", len(b), " ", string(b[:min(len(b), 100)]), " ", headers(resp.Trailer)), err
}

func send(method, path string, body io.Reader) func(*http.Client, string) (string, error) {
	all, _ := io.ReadAll(cmpReader(body))
	return func(c *http.Client, url string) (string, error) {
		var again io.Reader
		switch body.(type) {
		case nil:
		case *strings.Reader, *bytes.Reader:
			again = bytes.NewReader(all)
		default:
			again = io.MultiReader(bytes.NewReader(all))
		}
		r, err := http.NewRequest(method, url+path, again)
		if err != nil {
			return "", err
		}
		return told(c.Do(r))
	}
}

func cmpReader(r io.Reader) io.Reader {
	if r == nil {
		return strings.NewReader("")
	}
	return r
}

func with(change func(*http.Request)) func(*http.Client, string) (string, error) {
	return func(c *http.Client, url string) (string, error) {
		r, err := http.NewRequest(http.MethodGet, url+"/", http.NoBody)
		if err != nil {
			return "", err
		}
		change(r)
		return told(c.Do(r))
	}
}

// call is an empty reader that calls a function.
type call func()

func (f call) Read([]byte) (int, error) { f(); return 0, io.EOF }

func status(code int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }
}

func redirect(code int, to string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, "there") {
			w.Header().Set("Location", to)
			w.WriteHeader(code)
		}
	}
}

func zipped(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Encoding", "gzip")
	z := gzip.NewWriter(w)
	_, _ = io.WriteString(z, "text")
	_ = z.Close()
}

var day = time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)

func file(w http.ResponseWriter, r *http.Request) {
	http.ServeContent(w, r, "a.txt", day, strings.NewReader("0123456789"))
}

func cookies(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/login" {
		http.SetCookie(w, &http.Cookie{Name: "id", Value: "7", Path: "/", HttpOnly: true, Secure: r.TLS != nil})
		http.SetCookie(w, &http.Cookie{Name: "part", Value: "8", Path: "/login"})
	}
}

func login(c *http.Client, url string) (string, error) {
	c.Jar, _ = cookiejar.New(nil)
	first, err := told(c.Get(url + "/login"))
	if err != nil {
		return "", err
	}
	second, err := told(c.Get(url + "/orders"))
	return first + second, err
}

func raw(answer string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if c, _, err := http.NewResponseController(w).Hijack(); err == nil {
			_, _ = io.WriteString(c, answer)
			_ = c.Close()
		}
	}
}

// proxy starts an HTTP proxy that forwards to the server at an address, whatever host is requested.
func (s *shape) proxy(t testing.TB, at string, note func(string)) *url.URL {
	t.Helper()
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", at)
	}
	forward := &httputil.ReverseProxy{Rewrite: func(*httputil.ProxyRequest) {}, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	wants := ""
	if s.via != "open" {
		wants = "Basic " + base64.StdEncoding.EncodeToString([]byte(s.via))
	}
	p := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		note(fmt.Sprint("proxy: ", r.Method, " ", r.RequestURI, " ", r.Host, " ", headers(r.Header)))
		if r.Header.Get("Proxy-Authorization") != wants {
			w.WriteHeader(http.StatusProxyAuthRequired)
			return
		}
		if r.Method != http.MethodConnect {
			forward.ServeHTTP(w, r)
			return
		}
		to, err := dial(r.Context(), "", "")
		if err != nil {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		from, early, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		_, _ = io.WriteString(from, "HTTP/1.1 200 OK\r\n\r\n")
		go func() { _, _ = io.Copy(to, early); _ = to.Close() }()
		_, _ = io.Copy(from, to)
		_ = from.Close()
	}))
	t.Cleanup(p.Close)
	u, err := url.Parse(p.URL)
	if err != nil {
		t.Fatal(err)
	}
	if name, password, ok := strings.Cut(s.via, ":"); ok {
		u.User = url.UserPassword(name, password)
	}
	return u
}

func never(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

func until(end func(context.Context) (context.Context, func())) func(*http.Client, string) (string, error) {
	return func(c *http.Client, url string) (string, error) {
		ctx, cancel := end(context.Background())
		defer cancel()
		r, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader("order"))
		if err != nil {
			return "", err
		}
		return told(c.Do(r))
	}
}

// forwarded has a reverse proxy send the requests of another client by the Transport of c.
func forwarded(do func(*http.Client, string) (string, error)) func(*http.Client, string) (string, error) {
	return func(c *http.Client, to string) (string, error) {
		target, err := url.Parse(to)
		if err != nil {
			return "", err
		}
		p := httptest.NewServer(&httputil.ReverseProxy{Transport: c.Transport, Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) }})
		defer p.Close()
		// Closing any httptest.Server closes the idle connections of http.DefaultTransport, which
		// can fail a response without a body. So the client needs its own transport.
		client := p.Client()
		client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
		got, err := do(client, p.URL)
		return strings.ReplaceAll(got, p.URL, "PROXY"), err
	}
}

func echo(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Connection", "Upgrade")
	w.Header().Set("Upgrade", "echo")
	w.WriteHeader(http.StatusSwitchingProtocols)
	c, rw, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer func() { _ = c.Close() }()
	line, _ := rw.ReadString('\n')
	_, _ = io.WriteString(c, line)
}

func upgrade(c *http.Client, url string) (string, error) {
	r, err := http.NewRequest(http.MethodGet, url, http.NoBody)
	if err != nil {
		return "", err
	}
	r.Header.Set("Connection", "Upgrade")
	r.Header.Set("Upgrade", "echo")
	resp, err := c.Do(r)
	if err != nil {
		return "", err
	}
	defer func() { _ = resp.Body.Close() }()
	conn, ok := resp.Body.(io.ReadWriter)
	if !ok {
		return "", errors.New("cannot write")
	}
	_, _ = io.WriteString(conn, "hello\n")
	line, err := bufio.NewReader(conn).ReadString('\n')
	return resp.Status + line, err
}
