package main

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/incident/internal/strategy"
	"github.com/murmuration-go/murmuration/benchmarks/incident/internal/world"
	"github.com/murmuration-go/murmuration/benchmarks/internal/proxy"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// TestBlackholedConnection silently drops all data of a connection. Only one attempt may time out;
// the next must use a new connection.
func TestBlackholedConnection(t *testing.T) {
	for _, protocol := range []string{"http", "grpc"} {
		t.Run(protocol, func(t *testing.T) {
			env := strategy.Env{GRPC: protocol == "grpc"}
			s := world.NewServer(&world.Plan{Members: 1, Capacity: 2000, Onset: time.Hour}, 0)
			if err := s.Listen(env.GRPC); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(s.Close)
			path, err := proxy.New(s.Addr, 0)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(path.Close)
			env.Endpoints = []strategy.Endpoint{{Name: "a", URL: "http://" + path.Addr, Addr: path.Addr}}
			c := ours(t, env)
			for i := range 30 {
				if i == 10 {
					path.Blackhole()
				}
				ctx, trip := strategy.NewAttemptLog(t.Context())
				began := time.Now()
				err := c.Call(ctx)
				want := 1
				if i == 10 {
					want = 2
					t.Logf("the call that met it took %v", time.Since(began).Round(time.Millisecond))
				}
				if n := len(trip.Sent()); err != nil || n != want {
					t.Errorf("call %d: %d attempts, want %d; %v", i+1, n, want, err)
				}
			}
		})
	}
}

// ours returns a Murmuration client with the shared schedule. Without env.Fleet, it is the only
// member of its cluster.
func ours(t *testing.T, env strategy.Env) strategy.Client {
	t.Helper()
	protocol, name := "http", strategy.Ours
	if env.GRPC {
		protocol, name = "grpc", strategy.OursRPC
	}
	env.Fleet = cmp.Or(env.Fleet, new(testbed.Fleet))
	us, _ := strategy.All.Find(protocol, []string{name})
	configured := us[0].With(strategy.SharedSchedule)
	c, err := configured.New(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// TestRollingRestart restarts three replicas in turn. Each aborts its in-flight requests and is
// down for a second, but no call may fail.
func TestRollingRestart(t *testing.T) {
	if testing.Short() {
		t.Skip("takes half a minute")
	}
	for _, together := range []bool{false, true} {
		how := "each alone"
		if together {
			how = "in a cluster"
		}
		t.Run(how, func(t *testing.T) {
			for _, protocol := range []string{"http", "grpc"} {
				t.Run(protocol, func(t *testing.T) {
					t.Parallel()
					calls, lost := restart(t, protocol, together)
					t.Logf("%d of %d calls lost", lost, calls)
					if lost*1000 >= calls {
						t.Error("that is not under one in a thousand")
					}
				})
			}
		})
	}
}

func restart(t *testing.T, protocol string, together bool) (calls, lost int64) {
	const members, every = 10, 10 * time.Millisecond
	plan := &world.Plan{Members: members, Capacity: 2000, Onset: time.Hour}
	env := strategy.Env{GRPC: protocol == "grpc"}
	servers := make([]*world.Server, 3)
	start := func(i int, addr string) {
		s := world.NewServer(plan, 0)
		s.Addr = addr
		if err := s.Listen(env.GRPC); err != nil {
			t.Fatal(err)
		}
		servers[i] = s
	}
	for i := range servers {
		start(i, "")
		t.Cleanup(func() { servers[i].Close() })
		env.Endpoints = append(env.Endpoints, strategy.Endpoint{Name: string(rune('a' + i)), URL: servers[i].URL, Addr: servers[i].Addr})
	}
	ctx, stop := context.WithCancel(t.Context())
	var callers, underway sync.WaitGroup
	var made, failed atomic.Int64
	var clients []strategy.Client
	if together {
		env.Fleet = new(testbed.Fleet)
	}
	for range members {
		clients = append(clients, ours(t, env))
	}
	for _, c := range clients {
		callers.Go(func() {
			for tick := time.NewTicker(every); ; {
				select {
				case <-tick.C:
				case <-ctx.Done():
					tick.Stop()
					return
				}
				underway.Go(func() {
					ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), strategy.Deadline)
					defer cancel()
					made.Add(1)
					if err := c.Call(ctx); err != nil && failed.Add(1) < 4 {
						t.Log(err)
					}
				})
			}
		})
	}
	time.Sleep(2 * time.Second) // The replicas are up and known.
	for i := range servers {
		servers[i].Close()
		time.Sleep(time.Second) // The replica is down.
		start(i, env.Endpoints[i].Addr)
		time.Sleep(time.Second) // The replica is back.
	}
	stop()
	callers.Wait()
	underway.Wait()
	return made.Load(), failed.Load()
}
