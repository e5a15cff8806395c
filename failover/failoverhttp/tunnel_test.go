package failoverhttp_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// behindProxy returns a transport whose proxy responds to every CONNECT with status, or refuses
// connections if that is empty.
func behindProxy(t *testing.T, status string) *failoverhttp.PerHost {
	p, err := failoverhttp.NewPerHost(failoverhttp.PerHostConfig{MaxHosts: 1, Base: &http.Transport{
		Proxy: http.ProxyURL(&url.URL{Scheme: "http", Host: "proxy.test:3128"}),
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			if status == "" {
				return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
			}
			client, proxy := net.Pipe()
			go func() {
				_, _ = http.ReadRequest(bufio.NewReader(proxy))
				_, _ = fmt.Fprintf(proxy, "HTTP/1.1 %s\r\n\r\n", status)
				_ = proxy.Close()
			}()
			return client, nil
		},
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Close() })
	return p
}

func errorOfPost(ctx context.Context, via http.RoundTripper, host string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	req, _ := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+host, nil)
	resp, err := via.RoundTrip(req)
	if err == nil {
		_ = resp.Body.Close()
	}
	return err
}

func TestOnlyOutagesAtAForwardProxyAreWaitedOut(t *testing.T) {
	for status, waits := range map[string]bool{
		"": true, "502 Bad Gateway": true, "503 Service Unavailable": true, "504 Gateway Time-out": true, "500 Unable to connect": true, "503": true,
		"403 Forbidden": false, "403 Filtered": false, "407 Proxy Authentication Required": false, "407": false,
	} {
		virtualtime.Test(t, func(t *testing.T) {
			began := time.Now()
			err := errorOfPost(t.Context(), behindProxy(t, status), "api.test")
			if took := time.Since(began); err == nil || waits && took < 5*time.Second || !waits && took > 100*time.Millisecond {
				t.Errorf("status %q: the call took %v: %v", status, took, err)
			}
		})
	}
}

func TestPerHostCloseEndsWaitsButEvictionDoesNot(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		p, errs, began := behindProxy(t, ""), make(chan error, 2), time.Now()
		for _, host := range []string{"evicted.test", "cached.test"} {
			go func() { errs <- errorOfPost(t.Context(), p, host) }()
			synctest.Wait()
		}
		time.AfterFunc(2*time.Second, func() { _ = p.Close() })
		for range 2 {
			if err := <-errs; !errors.Is(err, failover.ErrClosed) || time.Since(began) != 2*time.Second {
				t.Errorf("a call ended after %v: %v", time.Since(began), err)
			}
		}
	})
}
