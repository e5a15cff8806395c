package main

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestTally(t *testing.T) {
	outcomes := []outcome{
		{phase: before, latency: time.Hour, failed: true},
		{phase: after, latency: time.Hour, failed: true},
		{phase: after, lag: time.Millisecond},
	}
	for i := 200; i > 0; i-- {
		latency := time.Duration(i) * time.Second
		outcomes = append(outcomes, outcome{phase: during, latency: latency, failed: i <= 3})
	}
	want := result{
		failed: 5, failedAfter: 1, maxLag: time.Millisecond,
		calls: 200, requests: 300, failedDuring: 3, p99: 198 * time.Second, timeToFailure: 6 * time.Second,
	}
	if got := tally(outcomes, 300); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got := tally(nil, 0); got != (result{}) {
		t.Errorf("got %+v without calls, want the zero result", got)
	}
}

func TestTables(t *testing.T) {
	got := tables([]fault{{name: "short"}, {name: "long"}}, []row{
		{"a", []result{{}, {
			failed: 3, failedAfter: 1,
			calls: 4, requests: 6, failedDuring: 2, p99: 4 * time.Second, timeToFailure: 5 * time.Second,
		}}},
		{"b", []result{{}, {calls: 4, requests: 4, p99: 20 * time.Millisecond}}},
	})
	const want = `| failed calls | short | long |
|---|--:|--:|
| a | 0 | 3 |
| b | 0 | 0 |
| *calls that arrive during the fault* | *0* | *4* |

| requests per call | short | long |
|---|--:|--:|
| a | – | 1.50 |
| b | – | 1.00 |

| p99 latency, s | short | long |
|---|--:|--:|
| a | – | 4.00 |
| b | – | 0.02 |

| long | mean time to failure, s | calls that fail after the server is back |
|---|--:|--:|
| a | 2.50 | 1 |
| b | – | 0 |
`
	if got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

// connect starts a server and a client of it, and closes both when the test ends.
func connect(t *testing.T, c client) (*server, caller) {
	t.Helper()
	s, err := newServer(t.Context(), c.protocol)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	call, closeClient, err := c.open(s)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(closeClient)
	return s, call
}

func TestClientsCompleteACall(t *testing.T) {
	for _, c := range clients {
		t.Run(c.name, func(t *testing.T) {
			s, call := connect(t, c)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if err := call(ctx, during); err != nil {
				t.Fatal(err)
			}
			if s.requests.Load() == 0 {
				t.Error("the server counted no request")
			}
		})
	}
}

func TestFaultsFailCallsUntilRestored(t *testing.T) {
	plain := []client{{"HTTP", overHTTP, openPlain}, {"gRPC", overGRPC, openPlain}}
	injections := map[string]func(*server){"stop": (*server).Stop, "reject": (*server).reject}
	for _, c := range plain {
		for name, inject := range injections {
			t.Run(c.name+"/"+name, func(t *testing.T) {
				s, call := connect(t, c)
				inject(s)
				if call(t.Context(), during) == nil {
					t.Error("a call succeeded during the fault")
				}
				if s.requests.Load() == 0 {
					t.Error("the failed attempt was not counted")
				}
				if err := s.restore(t.Context()); err != nil {
					t.Fatal(err)
				}
				// A new client has no reconnection backoff to wait for.
				call, closeClient, err := c.open(s)
				if err != nil {
					t.Fatal(err)
				}
				defer closeClient()
				if err := call(t.Context(), after); err != nil {
					t.Errorf("a call failed after the fault: %v", err)
				}
			})
		}
	}
}

func TestPauseHoldsRequests(t *testing.T) {
	s, _ := connect(t, clients[0])
	synctest.Test(t, func(t *testing.T) {
		s.pause()
		time.AfterFunc(3*time.Second, func() { s.restore(t.Context()) })
		start := time.Now()
		err := s.handle(t.Context(), string(before))
		if got, want := time.Since(start), 3*time.Second+serviceTime; err != nil || got != want {
			t.Errorf("handle returned %v after %v, want nil after %v", err, got, want)
		}
		if n := s.requests.Load(); n != 0 {
			t.Errorf("counted %d requests of a call that arrived before the fault", n)
		}
	})
}

func TestInvalidArguments(t *testing.T) {
	for _, args := range []string{
		"-rate 0", "-rate NaN", "-rate 1e6", "-seed -1", "extra", "-down 1s",
		"-load -rate NaN", "-load -rate 1e6", "-load -down 0", "-load -only unknown",
	} {
		if run(t.Context(), strings.Fields(args), io.Discard, io.Discard) == nil {
			t.Errorf("%q was accepted", args)
		}
	}
}

func TestInterruptedRunPrintsNothing(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var out strings.Builder
	if err := run(ctx, nil, &out, io.Discard); err == nil || out.Len() > 0 {
		t.Errorf("got error %v and output %q, want an error and no output", err, out.String())
	}
}
