package failovergrpc_test

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	testpb "google.golang.org/grpc/interop/grpc_testing"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/dnstest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// The address of the last pod goes on accepting calls, as it does once another service has got it.
func TestAddressOfAPodThatHasGoneGetsNoCalls(t *testing.T) {
	const name, first, second = "_grpc._tcp.orders.test.", "127.0.0.1:81", "127.0.0.1:82"
	virtualtime.Test(t, func(t *testing.T) {
		n := newMemoryNetwork(t, func(context.Context, int) error { return nil }, first, second)
		dns := dnstest.Piped()
		dns.Set("pod.test.", "127.0.0.1")
		dns.Set(name, &net.SRV{Target: "pod.test.", Port: 81})
		g := grouptest.New(t, failover.Config{DNS: dns.Resolver(), Endpoints: []failover.Endpoint{{URL: "dnssrv+" + name}}})
		defer g.Close()
		client := testpb.NewTestServiceClient(n.conn(t, g))
		call := func() error {
			_, err := client.EmptyCall(t.Context(), new(testpb.Empty))
			return err
		}
		if err := call(); err != nil {
			t.Fatal(err)
		}

		dns.Remove(name)
		synctest.Sleep(40 * time.Second)
		err := call()
		if _, ok := errors.AsType[*failover.LookupError](err); !ok {
			t.Errorf("got %v, want an error about the lookups", err)
		}

		dns.Set(name, &net.SRV{Target: "pod.test.", Port: 82})
		synctest.Sleep(6 * time.Second)
		if err := call(); err != nil {
			t.Errorf("after the name has returned: %v", err)
		}
		n.wantArrivals(t, first, second)
	})
}
