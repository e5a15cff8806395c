package comparison

import (
	"context"
	"math"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
)

// TestServerModel checks the servers of TestFleets with a client that never retries.
func TestServerModel(t *testing.T) {
	nettest.SkipUnderRace(t)
	for _, tc := range []struct {
		fault      fault
		discipline discipline
		served     float64 // calls a second during the fault
	}{
		{none, works, 80},
		{stall, skips, 0},
		{halfSpeed, sheds, 50},
		{surge, sheds, 100},
		{surge, shedsAtCost, 83}, // 83 + rejectionCost × (150 − 83) = 100
		{surge, works, 10},       // after two seconds the queue is longer than the deadline
		{flap, works, 40},
		{blips, works, 63},
		{delayed, works, 80},
		{dropped, works, 56},
	} {
		w := world{
			topology: single, entry: viaDo, traffic: steady, rate: 80, deadline: time.Second,
			throughput: []float64{100}, median: 50 * time.Millisecond, discipline: tc.discipline,
			fault: tc.fault, before: 2 * time.Second, lasts: 30 * time.Second, after: 5 * time.Second,
		}
		r := run(t, w, func(t *testing.T, w world) []client {
			send := protocols[w.entry].plain(t, startServers(t, w))
			return []client{func(ctx context.Context, op operation) error { return send(ctx, w.hosts()[0], op) }}
		})
		if served := float64(r.servedInFault) / w.lasts.Seconds(); math.Abs(served-tc.served) > 5 {
			t.Errorf("%s at a server that %s: %.0f calls a second succeed, want about %v", tc.fault, tc.discipline, served, tc.served)
		}
	}
}

// TestIncidentModel checks the symptoms of TestRegret with the two clients that do not use the library.
func TestIncidentModel(t *testing.T) {
	nettest.SkipUnderRace(t)
	outage := func(f fault) symptoms {
		return symptoms{outage: f, outageAt: time.Second, outageLasts: 5 * time.Second}
	}
	for name, tc := range map[string]struct {
		symptoms     symptoms
		rival        rival
		failed, slow float64 // shares of the calls
	}{
		"errors":               {symptoms{errors: 0.4}, plainCalls, 0.4, 0},
		"late errors":          {symptoms{errors: 0.4, lateErrors: true}, plainCalls, 0.4, 0},
		"errors with a ramp":   {symptoms{errors: 0.4, ramp: 10 * time.Second}, plainCalls, 0.2, 0},
		"hangs":                {symptoms{hangs: 0.3}, plainCalls, 0.3, 0},
		"latency":              {symptoms{slowdown: 30}, plainCalls, 0, 1},
		"more work":            {symptoms{extraWork: 3}, plainCalls, 0.4, 0},
		"more work and calls":  {symptoms{extraWork: 3, surge: 1}, plainCalls, 0.7, 0},
		"refused connections":  {outage(refused), plainCalls, 0.5, 0},
		"503 and the loop":     {symptoms{errors: 0.3}, retryLoop, 0, 0},
		"429 pauses the loop":  {symptoms{errors: 0.3, status: 429}, retryLoop, 0, 0.3},
		"500 and the loop":     {symptoms{errors: 0.3, status: 500}, retryLoop, 0, 0},
		"a hang ends the loop": {outage(hang), retryLoop, 0.5, 0},
	} {
		w := world{
			topology: single, entry: viaDo, replicas: 1, check: noCheck, traffic: steady, rate: 50, deadline: 5 * time.Second,
			median: 50 * time.Millisecond, handlers: 6, discipline: sheds, retryAfter: time.Second, slowAfter: time.Second,
			fault: incident, symptoms: tc.symptoms, before: time.Second, lasts: 10 * time.Second,
		}
		w.symptoms.endpoints = 1
		got := runRival(t, w, tc.rival).loss()
		if math.Abs(got.Failed-tc.failed) > 0.1 || math.Abs(got.Slow-tc.slow) > 0.1 {
			t.Errorf("%s: %.2f of the calls fail and %.2f are slow, want about %v and %v", name, got.Failed, got.Slow, tc.failed, tc.slow)
		}
	}
}

// TestPastModel checks with a client that never retries that a past reaches the endpoints it names,
// and leaves nothing behind at the servers.
func TestPastModel(t *testing.T) {
	nettest.SkipUnderRace(t)
	for _, f := range []fault{refused, unavailable, throttled, hang, stall, overload, halfSpeed} {
		for _, everywhere := range []bool{false, true} {
			w := world{
				topology: standby, entry: viaDo, traffic: steady, rate: 20, deadline: time.Second,
				throughput: []float64{25, 25}, median: 40 * time.Millisecond, discipline: works,
				fault: none, lasts: time.Second, capacity: 0.3,
				// The servers cannot work off their queues in this rest, so they must drop them.
				past: past{
					fault: f, everywhere: everywhere, before: time.Second, lasts: 20 * time.Second,
					rest: 2 * time.Second, trickle: 1,
				},
			}
			checkPast(t, w, w.hosts()[0], true)
			checkPast(t, w, w.hosts()[1], everywhere)
		}
	}
}

// checkPast sends all calls of a world to one host.
func checkPast(t *testing.T, w world, host string, affected bool) {
	var all servers
	var failed atomic.Int64
	r := run(t, w, func(t *testing.T, w world) []client {
		all = startServers(t, w)
		send := protocols[w.entry].plain(t, all)
		return []client{func(ctx context.Context, op operation) error {
			err := send(ctx, host, op)
			if err != nil {
				failed.Add(1)
			}
			return err
		}}
	})
	if n := failed.Load(); (n > 0) != affected {
		t.Errorf("%v: %d calls fail at %s, want failures: %v", w.past, n, host, affected)
	}
	if r.calls != w.calls() || r.failed > 0 {
		t.Errorf("%v: %d of %d calls count as failed at %s, want 0 of %d", w.past, r.failed, r.calls, host, w.calls())
	}
	if n := all[host].inFault.Load(); n > 0 {
		t.Errorf("%v: %d requests count as load at %s, want 0", w.past, n, host)
	}
}
