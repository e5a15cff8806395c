package failoverhttp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/attempts/httpheader"
	"github.com/murmuration-go/murmuration/retry"
)

// trip is one RoundTrip for http://svc/, with an opaque base.
type trip struct {
	config    failover.Config
	configure []func(*Transport)
	req       *http.Request

	log   *journal
	group *failover.Group
	sent  []*http.Request
	resp  *http.Response
	err   error
	took  time.Duration
}

type tripChange = func(*trip)

func onTransport(f func(*Transport)) tripChange {
	return func(p *trip) { p.configure = append(p.configure, f) }
}

func onRequest(f func(*http.Request)) tripChange { return func(p *trip) { f(p.req) } }
func within(ctx context.Context) tripChange      { return func(p *trip) { p.req = p.req.WithContext(ctx) } }
func attemptsOf(n int) tripChange                { return func(p *trip) { p.config.Retry.MaxAttempts = n } }
func timeoutOfASecond(p *trip)                   { p.config.Retry.AttemptTimeout = sec }
func posting(p *trip)                            { p.req.Method = http.MethodPost }

func withStandby(p *trip) {
	p.config.Endpoints = append(p.config.Endpoints, failover.Endpoint{Name: "b", URL: "http://b", Priority: 1})
}

// tripOf makes the RoundTrip. The responses apply in turn, and the last one repeats.
func tripOf(t *testing.T, responses turns, changes ...tripChange) *trip {
	p := &trip{req: getOf("http://svc/")}
	p.config, p.log = configOf("http://a")
	p.group = groupWith(t, "svc", with(p, changes...).config)
	tr := NewTransport(p.group, sender(func(r *http.Request) (*http.Response, error) {
		p.sent = append(p.sent, r)
		return responses[min(len(p.sent), len(responses))-1].RoundTrip(r)
	}))
	p.took = timeOf(func() { p.resp, p.err = with(tr, p.configure...).RoundTrip(p.req) })
	return p
}

func returning(resp *http.Response, err error) sender {
	return func(*http.Request) (*http.Response, error) { return resp, err }
}

func withBody(code int, body io.ReadCloser) sender {
	return returning(&http.Response{StatusCode: code, Header: http.Header{}, Body: body, ContentLength: -1}, nil)
}

func panicOf(f func()) (value any) {
	defer func() { value = recover() }()
	f()
	return nil
}

func TestWhatTheBaseGets(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		ok, failThenOK := turns{responding(200)}, turns{responding(503), responding(200)}
		sends := func(responses turns, changes ...tripChange) int { return len(tripOf(t, responses, changes...).sent) }
		closes := func(p *trip) (all []bool) {
			for _, r := range p.sent {
				all = append(all, r.Close)
			}
			return all
		}
		closeNext := onTransport(func(tr *Transport) { tr.parsed(&failover.Endpoint{URL: "http://a"}).health.closeNext.Store(true) })
		signing := sender(func(r *http.Request) (*http.Response, error) {
			r.Header.Add("Signed", "1")
			return responseOf(503), nil
		})
		signed := func(changes ...tripChange) []any {
			p := tripOf(t, turns{signing}, append(changes, attemptsOf(2))...)
			return list(len(p.sent[0].Header["Signed"]), len(p.sent[1].Header["Signed"]))
		}
		withHeader := onRequest(func(r *http.Request) { r.Header.Set("Accept", "x") })
		resend := func(may bool) tripChange {
			return onTransport(func(tr *Transport) { tr.Resend = func(*http.Request) bool { return may } })
		}
		getBody := func(err error) tripChange {
			return onRequest(func(r *http.Request) {
				r.Body, r.GetBody = new(source), func() (io.ReadCloser, error) { return new(source), err }
			})
		}
		repetition, _ := tripOf(t, ok, getBody(nil)).sent[0].GetBody()
		_, watched := repetition.(*requestBody)
		unsendable := turns{returning(nil, errNoServerName)}
		login := func(p *trip) {
			withStandby(p)
			p.config.Endpoints[1].URL, p.req = "http://u:p@b/KEY2", getOf("http://u:p@b/KEY2", "Authorization", "x")
		}
		nested := func(e failover.Endpoint, internal bool) (got []any) {
			tr := NewTransport(groupOf(t, ""), sender(func(r *http.Request) (*http.Response, error) {
				h, _ := handoffOf(r)
				got = list(h.host, r.Header.Get(httpheader.Timeout) != "", h.routed)
				return responseOf(200), nil
			}))
			x := &exchange{t: tr, group: tr.group, req: getOf("http://a"), ctx: t.Context(), outer: &handoff{host: "outer", internal: internal}}
			x.attempt(contextFor(t, sec), e)
			return got
		}
		return []rule{
			{"the endpoint's Host", tripOf(t, ok).sent[0].Host, "a"},
			{"the caller's own Host instead", tripOf(t, ok, onRequest(func(r *http.Request) { r.Host = "own" })).sent[0].Host, "own"},
			{"no login of another endpoint", tripOf(t, ok, login).sent[0].Header, http.Header{}},
			{"headers that no earlier attempt has changed", list(signed(), signed(withHeader)), "[[1 1] [1 1]]"},
			{"not the caller's own headers", len(tripOf(t, turns{signing}, withHeader, attemptsOf(1)).req.Header), 1},
			{"a request for a new connection after a 503", closes(tripOf(t, failThenOK)), "[false true]"},
			{"one after a timeout, once", closes(tripOf(t, turns{returning(nil, io.EOF), responding(200)}, closeNext)), "[true false]"},
			{"a GetBody whose bodies are watched", watched, true},
			{"no retry if GetBody fails", sends(failThenOK, getBody(errBroken)), 1},
			{"a POST that counts as unrepeatable", list(attempts.Of(tripOf(t, ok, posting).sent[0].Context()).MayRepeat(), attempts.Of(tripOf(t, ok).sent[0].Context()).MayRepeat()), list(false, true)},
			{"so does a stream", attempts.Of(tripOf(t, ok, onRequest(func(r *http.Request) { r.Body = new(source) })).sent[0].Context()).MayRepeat(), false},
			{"a POST again only if Resend allows it", list(sends(failThenOK, posting, resend(false)), sends(failThenOK, posting, resend(true))), list(1, 2)},
			{"WithResend allows it too", sends(failThenOK, posting, within(WithResend(t.Context()))), 2},
			{"no retry for a status that FailStatus passes", sends(turns{responding(401)}, onTransport(func(tr *Transport) { tr.FailStatus = func(int) bool { return false } })), 1},
			{"an unprocessed request ten times", sends(unsendable), maxSendsSingleEndpoint},
			{"three times at each of several endpoints", sends(unsendable, withStandby), 2 * maxSendsWithFailover},
			{"these sends back off", tripOf(t, unsendable).took > 0, true},
			{"they end with the call", sends(unsendable, within(contextFor(t, time.Nanosecond))) < maxSendsSingleEndpoint, true},
			{"a nested call has the outer endpoint", list(nested(failover.Endpoint{}, true), nested(failover.Endpoint{}, false)), "[[outer true false] [outer false false]]"},
			{"it may trust that itself", nested(failover.Endpoint{Internal: true}, false), "[outer true false]"},
			{"its own endpoint inherits nothing", nested(failover.Endpoint{URL: "http://b"}, true), "[ false true]"},
		}
	})
}

func TestWhatBecomesOfAnAttempt(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		// closed returns how often a body has been closed after a call whose base is made with it.
		closed := func(body *source, base func(*source) sender, changes ...tripChange) int32 {
			panicOf(func() { tripOf(t, turns{base(body), responding(200)}, changes...) })
			synctest.Wait()
			return body.closes.Load()
		}
		status := func(code int) func(*source) sender { return func(s *source) sender { return withBody(code, s) } }
		withError := func(s *source) sender { return returning(&http.Response{Body: s}, errBroken) }
		late := func(s *source) sender {
			return func(r *http.Request) (*http.Response, error) { time.Sleep(2 * sec); return withBody(200, s)(r) }
		}
		inspecting := func(f func(*http.Response)) tripChange {
			return onTransport(func(tr *Transport) {
				tr.StallTimeout = sec
				tr.RetryResponse = func(r *http.Response) bool { f(r); return false }
			})
		}
		stalling := sender(func(r *http.Request) (*http.Response, error) {
			body := &source{delay: time.Hour}
			context.AfterFunc(r.Context(), func() { body.Close() })
			return withBody(200, body)(r)
		})
		reads := inspecting(func(r *http.Response) { io.ReadAll(r.Body) })
		ended := func(base sender, then func(io.ReadCloser)) bool {
			p := tripOf(t, turns{base}, timeoutOfASecond, attemptsOf(1))
			if p.err == nil {
				then(p.resp.Body)
			}
			return p.sent[0].Context().Err() != nil
		}
		keep := func(b io.ReadCloser) { t.Cleanup(func() { b.Close() }) }
		readAll := func(b io.ReadCloser) { io.ReadAll(b) }
		closeBody := func(b io.ReadCloser) { b.Close() }
		var seenByBase error
		tripOf(t, turns{sender(func(r *http.Request) (*http.Response, error) {
			httptrace.ContextClientTrace(r.Context())
			_, seenByBase = hanging(r)
			return nil, seenByBase
		})}, timeoutOfASecond, attemptsOf(1))
		cancelAfter := func(d time.Duration) tripChange {
			return onRequest(func(r *http.Request) { r.Cancel = closedAfter(d) })
		}
		pushback := turns{responding(503, "Retry-After", "3")}
		expired := func(ctx context.Context) uint64 {
			p := tripOf(t, turns{withBody(200, &source{delay: 2 * sec, err: errBroken})}, within(ctx))
			readAll(p.resp.Body)
			time.Sleep(sec)
			return p.group.Status().Calls.Failed
		}
		leaving, leave := context.WithCancel(contextFor(t, time.Hour))
		defer time.AfterFunc(sec, leave).Stop()
		leftEarly := expired(leaving)
		replayWarnings := func(code int, changes ...tripChange) int {
			spending := sender(func(r *http.Request) (*http.Response, error) { io.ReadAll(r.Body); return responseOf(code), nil })
			stream := onRequest(func(r *http.Request) { r.Body = &source{text: "body"} })
			return tripOf(t, turns{spending}, append(changes, posting, stream)...).log.logged("was not retried in spite of")
		}
		resend := within(WithResend(t.Context()))
		return []rule{
			{"the body of a retried response is closed once", closed(new(source), status(503)), 1},
			{"so is one that comes with an error", closed(new(source), withError), 1},
			{"so is one that comes after the timeout", closed(new(source), late, timeoutOfASecond), 1},
			{"that response counts as a timeout", errors.Is(tripOf(t, turns{late(new(source))}, timeoutOfASecond, attemptsOf(1)).err, context.DeadlineExceeded), true},
			{"so is one whose callback panics", closed(new(source), status(200), inspecting(func(*http.Response) { panic("callback") })), 1},
			{"the caller's is not", closed(new(source), status(200)), 0},
			{"a stall in a callback is retried", len(tripOf(t, turns{stalling, responding(200)}, reads).sent), 2},
			{"a base without a result is not", len(tripOf(t, turns{returning(nil, nil)}).sent), 1},
			{"its error blames the base", strings.Contains(fmt.Sprint(tripOf(t, turns{returning(nil, nil)}).err), "neither a response nor an error"), true},
			{"a response without a body stays so", tripOf(t, turns{responding(200)}).resp.Body == http.NoBody, true},
			{"its context lasts as long as the body", ended(withBody(200, new(source)), keep), false},
			{"it ends with the body", list(ended(withBody(200, new(source)), readAll), ended(withBody(200, new(source)), closeBody)), list(true, true)},
			{"it ends with an error", ended(returning(nil, errBroken), nil), true},
			{"an upgraded connection outlasts its EOF", list(ended(withBody(101, new(source)), readAll), ended(withBody(101, new(source)), closeBody)), list(false, true)},
			{"the base sees its timeout as a deadline", seenByBase, context.DeadlineExceeded},
			{"a deadline during the body fails the call", list(expired(contextFor(t, sec)), leftEarly), list(1, 0)},
			{"Request.Cancel ends a backoff", tripOf(t, pushback, cancelAfter(sec)).took, sec},
			{"a request that it has ended is sent once", len(tripOf(t, pushback, cancelAfter(0)).sent), 1},
			{"a spent body that prevents a retry is logged", replayWarnings(503, resend), 1},
			{"it is not if there would be none", list(replayWarnings(503), replayWarnings(507, resend)), list(0, 0)},
			{"an error is no download", errors.Is(tripOf(t, turns{returning(nil, errBroken)}, attemptsOf(1), onTransport(func(tr *Transport) { tr.Resume = true })).err, errBroken), true},
		}
	})
}

// idleCounter is a base that counts the calls of CloseIdleConnections.
type idleCounter struct {
	sender
	calls int
}

func (c *idleCounter) CloseIdleConnections() { c.calls++ }

func TestSetupOfATransport(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		logged := func(url string) int {
			c, log := configOf(url)
			NewTransport(groupWith(t, "svc", c), responding(200))
			return log.logged("will fail because of its URL")
		}
		checks := make(chan string, 1)
		c, _ := configOf("http://a", "http://b")
		c.HealthCheck = HealthCheck("/up")
		g := groupWith(t, "svc", c)
		NewTransport(g, sender(func(r *http.Request) (*http.Response, error) {
			select {
			case checks <- r.URL.Path:
			default:
			}
			return responseOf(200), nil
		}))
		time.Sleep(time.Minute)
		g.Close()
		closedThrough := func(wrap func(http.RoundTripper) http.RoundTripper) int {
			base := new(idleCounter)
			NewTransport(groupOf(t, ""), wrap(base)).CloseIdleConnections()
			return base.calls
		}
		wrapped := func(base http.RoundTripper) http.RoundTripper {
			return Wrap(base, func(next http.RoundTripper) http.RoundTripper { return sender(next.RoundTrip) })
		}
		called := transportOf(t, "")
		called.RoundTrip(getOf("https://svc/x"))
		return []rule{
			{"it needs a group", panicOf(func() { NewTransport(nil, nil) }), "failoverhttp: NewTransport got no group; make one with failover.New"},
			{"Only needs valid hosts", list(panicOf(func() { new(Transport).Only() }) != nil, panicOf(func() { new(Transport).Only("a/b") }) != nil), list(true, true)},
			{"an unusable endpoint is logged", list(logged("http://a"), logged("ftp://a")), list(0, 1)},
			{"it sends the group's health checks", len(checks), 1},
			{"its first call completes their URL", called.sendCheck(t.Context(), checkOf("", "/up")), nil},
			{"it closes idle connections through Wrap", closedThrough(wrapped), 1},
			{"it does so through a replaced default", closedThrough(func(base http.RoundTripper) http.RoundTripper { return &nameFallback{current: base} }), 1},
		}
	})
}

func TestTransportsOfAPerHost(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		create := func(c PerHostConfig) *PerHost {
			if c.Base == nil {
				c.Base = responding(200)
			}
			p, err := NewPerHost(c)
			if err != nil {
				return nil
			}
			t.Cleanup(func() { p.Close() })
			return p
		}
		listed := func() *PerHost { return create(PerHostConfig{Hosts: map[string]failover.Config{"a": {}}}) }
		call := func(rt http.RoundTripper, url string) error {
			_, err := rt.RoundTrip(getOf(url))
			return err
		}
		hostsKept := func(p *PerHost, via http.RoundTripper, url string) int {
			call(via, url)
			return len(p.cache.all())
		}
		inner, outer := create(PerHostConfig{}), create(PerHostConfig{Base: transportOf(t, "").Only("a")})
		other := create(PerHostConfig{})
		unnamed := func(c failover.Config) []any {
			made := 0
			c.Hooks.Made = func(*failover.Group) { made++ }
			tr, _ := (&PerHostConfig{Base: responding(200), Default: c}).transportFor(origin{"a", "443"}, false)
			defer tr.group.Close()
			return list(tr.group.Service(), made)
		}
		claims := func(base http.RoundTripper) int32 {
			tr := with(NewTransport(groupOf(t, ""), base), forAnyHost)
			tr.claims.Store(claimsAll)
			tr.claimant.Store(tr)
			call(tr, "http://a")
			return tr.claims.Load()
		}
		learned := with(NewTransport(groupOf(t, ""), sender(serviceAt(t, "inner", "").RoundTrip)), forAnyHost)
		call(learned, "http://a")
		promoted := create(PerHostConfig{})
		for i := range earlyNames {
			promoted.cache.named[origin{name: fmt.Sprint(i)}] = true
		}
		for range busyRequests {
			call(promoted, "https://a")
		}
		return []rule{
			{"a listed host has its group at once", listed().Group(getOf("https://a")).Service(), "a"},
			{"Close closes that", call(with(listed(), func(p *PerHost) { p.Close() }), "https://a"), failover.ErrClosed},
			{"its Transport serves no other host", listed().fixed[origin{name: "a"}].serves(urlOf("https://b")), false},
			{"the hosts cannot share a budget", create(PerHostConfig{Default: failover.Config{Retry: retry.Policy{Budget: new(retry.Budget)}}}) == nil, true},
			{"their settings must be valid", list(create(PerHostConfig{MaxHosts: -1}) == nil, create(PerHostConfig{Default: failover.Config{Retry: retry.Policy{BaseDelay: time.Hour, MaxDelay: sec}}}) == nil), list(true, true)},
			{"another scheme gets no state", hostsKept(other, other, "ftp://a"), 0},
			{"nor does a host that is guarded above", hostsKept(inner, NewTransport(groupOf(t, "http://a"), inner), "http://svc"), 0},
			{"nor one that is guarded below", hostsKept(outer, outer, "http://a"), 0},
			{"a host without a name is not announced", unnamed(failover.Config{}), list(otherHosts, 0)},
			{"its state is freed when it gets one", len(promoted.cache.inUse), 1},
			{"it learns that a hidden transport guards a host", list(learned.claims.Load(), learned.claimant.Load() != nil), list(claimsAll, true)},
			{"it notices if that stops", list(claims(sender(serviceAt(t, "inner", "").RoundTrip)), claims(responding(200))), list(claimsAll, claimsSome)},
		}
	})
}
