package main

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/trial"
)

func TestTally(t *testing.T) {
	outcomes := []trial.Outcome{
		{At: 0, Latency: time.Hour, Failed: true},
		{At: time.Hour, Latency: time.Hour, Failed: true},
		{At: time.Hour, Lag: time.Millisecond},
	}
	for i := 200; i > 0; i-- {
		latency := time.Duration(i) * time.Second
		outcomes = append(outcomes, trial.Outcome{At: warmUp, Latency: latency, Failed: i <= 3})
	}
	want := result{
		failed: 5, failedAfter: 1, maxLag: time.Millisecond,
		calls: 200, requests: 3, failedDuring: 3, p99: 198 * time.Second, timeToFailure: 6 * time.Second,
	}
	// Only refused dials and the requests of call 4, which arrived during the fault, count.
	requests := []trial.Request{{Call: 1}, {Call: 2}, {Call: 4}, {Call: 4}, {Refused: true}}
	if got := tally(faults[0], outcomes, requests); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got := tally(faults[0], nil, nil); got != (result{}) {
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
func connect(t *testing.T, c client) (*trial.Server, trial.Caller) {
	t.Helper()
	s, err := trial.NewServer(t.Context(), c.protocol == overGRPC, serviceTime, 0)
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
			if err := call(ctx); err != nil {
				t.Fatal(err)
			}
			if len(s.Requests(time.Now())) == 0 {
				t.Error("the server counted no request")
			}
		})
	}
}

func TestFaultsFailCallsUntilRestored(t *testing.T) {
	plain := []client{{"HTTP", overHTTP, openPlain}, {"gRPC", overGRPC, openPlain}}
	injections := map[string]trial.Fault{"stop": stop, "reject": reject}
	for _, c := range plain {
		for name, f := range injections {
			t.Run(c.name+"/"+name, func(t *testing.T) {
				s, call := connect(t, c)
				s.Inject(f)
				if call(t.Context()) == nil {
					t.Error("a call succeeded during the fault")
				}
				if len(s.Requests(time.Now())) == 0 {
					t.Error("the failed attempt was not counted")
				}
				if err := s.Restore(t.Context()); err != nil {
					t.Fatal(err)
				}
				// A new client has no reconnection backoff to wait for.
				call, closeClient, err := c.open(s)
				if err != nil {
					t.Fatal(err)
				}
				defer closeClient()
				if err := call(t.Context()); err != nil {
					t.Errorf("a call failed after the fault: %v", err)
				}
			})
		}
	}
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
