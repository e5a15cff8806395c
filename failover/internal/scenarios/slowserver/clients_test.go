package slowserver

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// A fleet is the replicas of one world.
type fleet struct {
	world
	server    *server
	calls     []call
	listeners map[string]*bufconn.Listener // of the gRPC servers, by address
}

// run makes the calls of a world through groups. members has a nil for each separate replica.
func (w world) run(t testing.TB, members []*gossip.Cluster) (result tally) {
	origin := time.Now().Add(warmUp)
	f := &fleet{world: w, server: newServer(w, origin), calls: w.calls()}
	if w.entry == "gRPC" {
		defer f.listen()()
	}
	var clients []func(context.Context, int) error
	for _, member := range members {
		client, closeClient, err := f.newClient(member)
		if err != nil {
			t.Error(err)
			return result
		}
		defer closeClient()
		clients = append(clients, client)
	}
	var mu sync.Mutex
	var running sync.WaitGroup
	for i, c := range f.calls {
		time.Sleep(time.Until(origin.Add(c.at)))
		running.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), w.callDeadline())
			defer cancel()
			err := clients[c.replica](ctx, i)
			if w.counts(c) {
				mu.Lock()
				defer mu.Unlock()
				result.count(err != nil)
			}
		})
	}
	running.Wait()
	return result
}

func podAddress(pod int) string { return fmt.Sprintf("pod%d:80", pod) }

// serve handles a request at the pod with the given address. The path is the number of the call.
func (f *fleet) serve(ctx context.Context, address, path string) error {
	number, err := strconv.Atoi(path)
	if err != nil {
		return err
	}
	return f.server.serve(ctx, f.calls[number], int(address[len("pod")]-'0'))
}

// listen starts a gRPC server in memory for each pod, and returns the function that stops them.
func (f *fleet) listen() (stop func()) {
	f.listeners = map[string]*bufconn.Listener{}
	var servers []*testbed.Server
	for pod := range f.pods {
		address := podAddress(pod)
		f.listeners[address] = bufconn.Listen(1 << 14)
		s := &testbed.Server{GRPC: true, Handler: func(ctx context.Context, path string) error { return f.serve(ctx, address, path) }}
		s.Serve(f.listeners[address])
		servers = append(servers, s)
	}
	return func() {
		for _, s := range servers {
			s.Close()
		}
	}
}

func (f *fleet) config(member *gossip.Cluster) failover.Config {
	config := failover.Config{Cluster: member, Logger: slog.New(slog.DiscardHandler)}
	if f.timeout {
		config.Retry.AttemptTimeout = f.deadline
	}
	scheme := "http://"
	if f.entry == "gRPC" {
		scheme = "passthrough:///"
	}
	for pod := range f.pods {
		config.Endpoints = append(config.Endpoints, failover.Endpoint{Name: podAddress(pod), URL: scheme + podAddress(pod)})
	}
	return config
}

// newClient returns the function by which one replica makes the call with a given number.
func (f *fleet) newClient(member *gossip.Cluster) (client func(context.Context, int) error, closeClient func(), err error) {
	group, err := failover.New(fmt.Sprint(f.change, f.seed), f.config(member))
	if err != nil {
		return nil, nil, err
	}
	closeGroup := func() { _ = group.Close() }
	switch f.entry {
	case "gRPC":
		dial := func(ctx context.Context, address string) (net.Conn, error) {
			return f.listeners[address].DialContext(ctx)
		}
		conn, err := testbed.Dial(group, grpc.WithContextDialer(dial))
		if err != nil {
			closeGroup()
			return nil, nil, err
		}
		client = func(ctx context.Context, number int) error { return testbed.Check(ctx, conn, strconv.Itoa(number)) }
		return client, func() { _ = conn.Close(); closeGroup() }, nil
	case "HTTP":
		via := &http.Client{Transport: failoverhttp.NewTransport(group, calltest.Transport(f.roundTrip)).Only("service")}
		client = func(ctx context.Context, number int) error {
			return testbed.Get(ctx, via, fmt.Sprint("http://service/", number))
		}
		return client, closeGroup, nil
	}
	client = func(ctx context.Context, number int) error {
		return group.Do(ctx, func(ctx context.Context, e failover.Endpoint) error {
			return f.serve(ctx, e.Name, strconv.Itoa(number))
		})
	}
	return client, closeGroup, nil
}

func (f *fleet) roundTrip(r *http.Request) (*http.Response, error) {
	status := http.StatusOK
	if f.serve(r.Context(), r.URL.Host, strings.TrimPrefix(r.URL.Path, "/")) != nil {
		status = http.StatusServiceUnavailable
	}
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: http.NoBody, Request: r}, nil
}
