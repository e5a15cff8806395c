package lastgood

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/retry"
)

func TestRefreshes(t *testing.T) {
	fails, throttled := response{err: errDown}, retry.After(errDown, 3*sec)
	stale := func(at time.Duration) event { return event{at: at, want: "1 stale 0s"} }
	playAll(t, map[string]timeline{
		"a caller waits for most of a short deadline": {
			[]response{{}, {after: 170 * ms}},
			[]event{first, {at: 6 * sec, timeout: 200 * ms, want: "2 loaded 170ms"}},
		},
		"one failure delays nothing": {
			[]response{{}, fails, {}},
			[]event{first, stale(6 * sec), {at: 6001 * ms, want: "3 loaded 0s"}},
		},
		"further failures back off": {
			[]response{{}, fails, fails, {}},
			[]event{first, stale(6 * sec), stale(8 * sec), stale(8999 * ms), {at: 10 * sec, want: "4 loaded 0s"}},
		},
		"a success ends the backoff": {
			[]response{{}, fails, {}, fails, {}},
			[]event{first, stale(6 * sec), {at: 7 * sec, want: "3 loaded 0s"}, {at: 20 * sec, want: "3 stale 0s"}, {at: 20001 * ms, want: "5 loaded 0s"}},
		},
		"pushback is respected": {
			[]response{{}, {err: throttled}, {}},
			[]event{first, stale(6 * sec), stale(8999 * ms), {at: 9 * sec, want: "3 loaded 0s"}},
		},
		"also that of a call's last attempt": {
			[]response{{}, {err: &retry.Error{Attempts: 1, Err: throttled}}, {}},
			[]event{first, stale(6 * sec), stale(8999 * ms), {at: 9 * sec, want: "3 loaded 0s"}},
		},
		"a forgotten key is loaded at once": {
			[]response{{}, {err: throttled}, {}},
			[]event{first, stale(6 * sec), {at: 6100 * ms}, {at: 6200 * ms, want: "3 loaded 0s"}},
		},
		"so is one whose value has expired": {
			[]response{{}, {err: throttled}, {}},
			[]event{first, stale(64 * sec), {at: 65 * sec, want: "3 loaded 0s"}},
		},
	})
}

func TestBackoff(t *testing.T) {
	for name, c := range map[string]struct {
		failingFor, pushback, limit time.Duration
		random                      float64
		want                        time.Duration
	}{
		"as long as the fault":           {failingFor: 4 * sec, limit: time.Minute, want: 4 * sec},
		"with jitter":                    {failingFor: 4 * sec, limit: time.Minute, random: 0.5, want: 3 * sec},
		"up to the limit":                {failingFor: time.Hour, limit: time.Minute, want: time.Minute},
		"with jitter at the limit":       {failingFor: time.Hour, limit: time.Minute, random: 0.5, want: 45 * sec},
		"never less than the pushback":   {failingFor: 4 * sec, pushback: 30 * sec, limit: time.Minute, random: 0.5, want: 30 * sec},
		"which is limited too":           {pushback: time.Hour, limit: time.Minute, want: time.Minute},
		"none if no value is ever fresh": {failingFor: time.Hour, pushback: sec},
	} {
		now := time.Now()
		e := entry[int]{failingSince: now.Add(-c.failingFor)}
		e.backOff(now, c.pushback, c.limit, c.random)
		if got := e.nextRefresh.Sub(now); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
