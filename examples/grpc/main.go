// Command grpc is a program to copy: a gRPC client whose calls continue while one of two servers is
// stopped and started again. At the end both servers are stopped, to show the error that a client
// then gets.
//
//	go run ./examples/grpc
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	testpb "google.golang.org/grpc/interop/grpc_testing"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/retry"
)

func main() {
	rate := flag.Float64("rate", 20, "maximum number of calls per second")
	flag.Parse()
	if err := run(os.Stdout, *rate, 2500*time.Millisecond); err != nil {
		log.Fatal(err)
	}
}

// run makes calls in four phases, and prints how they ended.
func run(w io.Writer, rate float64, phaseLength time.Duration) error {
	if !(rate > 0 && rate <= 1000) {
		return fmt.Errorf("-rate is %v; it must be above 0 and at most 1000", rate)
	}
	one, two := &server{name: "one", addr: "127.0.0.1:0"}, &server{name: "two", addr: "127.0.0.1:0"}
	for _, s := range []*server{one, two} {
		if err := s.start(); err != nil {
			return err
		}
		defer s.stop()
	}

	// To share breaker state with other replicas, also set Cluster, as examples/replica does.
	group, err := failover.New("echo", failover.Config{
		Endpoints: []failover.Endpoint{
			{Name: "one", URL: one.addr, Internal: true},
			{Name: "two", URL: two.addr, Internal: true},
		},
		Retry: retry.Policy{AttemptTimeout: time.Second},
	})
	if err != nil {
		return err
	}
	defer func() { _ = group.Close() }()
	conn, err := failovergrpc.NewClient(group, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	// This method only reads. Without Resend, a call that a server has received is not retried.
	conn.Resend = func(method string) bool { return method == testpb.TestService_UnaryCall_FullMethodName }
	client := testpb.NewTestServiceClient(conn)

	phase := func(name string) { fmt.Fprintf(w, "%s: %s\n", name, callFor(client, rate, phaseLength)) }
	phase("both are up")
	one.stop()
	phase("one is stopped")
	if err := one.start(); err != nil {
		return err
	}
	phase("one is back")
	one.stop()
	two.stop()
	phase("both are stopped")
	return nil
}

// callFor makes one call after another for d, and describes how they ended.
func callFor(client testpb.TestServiceClient, rate float64, d time.Duration) string {
	servedBy, failed, lastError := map[string]int{}, 0, ""
	tick := time.Tick(time.Duration(float64(time.Second) / rate))
	for end := time.Now().Add(d); time.Now().Before(end); <-tick {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second) // for all attempts
		reply, err := client.UnaryCall(ctx, &testpb.SimpleRequest{})
		cancel()
		if err != nil {
			failed++
			lastError = "\n  " + err.Error()
			continue
		}
		servedBy[reply.GetServerId()]++
	}
	return fmt.Sprintf("%d calls served by one, %d by two, %d failed%s", servedBy["one"], servedBy["two"], failed, lastError)
}
