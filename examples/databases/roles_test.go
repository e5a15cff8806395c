//go:build unix

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/retry"
)

// This file has the roles that the test binary plays when a test starts it as a child process.

const roleVariable = "STANDBY_TEST_ROLE"

var roles = map[string]func(args []string) error{"server": runHTTPServer, "replica": runHTTPReplica, "pgx": runPlainPGX}

func TestMain(m *testing.M) {
	run := roles[os.Getenv(roleVariable)]
	if run == nil {
		os.Exit(m.Run())
	}
	slog.SetDefault(slog.New(slog.NewJSONHandler(os.Stdout, nil)))
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// roleCommand returns a command that runs a test binary of this package in a role.
func roleCommand(binary, role string, args ...string) *exec.Cmd {
	cmd := exec.Command(binary, args...)
	cmd.Env = []string{roleVariable + "=" + role}
	return cmd
}

// runHTTPServer listens on args[1] and responds with its name, args[0]. SIGUSR1 makes it respond
// with 503, and the next SIGUSR1 ends that.
func runHTTPServer(args []string) error {
	var unavailable atomic.Bool
	toggle := make(chan os.Signal, 1)
	signal.Notify(toggle, syscall.SIGUSR1)
	go func() {
		for range toggle {
			unavailable.Store(!unavailable.Load())
		}
	}()
	listener, err := net.Listen("tcp", args[1])
	if err != nil {
		return err
	}
	slog.Info("started", "address", listener.Addr().String())
	return http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if unavailable.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		io.WriteString(w, args[0])
	}))
}

// runHTTPReplica is the HTTP counterpart of the program in ./standby, with the same flags and log.
func runHTTPReplica(args []string) error {
	flags := flag.NewFlagSet("replica", flag.ExitOnError)
	primary, standby := flags.String("primary", "", ""), flags.String("standby", "", "")
	seed := flags.String("seeds", "", "")
	failback, interval := flags.Duration("failback-after", 0, ""), flags.Duration("interval", 0, "")
	flags.Parse(args)
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()

	config := gossip.Config{Cluster: "standby-test", Bind: "127.0.0.1:0"}
	if *seed != "" {
		config.Seeds = []string{*seed}
	}
	cluster, err := gossip.Join(ctx, config)
	if err != nil {
		return err
	}
	defer cluster.Close()

	type beganKey struct{}
	checker := &http.Client{Transport: &http.Transport{}}
	group, err := failover.New("web", failover.Config{
		Cluster:   cluster,
		Endpoints: []failover.Endpoint{{Name: "primary", URL: "http://" + *primary}, {Name: "standby", URL: "http://" + *standby}},
		Retry: retry.Policy{AttemptTimeout: time.Second, Hooks: retry.Hooks{
			AttemptStart: func(ctx context.Context, _ retry.Attempt) context.Context {
				return context.WithValue(ctx, beganKey{}, time.Now())
			},
			AttemptEnd: func(ctx context.Context, a retry.Attempt, err error) {
				slog.Info("attempt", "endpoint", a.Endpoint, "latency", time.Since(ctx.Value(beganKey{}).(time.Time)), "error", err)
			},
		}},
		ActivePassive: &failover.ActivePassive{
			FailbackAfter: *failback,
			HealthCheck: func(ctx context.Context, e failover.Endpoint) error {
				_, err := get(ctx, checker, e.URL)
				return err
			},
		},
		Hooks: failover.Hooks{Switched: func(a failover.Active) {
			slog.Info("switched", "endpoint", a.Endpoint, "reason", a.Reason, "since", a.Since)
		}},
	})
	if err != nil {
		return err
	}
	defer group.Close()
	client := &http.Client{Transport: failoverhttp.NewTransport(group, nil)}
	slog.Info("started", "address", cluster.Addr())

	var calls sync.WaitGroup
	defer calls.Wait()
	for tick := time.Tick(*interval); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
			calls.Go(func() {
				ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
				defer cancel()
				value, err := get(ctx, client, "http://web/")
				slog.Info("call", "value", value, "error", err, "replicas", len(cluster.Members()))
			})
		}
	}
}

// get returns the body of a response with status 200.
func get(ctx context.Context, client *http.Client, url string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return "", errors.New(response.Status)
	}
	body, err := io.ReadAll(response.Body)
	return string(body), err
}
