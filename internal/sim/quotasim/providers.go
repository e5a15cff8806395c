package quotasim

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

// Provider describes an API provider and its callers.
type Provider struct {
	Name        string
	Limit       limits.Limit // the limit that the user configures; the zero Limit means none
	allowed     float64      // the true limit, per second
	make        func() *providerServer
	foreignRate float64 // calls per second by other users of the account
	tokens      bool
	cached      float64 // factor by which the callers overestimate the cost
	timeout     time.Duration
	latency     time.Duration // mean latency of a response
	from        time.Duration // when measurement begins; 0 means after a minute
}

const (
	sec  = time.Second
	min1 = time.Minute
)

// Providers returns all providers. Their limits are those in their names, multiplied by scale.
func Providers(scale float64) (l []*Provider) {
	per := func(count float64, per time.Duration) limits.Limit {
		return limits.Limit{Count: count * scale, Per: per}
	}
	add := func(name string, stated limits.Limit, allowed float64, of func() *providerServer, more ...func(*Provider)) {
		s := &Provider{Name: name, Limit: stated, allowed: allowed * scale, make: of, timeout: 5 * sec, latency: 200 * time.Millisecond}
		for _, f := range more {
			f(s)
		}
		l = append(l, s)
	}
	b := func(rate, size float64, headers string) func() *providerServer {
		return func() *providerServer {
			return &providerServer{meters: []meter{&tokenBucket{rate: rate * scale, size: max(size*scale, 1)}}, headers: headers}
		}
	}
	win := func(count float64, per time.Duration, headers string) func() *providerServer {
		return func() *providerServer {
			return &providerServer{meters: []meter{&fixedWindow{count: count * scale, per: per}}, headers: headers}
		}
	}
	slides := func() *providerServer {
		return &providerServer{meters: []meter{&slidingWindow{count: 3000 * scale, per: min1}}}
	}
	with := func(f func() *providerServer, change func(*providerServer)) func() *providerServer {
		return func() *providerServer { v := f(); change(v); return v }
	}
	unknown := limits.Limit{}
	add("bucket 100/s", per(100, sec), 100, b(100, 100, "none"))
	add("bucket 100/s, told only", unknown, 100, b(100, 100, "full"))
	add("bucket 100/s, unknown", unknown, 100, b(100, 100, "none"))
	add("bucket 100/s, unknown, Retry-After", unknown, 100, b(100, 100, "ra"))
	add("each second 100", per(100, sec), 100, win(100, sec, "none"))
	add("each minute 3000", per(3000, min1), 50, win(3000, min1, "none"))
	add("each minute 3000, told too", per(3000, min1), 50, win(3000, min1, "full"))
	add("each minute 3000, told only", unknown, 50, win(3000, min1, "full"))
	add("each minute 3000, unknown", unknown, 50, win(3000, min1, "none"))
	add("each minute 3000, unknown, Retry-After", unknown, 50, win(3000, min1, "ra"))
	add("each 5 min 9000, told only", unknown, 30, win(9000, 5*min1, "full"), func(s *Provider) { s.from = 5 * min1 })
	add("sliding minute 3000", per(3000, min1), 50, slides)
	add("sliding minute 3000, unknown", unknown, 50, slides)
	bySecond := with(b(20, 20, "minute"), func(v *providerServer) { v.minute = fixedWindow{count: 1200 * scale, per: min1} })
	add("minute's 1200 held by the second, stated and told", per(1200, min1), 20, bySecond)
	add("minute's 1200 held by the second, told only", unknown, 20, bySecond)
	add("lower than stated: 60 of 100", per(100, sec), 60, b(60, 60, "none"))
	add("lower than stated: 60 of 100, told", per(100, sec), 60, b(60, 60, "full"))
	add("two limits: 100/s, and 3000 a minute", per(100, sec), 50, func() *providerServer {
		v := b(100, 100, "ra")()
		v.meters = append(v.meters, win(3000, min1, "")().meters...)
		return v
	})
	foreign := func(s *Provider) { s.foreignRate = 50 * scale }
	add("strangers take half", per(100, sec), 50, b(100, 100, "none"), foreign)
	add("strangers take half, told", per(100, sec), 50, b(100, 100, "full"), foreign)
	add("1 % refused for other reasons", per(100, sec), 100, with(b(100, 100, "none"), func(v *providerServer) { v.chance = .01 }))
	add("1 % refused for other reasons, Retry-After 30", per(100, sec), 100, with(b(100, 100, "none"), func(v *providerServer) { v.chance, v.after = .01, 30*sec }))
	add("5 % refused for other reasons", per(100, sec), 100, with(b(100, 100, "none"), func(v *providerServer) { v.chance = .05 }))
	add("20 % refused for other reasons", per(100, sec), 100, with(b(100, 100, "none"), func(v *providerServer) { v.chance = .2 }))
	add("5 a second, 2 % refused for other reasons", per(5, sec), 5, with(b(5, 5, "none"), func(v *providerServer) { v.chance = .02 }))
	add("no credit for 3 minutes", per(100, sec), 100, with(b(100, 100, "full"), func(v *providerServer) { v.noCredit = [2]time.Duration{3 * min1, 6 * min1} }))
	add("blocks for a minute who goes on", per(100, sec), 50, with(win(3000, min1, ""), func(v *providerServer) { v.block = min1 }))
	add("stale headers", per(100, sec), 100, b(100, 100, "stale"))
	add("stale headers, told only", unknown, 100, b(100, 100, "stale"))
	add("headers of another resource", per(100, sec), 100, b(100, 100, "other"))
	add("headers of another resource, told only", unknown, 100, b(100, 100, "other"))
	add("headers without a limit", unknown, 100, b(100, 100, "partial"))
	tokens := func(s *Provider) { s.tokens, s.timeout, s.latency = true, 20*sec, 2*sec }
	add("million tokens a minute", limits.Limit{Count: 1e6 * scale, Per: min1, Burst: 50000 * scale}, 1e6/60, b(1e6/60, 1e5, "none"), tokens)
	add("million tokens a minute, told only", unknown, 1e6/60, b(1e6/60, 1e6, "full"), tokens)
	add("tokens, 4 of 5 from the cache, told", limits.Limit{Count: 1e6 * scale, Per: min1}, 1e6/60, b(1e6/60, 1e6, "full"), tokens, func(s *Provider) { s.cached = 5 })
	add("20 at the same time", limits.Limit{Count: 20}, 20/.5/scale, func() *providerServer { return &providerServer{maxInFlight: 20} }, func(s *Provider) { s.latency = 500 * time.Millisecond })
	add("5 at the same time", limits.Limit{Count: 5}, 5/.5/scale, func() *providerServer { return &providerServer{maxInFlight: 5} }, func(s *Provider) { s.latency = 500 * time.Millisecond })
	return l
}
