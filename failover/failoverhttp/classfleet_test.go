package failoverhttp_test

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/priority"
)

// TestFleetServesHigherClassesFirst halves the capacity of a server that a fleet calls.
// Critical-plus calls continue at the expense of sheddable ones.
func TestFleetServesHigherClassesFirst(t *testing.T) {
	nettest.SkipUnderRace(t)
	nettest.InVirtualTime(t, servesHigherClassesFirst)
}

func servesHigherClassesFirst(t testing.TB) {
	const members, rate, workers = 5, 160, 4 // calls a second
	var takes atomic.Int64
	takes.Store(int64(20 * time.Millisecond)) // a capacity of 200 calls a second
	room := make(chan struct{}, workers)
	base := pipeServer(t, func(_ int, _ http.ResponseWriter, r *http.Request) {
		select {
		case room <- struct{}{}:
			awhile(time.Duration(takes.Load()))
			<-room
		case <-r.Context().Done():
		}
	})
	clusters := live.Join(t, members, gossip.Config{Cluster: "shop"})
	meet(t, clusters)

	classes := []priority.Class{priority.CriticalPlus, priority.Critical, priority.Sheddable}
	results := make([]told, len(classes))
	ctx, stop := context.WithCancel(t.Context())
	var callers sync.WaitGroup
	for _, c := range clusters {
		g, err := failover.New("svc", failover.Config{Endpoints: []failover.Endpoint{{Name: "a", URL: "http://pipe"}}, Cluster: c, Retry: retry.Policy{AttemptTimeout: time.Second}})
		if err != nil {
			t.Fatal(err)
		}
		client := &http.Client{Transport: failoverhttp.NewTransport(g, base)}
		t.Cleanup(client.CloseIdleConnections)
		for i, class := range classes {
			callers.Go(func() {
				calls(priority.With(ctx, class), client, float64(rate)/members/float64(len(classes)), &results[i])
			})
		}
	}
	defer callers.Wait()
	defer stop()

	awhile(8 * time.Second)
	takes.Store(int64(40 * time.Millisecond))
	awhile(6 * time.Second)
	var share [3]func() float64
	for i := range results {
		share[i] = results[i].since()
	}
	awhile(15 * time.Second)
	plus, usual, spare := share[0](), share[1](), share[2]()
	t.Logf("%.3f of the critical-plus, %.3f of the critical and %.3f of the sheddable calls succeed", plus, usual, spare)
	if plus < .95 || usual < .6 || spare > .2 {
		t.Error("out of bounds")
	}
}
