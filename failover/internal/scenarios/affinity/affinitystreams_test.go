package affinity

import (
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
)

// A pod of a language model streams many responses, but begins none while it reads a long prompt.
func TestKeysDoNotQueueAtAPodUntilItIsEjected(t *testing.T) {
	calltest.InVirtualTime(t, "beside open streams", func(t *testing.T) {
		g := calltest.NewGroup(t, failover.Config{Endpoints: internalPods(4, "http://")})
		var reading atomic.Bool
		var queued atomic.Int64
		promptRead, streamsEnd := make(chan struct{}), make(chan struct{})
		via := failoverhttp.NewTransport(g, calltest.Transport(func(r *http.Request) (*http.Response, error) {
			if r.URL.Host == "pod-0" && reading.Load() {
				queued.Add(1)
				<-promptRead
			}
			time.Sleep(400 * ms)
			body, tokens := io.Pipe()
			go func() {
				<-streamsEnd
				tokens.Close()
			}()
			header := http.Header{"Content-Type": {"text/event-stream"}}
			return &http.Response{StatusCode: http.StatusOK, Header: header, Body: body, ContentLength: -1, Request: r}, nil
		}))
		var calls sync.WaitGroup
		start := func(key int) {
			calls.Go(func() {
				if err := calltest.Request(via, http.MethodPost)(failover.WithAffinity(t.Context(), fmt.Sprint(key))); err != nil {
					t.Error(err)
				}
			})
		}
		owners := podsOfKeys(t, calltest.NewGroup(t, failover.Config{Endpoints: calltest.Pods(4)}))
		for key := range 60 {
			start(key)
			time.Sleep(500 * ms)
		}
		reading.Store(true)
		for key, started := 60, 0; started < 8; key++ {
			if owners[key] == "pod-0" {
				start(key)
				started++
				time.Sleep(10 * ms)
			}
		}
		if n := queued.Load(); n > 5 {
			t.Errorf("%d calls wait at the pod, and more than 5 count as a hang", n)
		}
		close(promptRead)
		close(streamsEnd)
		calls.Wait()
	})
}
