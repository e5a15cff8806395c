package failovergrpc_test

import (
	"context"
	"runtime"
	"testing"
	"time"

	"google.golang.org/grpc"
	testpb "google.golang.org/grpc/interop/grpc_testing"

	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/quota"
)

func TestUnreadStreamFreesItsSlot(t *testing.T) {
	for name, interrupt := range map[string]func(cancel func()){
		"cancellation": func(cancel func()) { cancel() },
		"panic":        func(func()) { panic("bug") },
		"Goexit":       func(func()) { runtime.Goexit() },
	} {
		for _, via := range []string{"Conn", "interceptor"} {
			t.Run(name+" with "+via, func(t *testing.T) {
				virtualtime.Test(t, func(t *testing.T) {
					cancels := make(chan func(), 1)
					n := newMemoryNetwork(t, func(ctx context.Context, _ int) error {
						_ = grpc.SendHeader(ctx, nil)
						<-ctx.Done()
						return nil
					}, "a")
					l, c := limiter(t, quota.Config{Limit: quota.Limit{Count: 1}})
					c.Retry.Hooks.AttemptEnd = func(context.Context, retry.Attempt, error) { interrupt(<-cancels) }
					g := memoryGroup(t, c, "a")
					client := testpb.NewTestServiceClient(n.conn(t, g))
					if via == "interceptor" {
						client = n.client(t, failovergrpc.DialOptions(g)...)
					}
					for i := range 2 { // The first call differs, since it waits for the service config.
						ctx, cancel := context.WithCancel(t.Context())
						t.Cleanup(cancel)
						cancels <- cancel
						if _, err := client.StreamingOutputCall(ctx, new(testpb.StreamingOutputCallRequest)); err != nil {
							t.Fatal(err)
						}
						time.Sleep(time.Minute)
						if !l.Allow() {
							t.Fatalf("stream %d still has its slot", i)
						}
						l.Release()
					}
				})
			})
		}
	}
}
