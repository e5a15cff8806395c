// Command connect calls a local service with connect-go, while its pods have one fault after another.
// README.md explains the client.
package main

import (
	"context"
	"fmt"
	"log"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connecthttp"

	"github.com/murmuration-go/murmuration/failover"
)

const (
	calls        = 120 // for each fault
	callInterval = 50 * time.Millisecond
	callTimeout  = 15 * time.Second
	faultDelay   = time.Second // from the first call to the fault
	downtime     = 4 * time.Second
)

// fault is a failure of the first pod, with the method that is called meanwhile.
type fault struct {
	name   string
	pods   int
	inject func(context.Context, *pod) error
	call   func(*orderClient, context.Context, int64) error
}

var faults = []fault{
	{"the only pod restarts", 1, restart, (*orderClient).Place},
	{"the only pod is unavailable for 4 s", 1, refuseBriefly, (*orderClient).Place},
	{"one of three pods is unavailable", 3, refuse, (*orderClient).Place},
	{"one of three pods fails its streams", 3, refuse, (*orderClient).Track},
}

func restart(ctx context.Context, p *pod) error { return p.restart(ctx, downtime) }

func refuse(_ context.Context, p *pod) error {
	p.unavailable.Store(true)
	return nil
}

func refuseBriefly(_ context.Context, p *pod) error {
	p.unavailable.Store(true)
	time.Sleep(downtime)
	p.unavailable.Store(false)
	return nil
}

func main() {
	for _, f := range faults {
		r, err := run(context.Background(), sockets, f)
		if err != nil {
			log.Fatalf("%s: %v", f.name, err)
		}
		fmt.Printf("%-36s %d calls, %d failed, %d ran twice\n", f.name, calls, len(r.failures), r.repeated)
	}
}

// result describes the calls during one fault.
type result struct {
	failures []error
	repeated int // calls that ran more than once
}

// run starts the pods, and makes calls during a fault.
func run(ctx context.Context, n network, f fault, options ...connecthttp.Option) (result, error) {
	service := &orderService{runs: map[int64]int{}}
	var pods []*pod
	var endpoints []failover.Endpoint
	for range f.pods {
		p := &pod{network: n}
		p.handler = service.handler(p.unavailable.Load)
		if err := p.start(ctx); err != nil {
			return result{}, err
		}
		defer p.stop()
		pods = append(pods, p)
		endpoints = append(endpoints, failover.Endpoint{URL: "http://" + p.addr})
	}

	orders, err := failover.New("orders", failover.Config{Endpoints: endpoints})
	if err != nil {
		return result{}, err
	}
	defer func() { _ = orders.Close() }()
	transport := connecthttp.NewTransport(newHTTPClient(orders, n.transport()), baseURL, options...)
	client := newOrderClient(connect.NewClient(transport, resendIdempotent))

	injected := make(chan error, 1)
	time.AfterFunc(faultDelay, func() { injected <- f.inject(ctx, pods[0]) })
	failures := makeCalls(ctx, func(ctx context.Context, id int64) error { return f.call(client, ctx, id) })
	return result{failures, service.repeated()}, <-injected
}

// makeCalls makes calls at a steady rate, and returns the errors of those that have failed.
func makeCalls(ctx context.Context, call func(context.Context, int64) error) []error {
	errs := make([]error, calls)
	var all sync.WaitGroup
	for i := range calls {
		all.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, callTimeout)
			defer cancel()
			errs[i] = call(ctx, int64(i))
		})
		time.Sleep(callInterval)
	}
	all.Wait()
	return slices.DeleteFunc(errs, func(err error) bool { return err == nil })
}
