package ratelimit

import (
	"fmt"
	"math"
	"net/http"
	"strings"
	"testing"
	"time"
)

// now is when the responses of these tests are read, by the client's clock.
var now = time.Date(2030, 5, 6, 7, 8, 9, 0, time.UTC)

// headers reads lines such as "Name: value".
func headers(lines string) http.Header {
	h := http.Header{}
	for line := range strings.Lines(lines) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ": "); ok {
			h.Add(name, value)
		}
	}
	return h
}

func TestRead(t *testing.T) {
	const none = -1
	const project = "X-Ratelimit-Limit-Tokens: 9000\nX-Ratelimit-Remaining-Tokens: 8000\nX-Ratelimit-Limit-Project-Tokens: 600\nX-Ratelimit-Remaining-Project-Tokens: 590"
	unix := fmt.Sprint(now.Unix() + 90)
	for _, tc := range []struct {
		name, headers string
		want          Wanted
		limit         Limit // without names; a zero Limit means none
	}{
		{"nothing", "Content-Type: text/plain\nX-Operate-Limit: 7", Wanted{}, Limit{}},
		{
			"IETF", `RateLimit-Policy: "default";q=100;w=60
				RateLimit: "default";r=50;t=30`,
			Wanted{},
			Limit{Count: 100, Window: time.Minute, Left: 50, Reset: 30 * time.Second},
		},
		{
			"IETF, several policies in one line, the names of which have separators", `RateLimit-Policy: "100-in,1;min"; q=100; w=60; pk=:NjA=:, "1000-in-1h"; q=1000; w=3600
				RateLimit: "100-in,1;min"; r=99; t=60, "1000-in-1h"; r=10; t=600`,
			Wanted{},
			Limit{Count: 1000, Window: time.Hour, Left: 10, Reset: 10 * time.Minute},
		},
		{
			"IETF, the one that was asked for by its numbers", `RateLimit-Policy: "burst";q=100;w=60,"daily";q=1000;w=86400
				RateLimit: "burst";r=99;t=60
				RateLimit: "daily";r=10;t=600`,
			Wanted{Count: 100, Window: time.Minute},
			Limit{Count: 100, Window: time.Minute, Left: 99, Reset: time.Minute},
		},
		{
			"IETF, units", `RateLimit-Policy: "a";q=100;w=60,"b";q=6e4;w=60;qu="content-bytes","c";q=60000;w=60;qu="content-bytes"
				RateLimit: "a";r=1;t=1,"c";r=600;t=2`,
			Wanted{Unit: "content-bytes"},
			Limit{Unit: "content-bytes", Count: 60000, Window: time.Minute, Left: 600, Reset: 2 * time.Second},
		},
		{
			"IETF, by the name of a policy", `RateLimit: "slow";r=7;t=1,"fast";r=8;t=2`,
			Wanted{Unit: "fast"},
			Limit{Count: 8, Left: 8, Reset: 2 * time.Second},
		},
		{
			"IETF, only a policy", `RateLimit-Policy: "default";q=100;w=60`,
			Wanted{},
			Limit{Count: 100, Window: time.Minute, Left: none, Reset: none},
		},
		{
			"IETF until 2024", "RateLimit-Policy: 10;w=1, 100;w=60\nRateLimit: limit=100, remaining=50, reset=30",
			Wanted{},
			Limit{Count: 100, Window: time.Minute, Left: 50, Reset: 30 * time.Second},
		},
		{
			"IETF until 2023", "RateLimit-Limit: 100, 10;w=1, 100;w=60\nRateLimit-Remaining: 50\nRateLimit-Reset: 30",
			Wanted{},
			Limit{Count: 100, Window: time.Minute, Left: 50, Reset: 30 * time.Second},
		},
		{
			"a registry of images", "RateLimit-Limit: 100;w=21600\nRateLimit-Remaining: 76;w=21600",
			Wanted{},
			Limit{Count: 100, Window: 6 * time.Hour, Left: 76, Reset: none},
		},
		{
			"GitHub", "X-RateLimit-Limit: 5000\nX-RateLimit-Remaining: 4999\nX-RateLimit-Used: 1\nX-RateLimit-Resource: core\nX-RateLimit-Reset: " + unix,
			Wanted{},
			Limit{Count: 5000, Left: 4999, Reset: 90 * time.Second},
		},
		{
			"a Unix time, and the server's clock is a minute behind",
			"Date: " + now.Add(-time.Minute).Format(http.TimeFormat) + "\nX-Rate-Limit-Limit: 15\nX-Rate-Limit-Remaining: 0\nX-Rate-Limit-Reset: " + unix,
			Wanted{},
			Limit{Count: 15, Left: 0, Reset: 150 * time.Second},
		},
		{
			"a Unix time in milliseconds", "X-RateLimit-Requests-Limit: 15\nX-RateLimit-Requests-Remaining: 3\nX-RateLimit-Requests-Reset: " + unix + "500",
			Wanted{},
			Limit{Unit: "Requests", Count: 15, Left: 3, Reset: 90500 * time.Millisecond},
		},
		{
			"what is used, and not the limit", "X-Ratelimit-Used: 6\nX-Ratelimit-Remaining: 594.0\nX-Ratelimit-Reset: 300",
			Wanted{},
			Limit{Count: 600, Left: 594, Reset: 5 * time.Minute},
		},
		{
			"seconds and a date for the same", "X-RateLimit-Limit: 5\nX-RateLimit-Remaining: 2\nX-RateLimit-Reset-After: 64.57\nX-RateLimit-Reset: " + unix + ".123",
			Wanted{},
			Limit{Count: 5, Left: 2, Reset: 64570 * time.Millisecond},
		},
		{
			"a date of JavaScript", "X-RateLimit-Limit: 20\nX-RateLimit-Remaining: 7\nX-RateLimit-Reset: Mon May 06 2030 09:08:39 GMT+0200 (Central European Summer Time)",
			Wanted{},
			Limit{Count: 20, Left: 7, Reset: 30 * time.Second},
		},
		{
			"a gateway with several periods", "X-RateLimit-Limit-Second: 10\nX-RateLimit-Remaining-Second: 9\nX-RateLimit-Limit-Hour: 100\nX-RateLimit-Remaining-Hour: 5",
			Wanted{},
			Limit{Count: 100, Window: time.Hour, Left: 5, Reset: none},
		},
		{
			"a gateway that tells the period in one header, and when it ends in another",
			"X-RateLimit-Limit-Hour: 100\nX-RateLimit-Remaining-Hour: 5\nRateLimit-Limit: 100\nRateLimit-Remaining: 5\nRateLimit-Reset: 1200",
			Wanted{},
			Limit{Count: 100, Window: time.Hour, Left: 5, Reset: 20 * time.Minute},
		},
		{"OpenAI, requests", openAI, Wanted{}, Limit{Unit: "Requests", Count: 5000, Left: 4999, Reset: 12 * time.Millisecond, Fills: true}},
		{"OpenAI, tokens", openAI, Wanted{Unit: "tokens"}, Limit{Unit: "Tokens", Count: 160000, Left: 0, Reset: 6 * time.Minute, Fills: true}},
		{"OpenAI, a project with a lower limit than its account", project, Wanted{Unit: "tokens"}, Limit{Unit: "Project-Tokens", Count: 600, Left: 590, Reset: none}},
		{"OpenAI, the account's limit if that is stated", project, Wanted{Unit: "tokens", Count: 9000}, Limit{Unit: "Tokens", Count: 9000, Left: 8000, Reset: none}},
		{"OpenAI, something else", openAI, Wanted{Unit: "images"}, Limit{}},
		{"Anthropic, requests", anthropic, Wanted{}, Limit{Unit: "Requests", Count: 50, Window: time.Minute, Left: 49, Reset: 2 * time.Second, Fills: true}},
		{"Anthropic, tokens", anthropic, Wanted{Unit: "input-tokens"}, Limit{Unit: "Input-Tokens", Count: 30000, Window: time.Minute, Left: 10000, Reset: 40 * time.Second, Fills: true}},
		{
			"lines that are repeated belong together one by one",
			"X-RateLimit-Limit: 100\nX-RateLimit-Limit: 10\nX-RateLimit-Remaining: 60\nX-RateLimit-Remaining: 5",
			Wanted{},
			Limit{Count: 10, Left: 5, Reset: none},
		},
		{
			"old and new headers in one response", "X-RateLimit-Limit: 100\nX-RateLimit-Remaining: 60\nRateLimit-Policy: 100;w=60\nRateLimit: limit=100, remaining=60, reset=5",
			Wanted{},
			Limit{Count: 100, Window: time.Minute, Left: 60, Reset: 5 * time.Second},
		},
		{
			"a period behind what is counted", periodical, Wanted{},
			Limit{Unit: "Requests", Count: 14400, Window: 24 * time.Hour, Left: 14000, Reset: 33011380 * time.Millisecond},
		},
		{
			"the same, with the period in the unit that is wanted", periodical, Wanted{Unit: "tokens-minute"},
			Limit{Unit: "Tokens", Count: 60000, Window: time.Minute, Left: 900, Reset: 11380 * time.Millisecond},
		},
		{"a short word for requests", "X-RateLimit-Limit-Req-Minute: 50\nX-RateLimit-Remaining-Req-Minute: 49", Wanted{}, Limit{Unit: "Req", Count: 50, Window: time.Minute, Left: 49, Reset: none}},
		{"requests by their name, and a header without one", "X-RateLimit-Limit: 50\nX-RateLimit-Remaining: 49", Wanted{Unit: "requests"}, Limit{Count: 50, Left: 49, Reset: none}},
		{
			"the length of the window in seconds", "X-RateLimit-Limit-Tokens: 1000\nX-RateLimit-Remaining-Tokens: 9\nX-RateLimit-RenewalPeriod-Tokens: 60\nX-RateLimit-Reset-Tokens: 0",
			Wanted{Unit: "tokens"}, Limit{Unit: "Tokens", Count: 1000, Window: time.Minute, Left: 9},
		},
		{
			"the length of the window in milliseconds", "X-Shop-RateLimit-Max: 100\nX-Shop-RateLimit-Remaining: 98\nX-Shop-RateLimit-Interval-Milliseconds: 10000\nX-Shop-RateLimit-Daily-Remaining: 0",
			Wanted{}, Limit{Count: 100, Window: 10 * time.Second, Left: 98, Reset: none},
		},
		{
			"a bucket, and what it gets in each interval", "X-RateLimit-Limit: 200\nX-RateLimit-Remaining: 150\nX-RateLimit-FillRate: 10\nX-RateLimit-Interval-Seconds: 5",
			Wanted{}, Limit{Count: 10, Window: 5 * time.Second, Left: 150, Reset: none, Fills: true, Burst: 200},
		},
		{
			"a bucket, and what it gets each second", "X-RateLimit-Remaining: 19\nX-RateLimit-Requested-Tokens: 1\nX-RateLimit-Burst-Capacity: 20\nX-RateLimit-Replenish-Rate: 10",
			Wanted{}, Limit{Count: 10, Window: time.Second, Left: 19, Reset: none, Fills: true, Burst: 20},
		},
		{"the limit behind the family's name", "X-Rate-Limit: 700\nX-Rate-Limit-Remaining: 699", Wanted{}, Limit{Count: 700, Left: 699, Reset: none}},
		{"Amazon, where the limit is for a second", "x-amzn-RateLimit-Limit: 0.5", Wanted{}, Limit{Count: .5, Window: time.Second, Left: none, Reset: none}},
		{"IETF, names without quotes, and what is available", "RateLimit-Policy: Default;q=100;w=60\nRateLimit: default;a=50;w=30", Wanted{}, Limit{Count: 100, Window: time.Minute, Left: 50, Reset: 30 * time.Second}},
		{"IETF, a policy without a window", `RateLimit-Policy: "x";q=100
				RateLimit: "x";r=50;t=30`, Wanted{}, Limit{Count: 100, Left: 50, Reset: 30 * time.Second}},
		{"IETF, calls at the same time are counted apart", `RateLimit-Policy: "rate";q=1000;w=60,"parallel";q=10;qu="concurrent-requests"
				RateLimit: "rate";r=900;t=30,"parallel";r=0`, Wanted{}, Limit{Count: 1000, Window: time.Minute, Left: 900, Reset: 30 * time.Second}},
		{"a date without seconds", "X-RateLimit-Limit: 100\nX-RateLimit-Remaining: 50\nX-RateLimit-Reset: 2030-05-06T07:09Z", Wanted{}, Limit{Count: 100, Left: 50, Reset: 51 * time.Second}},
		{"a response from a cache", "Age: 3000\nX-RateLimit-Limit: 100\nX-RateLimit-Remaining: 0", Wanted{}, Limit{}},
		{"a response that a cache has just got", "Age: 0\nX-RateLimit-Limit: 100\nX-RateLimit-Remaining: 7", Wanted{}, Limit{Count: 100, Left: 7, Reset: none}},
		{"no numbers", "X-RateLimit-Limit: unlimited\nX-RateLimit-Remaining: -1\nX-RateLimit-Reset: never", Wanted{}, Limit{}},
		{"no limit", "X-RateLimit-Limit: 9223372036854775807\nX-RateLimit-Remaining: 9223372036854775807", Wanted{}, Limit{}},
		{"it has been over for a while", "X-RateLimit-Limit: 9\nX-RateLimit-Remaining: 1\nX-RateLimit-Reset: 1500000000", Wanted{}, Limit{Count: 9, Left: 1}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			for range 10 { // the order of headers must not matter
				got, ok := Read(headers(tc.headers), tc.want, now)
				got = Limit{Unit: got.Unit, Count: got.Count, Window: got.Window, Left: got.Left, Reset: got.Reset, Fills: got.Fills, Burst: got.Burst}
				if want := tc.limit != (Limit{}); got != tc.limit || ok != want {
					t.Fatalf("got %+v, %v; want %+v, %v", got, ok, tc.limit, want)
				}
			}
		})
	}
}

const (
	openAI = `x-ratelimit-limit-requests: 5000
		x-ratelimit-limit-tokens: 160000
		x-ratelimit-limit-tokens_usage_based: 160000
		x-ratelimit-remaining-requests: 4999
		x-ratelimit-remaining-tokens: 0
		x-ratelimit-remaining-tokens_usage_based: 159976
		x-ratelimit-reset-requests: 12ms
		x-ratelimit-reset-tokens: 6m0s
		x-ratelimit-reset-tokens_usage_based: 9ms`
	anthropic = `anthropic-ratelimit-requests-limit: 50
		anthropic-ratelimit-requests-remaining: 49
		anthropic-ratelimit-requests-reset: 2030-05-06T07:08:11Z
		anthropic-ratelimit-input-tokens-limit: 30000
		anthropic-ratelimit-input-tokens-remaining: 10000
		anthropic-ratelimit-input-tokens-reset: 2030-05-06T07:08:49Z`
)

// periodical has limits for different periods.
const periodical = `x-ratelimit-limit-requests-day: 14400
	x-ratelimit-remaining-requests-day: 14000
	x-ratelimit-reset-requests-day: 33011.38
	x-ratelimit-limit-tokens-minute: 60000
	x-ratelimit-remaining-tokens-minute: 900
	x-ratelimit-reset-tokens-minute: 11.38`

// TestReadMetadata covers the lower-case header names of gRPC.
func TestReadMetadata(t *testing.T) {
	md := map[string][]string{"x-ratelimit-limit": {"10"}, "x-ratelimit-remaining": {"4"}}
	if l, ok := Read(md, Wanted{}, now); !ok || l.Count != 10 || l.Left != 4 {
		t.Errorf("got %+v, %v", l, ok)
	}
}

func TestReadAllocatesNothing(t *testing.T) {
	h := headers(openAI + "\nContent-Type: application/json\nRateLimit-Policy: \"default\";q=100;w=60\nRateLimit: \"default\";r=50;t=30")
	if n := testing.AllocsPerRun(100, func() { Read(h, Wanted{Unit: "tokens"}, now) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func FuzzRead(f *testing.F) {
	f.Add("RateLimit", `"default";r=50;t=30`, "RateLimit-Policy", `"default";q=100;w=60`, "")
	f.Add("RateLimit", "limit=100, remaining=50, reset=30", "RateLimit-Policy", "100;w=60", "")
	f.Add("X-RateLimit-Remaining-Tokens", "7", "X-RateLimit-Reset-Tokens", "6m0s", "tokens")
	f.Add("anthropic-ratelimit-tokens-reset", "2030-05-06T07:08:11Z", "anthropic-ratelimit-tokens-remaining", "0", "tokens")
	f.Add("X-Rate-Limit-Reset-", "\"\\", "ratelimit-used", "1e400,,;;==", "x")
	f.Fuzz(func(t *testing.T, a, v, b, w, unit string) {
		// HTTP and gRPC each use one canonical form of header names.
		h := map[string][]string{http.CanonicalHeaderKey(a): {v, w}, http.CanonicalHeaderKey(b): {w, v}}
		l, ok := Read(h, Wanted{Unit: unit}, now)
		if again, same := Read(h, Wanted{Unit: unit}, now); again != l || same != ok {
			t.Errorf("%q: %+v, then %+v", h, l, again)
		}
		if !ok {
			return
		}
		for _, n := range []float64{l.Count, l.Left + 1} {
			if !(n >= 0 && n <= 3*maxHeaderValue) || math.IsNaN(n) {
				t.Errorf("%q: %+v", h, l)
			}
		}
		if l.Window < 0 || l.Reset < -1 {
			t.Errorf("%q: %+v", h, l)
		}
	})
}
