package retryafter

import (
	"math"
	"net/http"
	"strconv"
	"testing"
	"time"
)

func TestRetryAfterHeader(t *testing.T) {
	const longest = 9223372036 * time.Second
	now := time.Date(2030, 5, 6, 7, 8, 9, 0, time.UTC)
	in := func(d time.Duration, layout string) string { return now.Add(d).Format(layout) }
	for _, tc := range []struct {
		value, date string
		want        time.Duration
		ok          bool
	}{
		{value: ""},
		{value: "0", ok: true},
		{value: "7", want: 7 * time.Second, ok: true},
		{value: " 7 ", want: 7 * time.Second, ok: true},
		{value: "007", want: 7 * time.Second, ok: true},
		{value: "-1"},
		{value: "+1"},
		{value: "1.5", want: 1500 * time.Millisecond, ok: true},
		{value: "0.9", want: 900 * time.Millisecond, ok: true},
		{value: "2.", want: 2 * time.Second, ok: true},
		{value: ".5"},
		{value: "1.5.1"},
		{value: "1,5"},
		{value: in(9*time.Second, time.RFC1123), want: 9 * time.Second, ok: true}, // Go writes UTC
		{value: now.Add(9 * time.Second).In(time.FixedZone("", 3600)).Format(time.RFC1123Z), want: 9 * time.Second, ok: true},
		{value: "Mon, 06 May 2030 09:08:18 CEST"}, // the offset of this zone is not known
		{value: "1e3"},
		{value: "soon"},
		{value: "86400", want: 24 * time.Hour, ok: true},
		{value: strconv.FormatInt(now.Unix()+9, 10), want: 9 * time.Second, ok: true}, // a Unix time
		{value: strconv.FormatInt(now.UnixMilli()+1500, 10), want: 1500 * time.Millisecond, ok: true},
		{value: strconv.FormatInt(now.Unix()-9, 10), ok: true},
		{value: strconv.FormatInt(now.Unix()+3609, 10), date: in(time.Hour, http.TimeFormat), want: 9 * time.Second, ok: true},
		{value: "9223372036854775807", want: longest, ok: true},
		{value: "99999999999999999999999999999999", want: longest, ok: true},
		{value: in(9*time.Second, http.TimeFormat), want: 9 * time.Second, ok: true},
		{value: in(9*time.Second, "Monday, 02-Jan-06 15:04:05 GMT"), want: 9 * time.Second, ok: true},
		{value: in(9*time.Second, time.ANSIC), want: 9 * time.Second, ok: true},
		{value: in(-time.Hour, http.TimeFormat), ok: true},
		{value: in(time.Hour, http.TimeFormat), want: time.Hour, ok: true},
		{value: "Fri, 31 Dec 9999 23:59:59 GMT", want: math.MaxInt64, ok: true},
		{value: "Mon, 01 Jan 0001 00:00:00 GMT", ok: true},
		// The server's clock is an hour ahead or behind.
		{value: in(time.Hour+4*time.Second, http.TimeFormat), date: in(time.Hour, http.TimeFormat), want: 4 * time.Second, ok: true},
		{value: in(-time.Hour+4*time.Second, http.TimeFormat), date: in(-time.Hour, http.TimeFormat), want: 4 * time.Second, ok: true},
		{value: in(9*time.Second, http.TimeFormat), date: "garbage", want: 9 * time.Second, ok: true},
		{value: "7", date: in(time.Hour, http.TimeFormat), want: 7 * time.Second, ok: true},
	} {
		h := http.Header{}
		h.Set("Retry-After", tc.value)
		if tc.date != "" {
			h.Set("Date", tc.date)
		}
		if got, ok := Read(h, now); got != tc.want || ok != tc.ok {
			t.Errorf("%+v: got %v, %v", tc, got, ok)
		}
	}
}

// nonstandardForms has values that RFC 9110 does not allow, and their waits at 07:08:09 UTC on
// 6 May 2030. A negative wait means that the value is ignored.
var nonstandardForms = map[string]time.Duration{
	"5s": 5 * time.Second, "1m0s": time.Minute, "500ms": 500 * time.Millisecond, "1.5s": 1500 * time.Millisecond,
	"1h2m3.5s": time.Hour + 2*time.Minute + 3500*time.Millisecond, "250µs": 250 * time.Microsecond, "0s": 0,
	"5 seconds": 5 * time.Second, "1 Minute 30 sec": 90 * time.Second, "PT1M30S": 90 * time.Second,
	"00:01:30": 90 * time.Second, "0:00:01.500000": 1500 * time.Millisecond,
	`"5"`: 5 * time.Second, "5, 7": 5 * time.Second, "5s, 5s, 5s": 5 * time.Second,
	"99999999999999999999h": 9223372036 * time.Second,

	"Mon, 6 May 2030 07:08:18 GMT":           9 * time.Second,
	"Mon,  6 May 2030 07:08:18 UTC":          9 * time.Second,
	"Mon, 6 May 2030 09:08:18 +0200":         9 * time.Second,
	"Mon, 6 May 2030 07:08:18 Z":             9 * time.Second,
	"Mon, 06 May 2030 09:08:18 GMT+02:00":    9 * time.Second,
	"Monday, 6-May-30 07:08:18 GMT":          9 * time.Second,
	"Mon, 06-May-2030 07:08:18 GMT":          9 * time.Second,
	"6 May 2030 07:08:18 GMT":                9 * time.Second,
	"Mon May 06 07:08:18 UTC 2030":           9 * time.Second,
	"Mon May 6 2030 09:08:18 GMT+0200 (CET)": 9 * time.Second,
	"2030-05-06 07:08:18 UTC":                9 * time.Second,
	"2030-05-06 07:08:18+00:00":              9 * time.Second,
	"2030-05-06 07:08:18 +0000 UTC":          9 * time.Second,
	"2030-05-06 09:08:18 +0200 CEST m=+9.01": 9 * time.Second,
	"2030-05-06T09:08:18+02:00[Europe/Rome]": 9 * time.Second,

	"Mon, 06 May 2030 07:08:18 GMT, Mon, 06 May 2030 07:08:19 GMT": 9 * time.Second,

	"-5s": -1, "s": -1, "PT": -1, "5 months": -1, "1m30": -1, "P1M": -1, "00:61:00": -1, "[": -1,
	"2030-05-06T07:08:18": -1, "Mon May 06 07:08:18 CST 2030": -1,
}

func TestNonstandardForms(t *testing.T) {
	now := time.Date(2030, 5, 6, 7, 8, 9, 0, time.UTC)
	for value, want := range nonstandardForms {
		if got, ok := Read(http.Header{"Retry-After": {value}}, now); ok != (want >= 0) || got != max(want, 0) {
			t.Errorf("%q: got %v, %v; want %v", value, got, ok, want)
		}
	}
}

// TestRetryAfterMs checks that a wait in milliseconds takes precedence over one in seconds.
func TestRetryAfterMs(t *testing.T) {
	for _, tc := range []struct {
		ms   string
		want time.Duration
	}{{"1250", 1250 * time.Millisecond}, {"0", 0}, {"soon", 2 * time.Second}, {"-5", 2 * time.Second}} {
		if d, ok := Read(http.Header{"Retry-After": {"2"}, "Retry-After-Ms": {tc.ms}}, time.Now()); !ok || d != tc.want {
			t.Errorf("%q: %v, %v", tc.ms, d, ok)
		}
	}
}

// TestMetadata covers the lower-case header names of gRPC.
func TestMetadata(t *testing.T) {
	if d, ok := Read(map[string][]string{"retry-after": {"3"}}, time.Now()); !ok || d != 3*time.Second {
		t.Errorf("got %v, %v", d, ok)
	}
}

func FuzzRetryAfterHeader(f *testing.F) {
	f.Add("7", "")
	for value := range nonstandardForms {
		f.Add(value, value)
	}
	f.Add("Fri, 31 Dec 9999 23:59:59 GMT", "Mon, 01 Jan 0001 00:00:00 GMT")
	f.Add("-9223372036854775808", "x")
	f.Fuzz(func(t *testing.T, value, date string) {
		d, ok := Read(http.Header{"Retry-After": {value}, "Date": {date}}, time.Unix(1e9, 0))
		if d < 0 || !ok && d != 0 {
			t.Errorf("%q, %q: %v, %v", value, date, d, ok)
		}
	})
}
