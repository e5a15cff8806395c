package quotaworlds

import (
	"fmt"
	"math"
	"net/http"
	"sync"
	"time"
)

// provider enforces the limit of a world. It is an http.RoundTripper.
type provider struct {
	*world
	began time.Time

	mu       sync.Mutex
	used     float64
	at       time.Duration   // when used was last updated
	accepted []time.Duration // in a sliding window
	requests int             // after the warm-up
	rejected int             // of those
}

func (p *provider) RoundTrip(req *http.Request) (*http.Response, error) {
	sinceFault := time.Since(p.began) - p.faultBegins()
	if p.fault == hang && sinceFault >= 0 && sinceFault < faultTime {
		<-req.Context().Done()
		return nil, req.Context().Err()
	}
	resp := p.admit()
	if resp.StatusCode != http.StatusOK {
		time.Sleep(10 * time.Millisecond)
		return resp, nil
	}
	defer p.release()
	select {
	case <-time.After(p.latency):
		return resp, nil
	case <-req.Context().Done():
		return nil, req.Context().Err()
	}
}

// admit counts a request, and returns its response.
func (p *provider) admit() *http.Response {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Since(p.began)
	p.renew(now)
	resp := &http.Response{StatusCode: http.StatusTooManyRequests, Header: http.Header{}, Body: http.NoBody}
	ok := p.used+float64(p.cost) <= p.limit.Count+1e-6
	if ok {
		resp.StatusCode = http.StatusOK
		p.used += float64(p.cost)
		p.accepted = append(p.accepted, now)
	}
	if now >= p.warmUp() {
		p.requests++
		if !ok {
			p.rejected++
		}
	}
	p.describe(resp.Header, now)
	return resp
}

func (p *provider) release() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.kind == concurrency {
		p.used--
	}
}

// renew gives back the quota that is due by now.
func (p *provider) renew(now time.Duration) {
	per := p.limit.Per
	switch p.kind {
	case fixedWindow:
		if now/per > p.at/per {
			p.used = 0
		}
	case slidingWindow:
		for len(p.accepted) > 0 && now-p.accepted[0] >= per {
			p.accepted = p.accepted[1:]
			p.used -= float64(p.cost)
		}
	case tokenBucket:
		p.used = max(p.used-p.limit.Count*float64(now-p.at)/float64(per), 0)
	case concurrency:
	}
	p.at = now
}

// reset returns the time until the end of a fixed window, until a sliding one frees its oldest call, or
// until a bucket is full.
func (p *provider) reset(now time.Duration) time.Duration {
	per := p.limit.Per
	switch p.kind {
	case slidingWindow:
		return p.accepted[0] + per - now
	case tokenBucket:
		return time.Duration(p.used / p.limit.Count * float64(per))
	default:
		return per - now%per
	}
}

// describe sets the rate limit headers.
func (p *provider) describe(h http.Header, now time.Duration) {
	if p.headers == noHeaders {
		return
	}
	count, left, reset := int(p.limit.Count), int(p.limit.Count-p.used+1e-6), p.reset(now)
	seconds := int(math.Ceil(reset.Seconds()))
	if p.headers == withPolicy {
		h.Set("RateLimit-Policy", fmt.Sprintf(`"default";q=%d;w=%d`, count, int(p.limit.Per.Seconds())))
		h.Set("RateLimit", fmt.Sprintf(`"default";r=%d;t=%d`, left, seconds))
		return
	}
	h.Set("X-RateLimit-Limit", fmt.Sprint(count))
	h.Set("X-RateLimit-Remaining", fmt.Sprint(left))
	h.Set("X-RateLimit-Reset", fmt.Sprint(seconds))
	if p.headers == resetAsDuration {
		h.Set("X-RateLimit-Reset", reset.Round(time.Millisecond).String())
	}
}
