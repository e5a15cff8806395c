package console_test

import (
	"context"
	"errors"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/retry"
)

// TestQueuesInJSON checks that a snapshot lists a service only while calls to it are waiting.
func TestQueuesInJSON(t *testing.T) {
	t.Parallel()
	m := live.Join(t, 1, gossip.Config{Cluster: "shop"})[0]
	// A handler keeps its snapshot for a second, so each request needs a new one.
	url := func() string { return serve(t, console.Handler(m, quiet)).URL + "/api/v1/snapshot" }
	c := failover.Config{Cluster: m, Endpoints: []failover.Endpoint{{Name: "a"}}}
	c.Queue.MaxWait, c.Retry.MaxRetryAfter = time.Hour, time.Hour
	joined := make(chan struct{})
	c.Retry.Hooks.Wait = func(context.Context, retry.Attempt, error, time.Duration) { close(joined) }
	g, err := failover.New(evil, c)
	if err != nil {
		t.Fatal(err)
	}
	var call sync.WaitGroup
	call.Go(func() {
		_ = g.Do(t.Context(), func(context.Context, failover.Endpoint) error {
			return retry.After(errors.New("busy"), 10*time.Minute)
		})
	})
	<-joined
	all := read[snapshot](t, url()).Queues
	if len(all) != 1 || all[0].Service != evil || all[0].Waiting != 1 || all[0].Reason != "throttled" || all[0].LongestWait <= 0 {
		t.Errorf("the queues are %+v", all)
	}
	_ = g.Close()
	call.Wait()
	if _, body := get(t, url()); !strings.Contains(body, `"queues":[]`) {
		t.Errorf("no call waits, but the snapshot is %s", body)
	}
}

func TestQueuesInWords(t *testing.T) {
	t.Parallel()
	queue := func(name string, n int, reason inspect.WaitReason) diagnostics.Queue {
		return diagnostics.Queue{Service: name, Waiting: n, Reason: reason.String(), LongestWait: 2500 * time.Millisecond}
	}
	got := inWords(t, `Object.fromEntries(input.map((q) => [q.service, say.waiting(q)]))`, []diagnostics.Queue{
		queue("down", 1200, inspect.WaitUnavailable),
		queue("full", 1, inspect.WaitConcurrencyLimit),
		queue("429", 2, inspect.WaitThrottled),
		queue("below", 2, inspect.WaitDependency),
	})
	const because, oldest = " waiting in this member's queue because ", ". The oldest has waited 2.5 s."
	if want := map[string]string{
		"down":  "1,200 calls are" + because + "the service is unavailable" + oldest,
		"full":  "1 call is" + because + "the concurrency limit is reached. It has waited 2.5 s.",
		"429":   "2 calls are" + because + "the server is rejecting requests" + oldest,
		"below": "2 calls are" + because + "a dependency of the service is unavailable" + oldest,
	}; !maps.Equal(got, want) {
		t.Errorf("the page says %q, want %q", got, want)
	}
}
