package quota_test

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// answer passes a call's response to a limiter.
func answer(t *testing.T, l *quota.Limiter, refused bool, headers ...string) {
	t.Helper()
	c, err := quota.Begin(t.Context(), l)
	if err != nil {
		t.Fatal(err)
	}
	defer c.End()
	h := http.Header{}
	for i := 0; i < len(headers); i += 2 {
		h.Set(headers[i], headers[i+1])
	}
	c.Answered(h, refused)
}

// TestLearnsLimit checks that without a configured limit, the limit comes from the provider's
// headers.
func TestLearnsLimit(t *testing.T) {
	for _, tc := range []struct {
		name, unit string
		headers    []string
		want       quota.Limit
	}{
		{"a policy", "", []string{"RateLimit-Policy", `"default";q=100;w=60`, "RateLimit", `"default";r=50;t=30`}, quota.Limit{Count: 100, Per: time.Minute}},
		{"a window of an hour", "", []string{"X-RateLimit-Limit", "5000", "X-RateLimit-Remaining", "4000", "X-RateLimit-Reset", "1800"}, quota.Limit{Count: 5000, Per: time.Hour}},
		{"requests", "", openAI, quota.Limit{Count: 5000, Per: time.Minute}},
		{"tokens", "tokens", openAI, quota.Limit{Count: 160000, Per: time.Minute}},
		{"a large limit and a reset in whole seconds", "input-tokens", anthropic, quota.Limit{Count: 2e6, Per: time.Minute}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				l := limiter(t, quota.Config{Unit: tc.unit})
				use(t, l, 1000) // nothing is known yet
				answer(t, l, false, tc.headers...)
				if s := l.Explain(); s.Limit.Count != tc.want.Count || s.Limit.Per != tc.want.Per || !s.Learned {
					t.Errorf("learned %+v, want %+v", s.Limit, tc.want)
				}
			})
		})
	}
}

// TestLearnsFromRoundedResets covers providers that round reset times up to whole seconds, which
// reveals nothing after only a few tokens.
func TestLearnsFromRoundedResets(t *testing.T) {
	l := limiter(t, quota.Config{Unit: "tokens"})
	for _, a := range []struct {
		left, reset string
		want        time.Duration
	}{{"1999962", "1s", 0}, {"1959000", "2s", time.Minute}, {"1999000", "1s", time.Minute}} {
		answer(t, l, false, "X-Ratelimit-Limit-Tokens", "2000000", "X-Ratelimit-Remaining-Tokens", a.left, "X-Ratelimit-Reset-Tokens", a.reset)
		if s := l.Explain(); s.Limit.Per != a.want {
			t.Errorf("after %s with %s left: %+v", a.reset, a.left, s.Limit)
		}
	}
}

var openAI = []string{
	"X-Ratelimit-Limit-Requests", "5000", "X-Ratelimit-Remaining-Requests", "4999", "X-Ratelimit-Reset-Requests", "12ms",
	"X-Ratelimit-Limit-Tokens", "160000", "X-Ratelimit-Remaining-Tokens", "159976", "X-Ratelimit-Reset-Tokens", "9ms",
}

var anthropic = []string{
	"Date", "Mon, 06 May 2030 07:08:09 GMT", "Anthropic-Ratelimit-Input-Tokens-Limit", "2000000",
	"Anthropic-Ratelimit-Input-Tokens-Remaining", "1999000", "Anthropic-Ratelimit-Input-Tokens-Reset", "2030-05-06T07:08:10Z",
}

// TestRetryAfter checks that a rejected call makes the others wait for as long as the provider
// specifies.
func TestRetryAfter(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		for _, limit := range []quota.Limit{ten, {}, {Count: 10}} {
			l := limiter(t, quota.Config{Limit: limit})
			answer(t, l, true, "Retry-After", "7")
			began := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			var e *quota.Error
			if err := l.Wait(ctx); !errors.As(err, &e) || e.Wait < 7*time.Second || time.Since(began) > 0 {
				t.Errorf("with the limit %+v a call that cannot go in time ended after %v: %v", limit, time.Since(began), err)
			}
			if err := l.Wait(t.Context()); err != nil {
				t.Error(err)
			}
			if d := time.Since(began); d < 7*time.Second || d > 9*time.Second {
				t.Errorf("with the limit %+v the next call went after %v", limit, d)
			}
		}
	})
}

// TestAbsurdRetryAfter checks that an implausible Retry-After blocks calls for a few minutes, and
// not for years.
func TestAbsurdRetryAfter(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		now := time.Now()
		for _, tc := range []struct {
			header, value string
			most          time.Duration
		}{
			{"Retry-After", strconv.FormatInt(now.Unix()+30, 10), 30 * time.Second}, // a Unix time
			{"Retry-After", "31536000", 5 * time.Minute},
			{"Retry-After", "99999999999999999999", 5 * time.Minute},
			{"Retry-After", "Fri, 31 Dec 2099 23:59:59 GMT", 5 * time.Minute},
			{"X-RateLimit-Reset", "2099-12-31T23:59:59Z", 5 * time.Minute},
			{"X-RateLimit-Reset", "99999999999", 5 * time.Minute},
		} {
			l := limiter(t, quota.Config{Limit: ten})
			answer(t, l, true, tc.header, tc.value, "X-RateLimit-Limit", "10", "X-RateLimit-Remaining", "0")
			if s := l.Explain(); s.Paused <= 0 || s.Paused > tc.most {
				t.Errorf("%s: %s stops calls for %v", tc.header, tc.value, s.Paused)
			}
		}
	})
}

// TestLongRetryAfter checks that a long wait is honored if the limit's period is that long.
// Otherwise one call probes every five minutes.
func TestLongRetryAfter(t *testing.T) {
	const wait = 60000 * time.Second
	for _, tc := range []struct {
		name         string
		limit        quota.Limit
		lasts, opens time.Duration // how long the provider refuses calls, and when the first one is accepted
		refused      int
	}{
		{"milliseconds by mistake", ten, time.Minute, 5 * time.Minute, 1},
		{"a day that nobody has stated", ten, wait, wait, int(wait / (5 * time.Minute))},
		{"a day", quota.Limit{Count: 1e6, Per: 24 * time.Hour}, wait, wait, 1},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			l, began, refused := limiter(t, quota.Config{Limit: tc.limit}), time.Now(), 0
			for ; l.Wait(t.Context()) == nil && time.Since(began) < tc.lasts; refused++ {
				l.Heard(quota.Status{Refused: true, RetryAfter: wait - time.Since(began)})
			}
			if d := time.Since(began); d < tc.opens || d > tc.opens+time.Second || refused != tc.refused {
				t.Errorf("%s: a call is accepted after %v and %d refusals", tc.name, d, refused)
			}
		})
	}
}

// TestRejectedForAnotherQuota has a provider reject a call for its tokens while requests remain.
// Only a token limiter can absorb that rejection; without one it counts for the request limiter.
func TestRejectedForAnotherQuota(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		says := http.Header{
			"X-Ratelimit-Remaining-Requests": {"9"}, "X-Ratelimit-Limit-Requests": {"10"},
			"X-Ratelimit-Remaining-Tokens": {"0"}, "X-Ratelimit-Limit-Tokens": {"1000"}, "Retry-After": {"60"},
		}
		requests, tokens, single := limiter(t, quota.Config{Limit: ten}), limiter(t, quota.Config{Unit: "tokens"}), limiter(t, quota.Config{Limit: ten})
		for _, all := range [][]*quota.Limiter{{requests, tokens}, {single}} {
			c, err := quota.Begin(t.Context(), all...)
			if err != nil {
				t.Fatal(err)
			}
			c.Answered(says, true)
			c.End()
		}
		if s := requests.Explain(); s.Sums.Refused != 0 || s.Paused != 0 {
			t.Errorf("requests: %+v", s)
		}
		for _, l := range []*quota.Limiter{tokens, single} {
			if s := l.Explain(); s.Sums.Refused != 1 || s.Paused != time.Minute {
				t.Errorf("%+v", s)
			}
		}
	})
}

// TestRejectedForUnreportedLimit has a provider report per-minute limits, but reject a call for a
// daily one. The pause then applies to all limiters.
func TestRejectedForUnreportedLimit(t *testing.T) {
	for _, unit := range []string{"", "tokens"} {
		l := limiter(t, quota.Config{Limit: ten, Unit: unit})
		answer(t, l, true, "X-Ratelimit-Remaining-Requests", "906", "X-Ratelimit-Limit-Requests", "1000",
			"X-Ratelimit-Remaining-Tokens", "8000", "X-Ratelimit-Limit-Tokens", "8000", "Retry-After", "239")
		if s := l.Explain(); s.Sums.Refused != 1 || s.Paused == 0 {
			t.Errorf("%q: %+v", unit, s)
		}
	}
}

// TestUnrelatedRejections checks that cached rejections, and those for another resource, do not
// block the quota's calls.
func TestUnrelatedRejections(t *testing.T) {
	github := func(resource, limit, left string) []string {
		return []string{"X-RateLimit-Resource", resource, "X-RateLimit-Limit", limit, "X-RateLimit-Remaining", left, "X-RateLimit-Reset", "50"}
	}
	core, hourly := github("core", "5000", "4000"), quota.Limit{Count: 5000, Per: time.Hour}
	for _, tc := range []struct {
		name              string
		limit             quota.Limit
		accepted, refused []string
		stops             bool
	}{
		{"searches", hourly, core, github("search", "30", "0"), false},
		{"searches, with a learned limit", quota.Limit{}, core, github("search", "30", "0"), false},
		{"searches before all else", hourly, nil, github("search", "30", "0"), false},
		{"a resource with the same limit", hourly, core, github("graphql", "5000", "0"), false},
		{"a cache", hourly, core, []string{"Age", "3000", "Retry-After", "1800"}, false},
		{"through a cache", hourly, core, []string{"Age", "0", "Retry-After", "50"}, true},
		{"its own resource", hourly, github("graphql", "5000", "4000"), github("core", "5000", "0"), true},
		{"its own, with less than is stated", hourly, nil, github("core", "60", "0"), true},
		{"a quota for searches", quota.Limit{Count: 30, Per: time.Minute}, core, github("search", "30", "0"), true},
		{"a secondary limit", hourly, core, append(github("search", "30", "20"), "Retry-After", "50"), true},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			l := limiter(t, quota.Config{Limit: tc.limit})
			for range 20 {
				answer(t, l, false, tc.accepted...)
			}
			for range 2 {
				answer(t, l, true, tc.refused...)
			}
			if d := l.Explain().Paused; (d > 2*time.Second) != tc.stops {
				t.Errorf("%s: calls pause for %v", tc.name, d)
			}
		})
	}
}

// TestHeard covers callers without HTTP, which report the status themselves.
func TestHeard(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		l := limiter(t, quota.Config{Limit: ten})
		use(t, l, 1)
		l.Heard(quota.Status{Refused: true, RetryAfter: 5 * time.Second})
		if s := l.Explain(); s.Sums.Refused != 1 || s.Paused != 5*time.Second {
			t.Errorf("%+v", s)
		}
	})
}
