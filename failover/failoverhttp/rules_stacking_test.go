package failoverhttp

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/base/httpstack"
	"github.com/murmuration-go/murmuration/retry"
)

// handedOff returns a request as the base of h.from gets it.
func handedOff(h *handoff, r *http.Request) *http.Request {
	h.Context, h.sent = r.Context(), r
	return r.WithContext(h)
}

func serviceAt(t *testing.T, service string, urls ...string) *Transport {
	c, _ := configOf(urls...)
	return NewTransport(groupWith(t, service, c), responding(200))
}

func forAnyHost(tr *Transport) { tr.anyHost = true }

func TestWhichOfTwoTransportsGuards(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		guard := func(outer, inner *Transport, routed bool, host string) string {
			h := &handoff{from: outer, routed: routed, trace: traceOf(t)}
			switch {
			case inner.guardOf(handedOff(h, getOf("http://"+host))) != nil:
				return "outer"
			case !h.trace.nested:
				return "inner, unnoticed"
			case h.claimedBy.Load() == inner:
				return "inner"
			}
			return "both"
		}
		outer := func() *Transport { return serviceAt(t, "outer", "http://a") }
		inner := func(url string) *Transport { return serviceAt(t, "inner", url) }
		h := &handoff{from: outer()}
		own := getOf("http://tokens").WithContext(handedOff(h, getOf("http://a")).Context())
		below := func(base http.RoundTripper) bool {
			return transportBelow(base, getOf("http://a"), origin{"a", "80"}) != nil
		}
		perHost := func(host string) *PerHost {
			p, _ := NewPerHost(PerHostConfig{Base: responding(200), Groups: map[string]*failover.Group{host: groupOf(t, "")}})
			return p
		}
		return []rule{
			{"the outer one at its endpoint", guard(outer(), inner("http://b"), true, "a"), "outer"},
			{"both if that is the name of the inner service", guard(outer(), inner("http://b"), true, "inner"), "both"},
			{"both if the inner one lists it", guard(outer(), inner("http://b").Only("a"), true, "a"), "both"},
			{"the outer one if it is the inner endpoint too", guard(outer(), inner("http://a").Only("a"), true, "a"), "outer"},
			{"the outer one if it lists it too", guard(outer().Only("a"), inner("http://b").Only("a"), true, "a"), "outer"},
			{"the outer one of the same service", guard(inner("http://a"), inner("http://b"), true, "inner"), "outer"},
			{"the inner one if only it has endpoints", guard(outer(), inner("http://b"), false, "a"), "inner"},
			{"the outer one if neither has any", guard(outer(), inner(""), false, "a"), "outer"},
			{"the inner one if the outer is for any host", guard(with(outer(), forAnyHost), inner(""), false, "a"), "inner"},
			{"the outer one if both are", guard(with(outer(), forAnyHost), with(inner(""), forAnyHost), false, "a"), "outer"},
			{"a wrapper's own request is guarded separately", with(inner(""), forAnyHost).guardOf(own) == nil, true},
			{"a visible transport for the host is found", list(below(inner("")), below(perHost("a"))), list(true, true)},
			{"one for another host is not", list(below(inner("").Only("b")), below(perHost("b"))), list(false, false)},
		}
	})
}

func TestWhenAnInnerTransportAddsRetries(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		type change = func(h *handoff, inner *Transport)
		always := func(int) bool { return true }
		// The outer transport does not retry the request, which is a POST.
		adds := func(changes ...change) bool {
			outer, inner := serviceAt(t, "outer", "http://a"), serviceAt(t, "inner", "")
			h := &handoff{from: outer, call: &exchange{group: outer.group}}
			r := handedOff(h, with(getOf("http://a"), func(r *http.Request) { r.Method = http.MethodPost }))
			for _, apply := range changes {
				apply(h, inner)
			}
			return inner.wouldAddRetries(h, r)
		}
		resend := func(_ *handoff, inner *Transport) { inner.Resend = func(*http.Request) bool { return true } }
		resendStatus := func(_ *handoff, inner *Transport) { inner.ResendStatus = always }
		outerResends := func(h *handoff, _ *Transport) { h.call.idempotent = true }
		outerResendStatus := func(h *handoff, _ *Transport) { h.from.ResendStatus = always }
		single := func() *failover.Group {
			c, _ := configOf("")
			c.Retry.MaxAttempts = 1
			return groupWith(t, "single", c)
		}
		outerSingle := func(h *handoff, _ *Transport) { h.call.group = single() }
		byDefault := func(h *handoff, _ *Transport) { h.from.base = httpstack.OrDefault(nil) }
		meant := func(tr *Transport) bool { return tr.isMeantFor(urlOf("http://a/x")) }
		keeps := func(endpoint string) bool { return transportOf(t, endpoint).keepsPath(urlOf("http://a/x")) }
		wants := func(tr *Transport, code int) bool { return tr.wantsRetry(responseOf(code), code) }
		byResponse := &Transport{RetryResponse: func(r *http.Response) bool { return r.StatusCode != 204 }}
		return []rule{
			{"not without a setting", adds(), false},
			{"with Resend", adds(resend), true},
			{"with ResendStatus", adds(resendStatus), true},
			{"not if the outer one retries", list(adds(resend, outerResends), adds(resendStatus, outerResendStatus)), list(false, false)},
			{"unless that has one attempt", list(adds(resend, outerResends, outerSingle), adds(resendStatus, outerResendStatus, outerSingle)), list(true, true)},
			{"Resend allows more than its ResendStatus", adds(resend, outerResendStatus), true},
			{"not with one attempt", adds(resend, func(_ *handoff, inner *Transport) { inner.group = single() }), false},
			{"not in the same group", adds(resend, func(h *handoff, inner *Transport) { inner.group = h.from.group }), false},
			{"not to a health check", adds(resend, func(h *handoff, _ *Transport) { h.call = nil }), false},
			{"not by way of http.DefaultTransport", adds(resend, byDefault), false},
			{"a default behind the transport does not matter", isBehindDefault(NewTransport(groupOf(t, ""), nil)), false},
			{"its settings concern its endpoints and hosts", list(meant(transportOf(t, "http://a")), meant(transportOf(t, "http://b").Only("a"))), list(true, true)},
			{"those of a PerHost concern all", meant(with(transportOf(t, "http://b"), func(tr *Transport) { tr.perHost = true })), true},
			{"they concern no other service", meant(transportOf(t, "http://b")), false},
			{"a retry must keep the URL", list(keeps(""), keeps("http://a"), keeps("http://a/v1"), keeps("http://b")), list(true, true, false, false)},
			{"RetryStatus gets only errors", list(wants(&Transport{RetryStatus: always}, 399), wants(&Transport{RetryStatus: always}, 400)), list(false, true)},
			{"RetryResponse gets all but 101", list(wants(byResponse, 101), wants(byResponse, 200), wants(byResponse, 204)), list(false, true, false)},
		}
	})
}

func TestResponsesThatAnInnerTransportSelects(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		selected := func(endpoint, tag string, base sender, outerChooses bool) any {
			inner := with(transportOf(t, endpoint), func(tr *Transport) { tr.base, tr.RetryStatus = base, func(int) bool { return true } })
			h := &handoff{from: new(Transport)}
			if outerChooses {
				h.from.RetryResponse = func(*http.Response) bool { return false }
			}
			if _, err := inner.passOn(h, with(getOf("http://a"), func(r *http.Request) { r.Pattern = tag })); err != nil {
				return err
			}
			return h.retryWanted.Load()
		}
		return []rule{
			{"they are reported to the outer one", selected("http://a", "", responding(500), false), true},
			{"unless that has its own choice", selected("http://a", "", responding(500), true), false},
			{"those of another service are not", selected("http://b", "", responding(500), false), false},
			{"nor are those of a health check", selected("http://a", httpstack.HealthCheckTag, responding(500), false), false},
			{"there may be no response", list(selected("http://a", "", returning(nil, errBroken), false), selected("http://a", "", returning(nil, nil), false)), list(errBroken, false)},
		}
	})
}

func TestWhichPoolAWrappedRequestUses(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		base := new(http.Transport)
		base.DialContext = (&wire{status: func(int32, *http.Request) int { return 201 }}).transport(t).DialContext
		t.Cleanup(base.CloseIdleConnections)
		pool := func(host string, change func(*handoff)) any {
			h := &handoff{from: transportOf(t, "http://a"), pools: poolsFor(base), via: responding(200), trace: traceOf(t)}
			r := getOf("http://" + host).WithContext(handedOff(h, getOf("http://a")).Context())
			change(h)
			resp, err := poolSelector{base}.RoundTrip(r)
			if err != nil {
				return err
			}
			resp.Body.Close()
			return map[int]string{200: "chosen", 201: "base"}[resp.StatusCode] + map[bool]string{true: ", and arrives"}[h.trace.arrived]
		}
		plain, named := func(*handoff) {}, func(h *handoff) { h.host = "api.test" }
		late := new(source)
		poolSelector{base}.RoundTrip(handedOff(&handoff{pools: poolsFor(base), trace: traceOf(t)}, (&http.Request{URL: urlOf("http://a"), Body: late}).WithContext(expiredContext())))
		bottom := func(rt http.RoundTripper) []any {
			found, bare := bottomOf(withSelector(rt))
			return list(found == base, bare)
		}
		return []rule{
			{"an attempt uses the chosen one", pool("a", named), "chosen, and arrives"},
			{"so does a wrapper's own request", pool("tokens", plain), "chosen"},
			{"unless that would verify the wrong name", pool("tokens", named), "base"},
			{"a request that is no attempt uses the base", pool("a", func(h *handoff) { h.pools = nil }), "base"},
			{"so does one for the pools of another base", pool("a", func(h *handoff) { h.pools = poolsFor(new(http.Transport)) }), "base"},
			{"a late attempt is closed", late.closes.Load(), 1},
			{"a base is bare without a wrapper", bottom(base), list(true, true)},
			{"it is visible through Wrap", bottom(Wrap(base, func(next http.RoundTripper) http.RoundTripper { return sender(next.RoundTrip) })), list(true, false)},
			{"an opaque one hides it", bottom(sender(base.RoundTrip)), list(false, false)},
		}
	})
}

func TestHostsThatAPerHostRemembers(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		type step = func(*PerHost)
		after := func(maxHosts int, steps ...step) *PerHost {
			p, _ := NewPerHost(PerHostConfig{Base: responding(200), MaxHosts: maxHosts, IdleTimeout: 4 * sec})
			t.Cleanup(func() { p.Close() })
			return with(p, steps...)
		}
		known := func(p *PerHost) (hosts string) {
			for _, host := range "abcd" {
				if p.Group(getOf("https://"+string(host))) != nil {
					hosts += string(host)
				}
			}
			return hosts
		}
		call := func(hosts string) step {
			return func(p *PerHost) {
				for _, host := range hosts {
					p.RoundTrip(getOf("https://" + string(host)))
				}
			}
		}
		idle := func(d time.Duration) step { return func(*PerHost) { time.Sleep(d); synctest.Wait() } }
		var held *cachedHost
		hold := func(p *PerHost) { held, _ = p.cache.acquire(origin{"a", "443"}) }
		release := func(p *PerHost) { p.cache.release(held) }
		closeAll := func(p *PerHost) { p.Close() }
		heldIsClosed := func(*PerHost) bool {
			return errors.Is(held.transport.group.Do(t.Context(), func(context.Context, failover.Endpoint) error { return nil }), failover.ErrClosed)
		}
		nameAfter := func(named, calls int) string {
			p := after(0, func(p *PerHost) {
				for i := range named {
					p.cache.named[origin{name: fmt.Sprint(i)}] = true
				}
			})
			for range calls {
				call("a")(p)
			}
			return p.Group(getOf("https://a")).Service()
		}
		body := new(source)
		_, closedErr := after(0, closeAll).RoundTrip(with(getOf("https://a"), func(r *http.Request) { r.Body = body }))
		return []rule{
			{"a host stays for the idle timeout", known(after(0, call("a"), idle(4*sec))), "a"},
			{"it is then evicted", known(after(0, call("a"), idle(5*sec))), ""},
			{"a request renews it", known(after(0, call("aabb"), idle(3*sec), call("a"), idle(2*sec))), "a"},
			{"a request in flight keeps it", known(after(0, hold, idle(time.Minute))), "a"},
			{"the sweeps begin again", known(after(0, call("a"), idle(time.Minute), call("b"), idle(5*sec))), ""},
			{"a full cache keeps the hosts that were reused", known(after(3, call("abcbcd"))), "bcd"},
			{"it evicts one even if all were", len(known(after(2, call("ababc")))), 2},
			{"an eviction leaves the other places intact", known(after(3, call("abc"), idle(3*sec), call("bc"), idle(2*sec), call("da"), idle(time.Minute))), ""},
			{"an evicted host ends no call", heldIsClosed(after(1, hold, call("b"))), false},
			{"its last call closes it", heldIsClosed(after(1, hold, call("b"), release)), true},
			{"it is then forgotten", len(after(1, hold, call("b"), release).cache.inUse), 1},
			{"Close ends its calls", heldIsClosed(after(1, hold, call("b"), closeAll)), true},
			{"it forgets all hosts", known(after(0, call("ab"), closeAll)), ""},
			{"later requests fail", list(closedErr, body.closes.Load()), list(failover.ErrClosed, 1)},
			{"the first eight hosts get their names", list(nameAfter(earlyNames-1, 1), nameAfter(earlyNames, 1)), list("a", otherHosts)},
			{"a busy one gets its name too", list(nameAfter(earlyNames, busyRequests-1), nameAfter(earlyNames, busyRequests)), list(otherHosts, "a")},
			{"unless none is left", list(nameAfter(maxNames-1, busyRequests), nameAfter(maxNames, busyRequests)), list("a", otherHosts)},
		}
	})
}

func TestSettingsOfAPerHost(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		valid := func(c PerHostConfig) bool {
			p, err := NewPerHost(c)
			if err == nil {
				p.Close()
			}
			return err == nil
		}
		byDefault := func(c failover.Config) bool { return valid(PerHostConfig{Default: c}) }
		// idleAfterClose returns how many connections stay open after CloseIdleConnections.
		idleAfterClose := func(c PerHostConfig) int32 {
			w := new(wire)
			base := w.transport(t)
			c.Base, c.Configure = base, func(_ string, tr *Transport) { connect(t, tr.poolsOf(base).forChecks()) }
			p, _ := NewPerHost(c)
			defer p.Close()
			connect(t, p)
			p.CloseIdleConnections()
			return w.stillOpen()
		}
		w := new(wire)
		base := w.transport(t)
		tr := NewTransport(groupOf(t, ""), base)
		connect(t, tr.poolsOf(base).forChecks())
		connect(t, tr)
		tr.CloseIdleConnections()
		adds := func(c PerHostConfig, ctx context.Context) bool {
			p, _ := NewPerHost(c)
			return p.addsTo(&handoff{Context: ctx, call: &exchange{group: groupOf(t, "")}})
		}
		return []rule{
			{"Default cannot name a service", list(byDefault(failover.Config{Endpoints: []failover.Endpoint{{URL: "http://a"}}}), byDefault(failover.Config{ActivePassive: &failover.ActivePassive{TwoWay: true}})), list(false, false)},
			{"nor have a health check", byDefault(failover.Config{HealthCheck: HealthCheck("/")}), false},
			{"the idle timeout is at least a second", list(valid(PerHostConfig{IdleTimeout: sec}), valid(PerHostConfig{IdleTimeout: sec - 1})), list(true, false)},
			{"a host needs a group", valid(PerHostConfig{Groups: map[string]*failover.Group{"a": nil}}), false},
			{"its endpoints must suit HTTP", valid(PerHostConfig{Groups: map[string]*failover.Group{"a": groupOf(t, "ftp://a")}}), false},
			{"idle connections of all pools can be closed", list(idleAfterClose(PerHostConfig{}), idleAfterClose(PerHostConfig{Hosts: map[string]failover.Config{"a.test": {}}})), list(0, 0)},
			{"so can those of a Transport", w.stillOpen(), 0},
			{"the defaults add nothing to an outer transport", adds(PerHostConfig{}, t.Context()), false},
			{"unless that has one attempt", adds(PerHostConfig{}, retry.WithMaxAttempts(t.Context(), 1)), true},
			{"Configure may add something", adds(PerHostConfig{Configure: func(string, *Transport) {}}, t.Context()), true},
		}
	})
}
