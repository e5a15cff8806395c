package failoverhttp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/retry"
)

// Package scenarios/downloads runs downloads through net/http and its servers.

const kib = 1 << 10

// fileText has 300 KiB, in which no kibibyte repeats another.
var fileText = func() string {
	var b strings.Builder
	for i := range 300 * kib / 8 {
		fmt.Fprintf(&b, "%07d\n", i)
	}
	return b.String()
}()

// filePart describes a response with the file, or the requested range of it.
type filePart struct {
	breaksAt, endsAt int // offsets in the file; 0 means its end
	shift            int // from the requested offset
	stalls, quiet    bool
	text, etag       string
}

func (p filePart) RoundTrip(r *http.Request) (*http.Response, error) {
	text := cmp.Or(p.text, fileText)
	resp := responseOf(200, "ETag", cmp.Or(p.etag, `"1"`))
	from, end := 0, cmp.Or(p.endsAt, len(text))
	if _, err := fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-", &from); err == nil {
		from += p.shift
		resp.StatusCode = http.StatusPartialContent
		resp.Header.Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", from, end-1, len(text)))
	}
	body := &source{text: text[from:end]}
	if p.breaksAt > 0 {
		body.text = (text + "excess")[from:max(p.breaksAt, from)]
		if !p.quiet {
			body.err = errBroken
		}
	}
	if p.stalls {
		body.delay = time.Hour
		context.AfterFunc(r.Context(), func() { body.Close() })
	}
	resp.Body, resp.ContentLength, resp.Request = body, int64(end-from), r
	return resp, nil
}

func breaksAt(offset int) filePart { return filePart{breaksAt: offset} }

func redirectTo(location string) sender {
	return func(r *http.Request) (*http.Response, error) {
		return with(responseOf(302, "Location", location), func(resp *http.Response) { resp.Request = r }), nil
	}
}

func hanging(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}

// fetch is one download of http://a/file.
type fetch struct {
	servers map[string][]http.RoundTripper // the responses of each host in turn; the last one repeats
	prepare func(*Transport, *http.Request)
	perHost bool

	requests []*http.Request
	bodies   []*source
	group    *failover.Group
	log      *journal
	got      string
	err      error
	took     time.Duration
}

type turns = []http.RoundTripper

func (f *fetch) RoundTrip(r *http.Request) (*http.Response, error) {
	if f.requests = append(f.requests, r); len(f.requests) > 200 {
		panic("the download does not end")
	}
	next := f.servers[r.URL.Host]
	if len(next) > 1 {
		f.servers[r.URL.Host] = next[1:]
	}
	resp, err := next[0].RoundTrip(r)
	if err == nil {
		if body, ok := resp.Body.(*source); ok {
			f.bodies = append(f.bodies, body)
		}
	}
	return resp, err
}

// run downloads the file through a group with the endpoint a, and b and c if these have responses.
func (f *fetch) run(t *testing.T) *fetch {
	urls := slices.DeleteFunc([]string{"http://a", "http://b", "http://c"}, func(u string) bool { return f.servers[urlOf(u).Host] == nil })
	var c failover.Config
	c, f.log = configOf(urls...)
	f.group = groupWith(t, "svc", c)
	req := getOf("http://a/file")
	configure := func(_ string, tr *Transport) {
		tr.Resume, tr.StallTimeout = true, 30*sec
		if f.prepare != nil {
			f.prepare(tr, req)
		}
	}
	var via http.RoundTripper = with(NewTransport(f.group, f), func(tr *Transport) { configure("", tr) })
	if f.perHost {
		p, _ := NewPerHost(PerHostConfig{Base: f, Groups: map[string]*failover.Group{"a": f.group}, Configure: configure})
		defer p.Close()
		via = p
	}
	resp, err := (&http.Client{Transport: via}).Do(req)
	if err != nil {
		t.Fatal(err)
	}
	f.took = timeOf(func() {
		got, err := io.ReadAll(resp.Body)
		f.got, f.err = string(got), err
	})
	resp.Body.Close()
	if !strings.HasPrefix(fileText, f.got) || f.err == nil && f.got != fileText || errors.Is(f.err, io.EOF) {
		t.Errorf("%d bytes are wrong, or do not suit the error %v", len(f.got), f.err)
	}
	if slices.ContainsFunc(f.bodies, func(b *source) bool { return b.closes.Load() == 0 }) {
		t.Errorf("a body is still open after the error %v", f.err)
	}
	return f
}

func fetchFrom(t *testing.T, a ...http.RoundTripper) *fetch {
	return (&fetch{servers: map[string]turns{"a": a}}).run(t)
}

// hosts returns the hosts of the requests in their order.
func (f *fetch) hosts() (hosts string) {
	for _, r := range f.requests {
		hosts += r.URL.Host
	}
	return hosts
}

// reason returns why the download could not be resumed, or else its error.
func (f *fetch) reason() string {
	text := fmt.Sprint(f.err)
	if _, reason, found := strings.Cut(text, "cannot be resumed: "); found {
		return strings.TrimSuffix(reason, ")")
	}
	return text
}

func (f *fetch) outcome() []any { return list(f.hosts(), f.reason()) }

const noProgress = "it keeps breaking without progress"

func TestHowADownloadContinues(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		cut, whole, size := breaksAt(100*kib), filePart{}, len(fileText)
		of := func(a ...http.RoundTripper) []any { return fetchFrom(t, a...).outcome() }
		second := fetchFrom(t, cut, whole).requests[1].Header
		stuck := fetchFrom(t, cut)
		shortRange := fetchFrom(t, cut, filePart{endsAt: 200 * kib}, responding(404))
		status, _ := errors.AsType[*StatusError](shortRange.err)
		return []rule{
			{"a complete one needs no continuation", of(whole), list("a", nil)},
			{"it asks for the last kibibyte again", list(second.Get("Range"), second.Get("If-Range")), list(fmt.Sprintf("bytes=%d-", 99*kib), `"1"`)},
			{"one that always breaks at 100 KiB ends", stuck.outcome(), list("aaaaaa", noProgress)},
			{"that takes 5 to 11 s", stuck.took > 5*sec && stuck.took < 11*sec, true},
			{"its error has the cause", errors.Is(stuck.err, errBroken), true},
			{"the first continuation follows at once", fetchFrom(t, cut, whole).took, "0s"},
			{"64 KiB are progress", of(cut, cut, cut, cut, cut, breaksAt(164*kib), whole), list("aaaaaaa", nil)},
			{"less is not", of(cut, cut, cut, cut, cut, breaksAt(164*kib-1), whole), list("aaaaaa", noProgress)},
			{"an early end is a break", fetchFrom(t, filePart{breaksAt: kib, quiet: true}).outcome(), list("aaaaaa", noProgress)},
			{"so is one in the overlap", of(cut, filePart{breaksAt: 99 * kib, quiet: true}), list("aaaaaa", noProgress)},
			{"a stall is a break", fetchFrom(t, filePart{breaksAt: kib, stalls: true}, whole).took, 30 * sec},
			{"the server must confirm the end", of(breaksAt(size), whole), list("aa", nil)},
			{"short ranges need no delay", fetchFrom(t, cut, filePart{endsAt: 101 * kib}, filePart{endsAt: 102 * kib}, whole).took, "0s"},
			{"the file is incomplete after one", list(errors.Is(shortRange.err, io.ErrUnexpectedEOF), status), list(true, &StatusError{404})},
			{"a range may begin earlier", of(cut, filePart{shift: -5 * kib}), list("aa", nil)},
			{"it may break before the overlap", of(cut, filePart{shift: -5 * kib, breaksAt: 95 * kib}, whole), list("aaa", nil)},
			{"it may have no overlap", of(cut, filePart{shift: kib}), list("aa", nil)},
			{"it must leave no gap", of(cut, filePart{shift: kib + 1}), list("aa", "the server has sent another range")},
			{"it must not be too long", of(cut, filePart{endsAt: 200 * kib, breaksAt: 200*kib + 1}), list("aa", "failoverhttp: the continuation of the download is longer than its range")},
			{"the ETag must stay", of(cut, filePart{etag: `"2"`}), list("aa", "the ETag has changed")},
			{"so must the content", of(cut, filePart{text: strings.Repeat("x", size)}), list("aa", "the content differs although its validator is the same")},
			{"a weak ETag allows none", of(filePart{etag: `W/"1"`, breaksAt: kib}), list("a", "the response has no strong ETag")},
			{"such a download may be complete", of(filePart{etag: `W/"1"`}), list("a", nil)},
			{"a hang ends after StallTimeout", fetchFrom(t, cut, sender(hanging), whole).took/sec == 30, true},
		}
	})
}

func TestWhichResponsesCanBeResumed(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		type change = func(*http.Request, *http.Response)
		of := func(changes ...change) string {
			req, resp := getOf("http://a"), responseOf(200, "ETag", `"1"`)
			resp.ContentLength = 1
			for _, apply := range changes {
				apply(req, resp)
			}
			transportOf(t, "http://a").Only("a").makeResumable(req, resp)
			d, ok := resp.Body.(*download)
			if !ok {
				return "no download"
			}
			defer d.Close()
			if d.unfit != nil {
				return "unfit"
			}
			return cmp.Or(d.content.modified, d.content.etag)
		}
		request := func(f func(*http.Request)) change { return func(r *http.Request, _ *http.Response) { f(r) } }
		response := func(f func(*http.Response)) change { return func(_ *http.Request, r *http.Response) { f(r) } }
		header := func(pairs ...string) change {
			return response(func(r *http.Response) { r.Header = headerOf(pairs...) })
		}
		const earlier, later = "Fri, 01 Jan 1999 00:00:00 GMT", "Fri, 01 Jan 1999 00:00:01 GMT"
		return []rule{
			{"a GET with a strong ETag", of(request(func(r *http.Request) { r.Method, r.Body = "", http.NoBody })), `"1"`},
			{"one with an old date", of(header("Last-Modified", earlier, "Date", later)), earlier},
			{"not with a date of this second", of(header("Last-Modified", later, "Date", later)), "unfit"},
			{"not with only one of the dates", list(of(header("Last-Modified", earlier)), of(header("Date", later))), list("unfit", "unfit")},
			{"not with a weak ETag", of(header("ETag", `W/"1"`, "Last-Modified", earlier, "Date", later)), "unfit"},
			{"not without ranges", of(header("ETag", `"1"`, "Accept-Ranges", "None")), "unfit"},
			{"not with a request body", of(request(func(r *http.Request) { r.Body = new(source) })), "unfit"},
			{"not after decompression", of(response(func(r *http.Response) { r.Uncompressed = true })), "unfit"},
			{"not without a length", of(response(func(r *http.Response) { r.ContentLength = -1 })), "unfit"},
			{"not with a trailer", of(response(func(r *http.Response) { r.Trailer = headerOf("Sum", "") })), "unfit"},
			{"a POST is no download", of(request(func(r *http.Request) { r.Method = http.MethodPost })), "no download"},
			{"nor is a range", of(request(func(r *http.Request) { r.Header.Set("Range", "bytes=1-") })), "no download"},
			{"nor another status", of(response(func(r *http.Response) { r.StatusCode = 404 })), "no download"},
			{"nor an empty file", of(response(func(r *http.Response) { r.ContentLength = 0 })), "no download"},
			{"nor a request for another host", of(request(func(r *http.Request) { r.URL.Host = "other" })), "no download"},
			{"a range may have one byte", parseContentRange("bytes 0-0/1", 1), byteRange{0, 1}},
			{"it must not be reversed", parseContentRange("bytes 1-0/9", 9), byteRange{}},
		}
	})
}

func TestWhichEndpointContinuesADownload(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		cut, whole, other := breaksAt(100*kib), filePart{}, filePart{etag: `"2"`}
		among := func(a, b turns) *fetch { return (&fetch{servers: map[string]turns{"a": a, "b": b}}).run(t) }
		cuts := func(f *fetch) (n int) {
			for _, err := range f.log.errors() {
				if errors.Is(err, errBroken) || errors.Is(err, retry.ErrStalled) {
					n++
				}
			}
			return n
		}
		failed := func(f *fetch) uint64 { time.Sleep(sec); return f.group.Status().Calls.Failed }
		down := slices.Repeat(turns{responding(503)}, 8)
		excluded := func(endpoints string) []string {
			var p resumeBackoff
			for _, e := range strings.Split(endpoints, "") {
				p.next(strings.ToLower(e), p.resumedAt+int64(strings.Count("AB", e)))
			}
			return p.excluded
		}
		return []rule{
			{"another one after a break", among(turns{cut}, turns{whole}).outcome(), list("ab", nil)},
			{"the same one after a short range", among(turns{cut}, turns{filePart{endsAt: 200 * kib}, whole}).outcome(), list("abb", nil)},
			{"the first one if the other has another file", among(turns{cut, whole}, turns{other}).outcome(), list("aba", nil)},
			{"none if both have", among(turns{cut, other}, turns{other}).outcome(), list("aba", "the ETag has changed")},
			{"the download waits for the one with the file", among(slices.Concat(turns{cut}, down, turns{whole}), turns{other}).reason(), nil},
			{"it does not wait for ever", among(turns{cut, responding(503)}, turns{other}).took <= 16*sec, true},
			{"nor does it wait twice for the only one", fetchFrom(t, cut, responding(503)).took <= 11*sec, true},
			{"one that adds no byte twice is excluded", list(excluded("ab"), excluded("abb")), "[[] [b]]"},
			{"the source of the content is not", list(excluded("aaa"), excluded("aBbb")), "[[] []]"},
			{"a new byte ends that", excluded("abbA"), "[]"},
			{"a cut counts if another endpoint completes the file", cuts(among(turns{cut}, turns{whole})), 1},
			{"it does not if the same one does", cuts(fetchFrom(t, cut, whole)), 0},
			{"the last one counts if the download fails", cuts(fetchFrom(t, cut)), 1},
			{"a stall counts at once", cuts(fetchFrom(t, filePart{breaksAt: kib, stalls: true}, whole)), 1},
			{"a cut that cannot be resumed counts once", cuts(fetchFrom(t, filePart{etag: `W/"1"`, breaksAt: kib})), 1},
			{"only a failed download is a failed call", list(failed(fetchFrom(t, cut, responding(404))), failed(fetchFrom(t, cut, whole))), list(1, 0)},
		}
	})
}

func TestCallerThatLeavesADownload(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		of := func(change func(*http.Request), a ...http.RoundTripper) *fetch {
			return (&fetch{servers: map[string]turns{"a": a}, prepare: func(_ *Transport, r *http.Request) { change(r) }}).run(t)
		}
		cancelAfter := func(d time.Duration) func(*http.Request) {
			return func(r *http.Request) {
				ctx, cancel := context.WithCancel(t.Context())
				time.AfterFunc(d, cancel)
				*r = *r.WithContext(ctx)
			}
		}
		byChannel := func(r *http.Request) { r.Cancel = closedAfter(3 * sec) }
		deadline := func(r *http.Request) { *r = *r.WithContext(contextFor(t, sec)) }
		cut := breaksAt(100 * kib)
		inDelay := of(cancelAfter(3*sec), cut)
		time.Sleep(sec)
		return []rule{
			{"it ends a delay", list(inDelay.took, inDelay.reason()), list(3*sec, context.Canceled)},
			{"that is no failed call", inDelay.group.Status().Calls.Failed, 0},
			{"Request.Cancel ends a delay too", of(byChannel, cut).took, 3 * sec},
			{"it causes no continuation", of(cancelAfter(sec), filePart{breaksAt: kib, stalls: true}).outcome(), list("a", "use of closed network connection")},
			{"it ends one", of(cancelAfter(sec), cut, sender(hanging)).took, sec},
			{"a deadline shortens the delays", of(deadline, cut).outcome(), list("aaaaaa", noProgress)},
		}
	})
}

func TestDownloadAfterARedirect(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		cut, whole, link := breaksAt(100*kib), filePart{}, redirectTo("http://m/link")
		mirrored := func(a turns, m ...http.RoundTripper) *fetch { return &fetch{servers: map[string]turns{"a": a, "m": m}} }
		of := func(m ...http.RoundTripper) *fetch { return mirrored(turns{link}, m...).run(t) }
		only := func(f *fetch) { f.prepare = func(tr *Transport, _ *http.Request) { tr.Only("a") } }
		failFast := func(f *fetch) {
			f.prepare = func(_ *Transport, r *http.Request) { *r = *r.WithContext(retry.WithFailFast(t.Context())) }
		}
		perHost := func(f *fetch) { f.perHost = true }
		unreachable := sender(func(*http.Request) (*http.Response, error) { return nil, errNoRoute })
		gone := of(cut, responding(503))
		return []rule{
			{"it continues at the link", of(cut, whole).outcome(), list("amm", nil)},
			{"so it does with Only", with(mirrored(turns{link}, cut, whole), only).run(t).outcome(), list("amm", nil)},
			{"an expired link is renewed", of(cut, responding(403), whole).outcome(), list("ammam", nil)},
			{"so it is with a PerHost", with(mirrored(turns{link}, cut, responding(403), whole), perHost).run(t).outcome(), list("ammam", nil)},
			{"the new link is kept", mirrored(turns{link, redirectTo("http://m/new")}, cut, responding(403), breaksAt(200*kib), whole).run(t).requests[5].URL.Path, "/new"},
			{"it is renewed only once", of(cut, responding(403)).outcome(), list("ammam", "HTTP status 403 Forbidden")},
			{"a mirror that restarts is awaited", of(cut, unreachable, unreachable, responding(503), responding(503), whole).outcome(), list("ammammamm", nil)},
			{"so it is with Only", with(mirrored(turns{link}, cut, unreachable, unreachable, whole), only).run(t).reason(), nil},
			{"so it is if the link cannot be renewed", mirrored(turns{link, responding(404)}, cut, unreachable, whole).run(t).outcome(), list("ammam", nil)},
			{"so it is if only the new link leads to it", of(cut, responding(403), unreachable, whole).outcome(), list("ammamm", nil)},
			{"the wait is limited", list(gone.took > 10*sec && gone.took <= 15*sec, gone.reason()), list(true, "HTTP status 503 Service Unavailable")},
			{"it follows Retry-After", of(cut, responding(503), responding(503, "Retry-After", "3"), whole).took, 3 * sec},
			{"a call that fails fast does not wait", with(mirrored(turns{link}, cut, unreachable), failFast).run(t).took, "0s"},
			{"a stall at the mirror is a break", of(filePart{breaksAt: kib, stalls: true}, whole).took, 30 * sec},
			{"a hang there is a stall", of(cut, sender(hanging)).reason(), retry.ErrStalled},
			{"a continuation may be redirected", fetchFrom(t, cut, redirectTo("/new"), whole).outcome(), list("aaa", nil)},
			{"not in a loop", fetchFrom(t, cut, redirectTo("/new")).outcome(), list(strings.Repeat("a", 12), "it is redirected too often")},
			{"nor to a first mirror", mirrored(turns{cut, link}, whole).run(t).outcome(), list("aa", "HTTP status 302 Found, which is not followed; see Transport.ResumeRedirect")},
		}
	})
}

func TestRedirectsThatAContinuationFollows(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		first := func() *http.Request {
			return getOf("https://a/file", "Accept", "x", "Authorization", "a", "Cookie", "a")
		}
		onlyN := func(to *url.URL) bool { return to.Host == "n" }
		// follow returns the headers with which a redirect of the first request is followed, or nil.
		follow := func(code int, location string, earlier ...*http.Request) any {
			c := newRedirectChain(append([]*http.Request{first()}, earlier...))
			if next := c.follow(first(), responseOf(code, "Location", location), onlyN); next != nil {
				return next.Header
			}
			return nil
		}
		mirror := func(scheme, key string) *http.Request { return getOf(scheme+"://m/link", "Key", key) }
		repeated := func(change func(*http.Request)) string {
			return newRedirectChain([]*http.Request{with(first(), change), mirror("https", "")}).first.URL.Host
		}
		tr := transportOf(t, "http://a")
		visible := func(tr, marker *Transport) int {
			from := first()
			if marker != nil {
				from = marker.markOutside(from)
			}
			return len(tr.requestsLeadingTo(with(mirror("https", ""), func(r *http.Request) { r.Response = &http.Response{Request: from} })))
		}
		ofPerHost := func() *Transport { return &Transport{perHost: true} }
		return []rule{
			{"another path gets the headers without cookies", follow(307, "/new"), headerOf("Accept", "x", "Authorization", "a")},
			{"an earlier redirect shows which it may get", follow(301, "/new", getOf("https://a/old", "Accept", "y", "Cookie", "b", "Referer", "r")), headerOf("Accept", "y", "Cookie", "b")},
			{"a known mirror gets those of its last request", follow(302, "https://m/new", mirror("https", "1"), mirror("https", "2")), headerOf("Key", "2")},
			{"a new mirror gets no credentials", follow(303, "https://n/new", mirror("http", "1")), headerOf("Accept", "x")},
			{"it may be the first mirror", follow(308, "https://n/new"), headerOf("Accept", "x")},
			{"the program must allow it", follow(302, "https://o/new", mirror("https", "1")), nil},
			{"a known server must not lose TLS", list(follow(302, "http://m/new", mirror("https", "1")), follow(302, "http://a/new")), list(nil, nil)},
			{"these are no redirects", list(follow(304, "/new"), follow(302, ""), follow(302, "%")), list(nil, nil, nil)},
			{"a GET may be repeated for a new link", repeated(func(r *http.Request) { r.Body = http.NoBody }), "a"},
			{"other requests may not", list(repeated(func(r *http.Request) { r.Method = http.MethodPost }), repeated(func(r *http.Request) { r.Body = new(source) })), list("m", "m")},
			{"a transport may repeat its own requests", list(visible(tr, nil), visible(tr, tr), visible(ofPerHost(), ofPerHost())), list(2, 2, 2)},
			{"it may not repeat another's", list(visible(tr, new(Transport)), visible(tr, ofPerHost()), visible(ofPerHost(), tr)), list(1, 1, 1)},
		}
	})
}
