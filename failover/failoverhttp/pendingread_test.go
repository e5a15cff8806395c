package failoverhttp_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/quota"
	"github.com/murmuration-go/murmuration/retry/quota/quotahttp"
)

// These tests close HTTP/1 bodies that the transport is reading. If net/http drains such a body,
// virtual time stops, and the test hangs with a goroutine in maybeDrainBody.

// slowPages is an HTTP/1 server whose first response begins at once, and ends later.
type slowPages struct {
	status      int
	contentType string
	beginning   string
	endsAfter   time.Duration // 0 means never

	closed atomic.Int32 // connections
}

func (p *slowPages) start(t *testing.T) *http.Transport {
	return servePipes(t, &http.Server{
		Handler: numbered(func(n int, w http.ResponseWriter, r *http.Request) {
			if n > 1 {
				return
			}
			w.Header().Set("Content-Type", p.contentType)
			w.WriteHeader(p.status)
			_, _ = io.WriteString(w, p.beginning)
			_ = http.NewResponseController(w).Flush()
			if p.endsAfter == 0 {
				<-r.Context().Done()
			}
			time.Sleep(p.endsAfter)
		}),
		ConnState: func(_ net.Conn, state http.ConnState) {
			if state == http.StateClosed {
				p.closed.Add(1)
			}
		},
	})
}

func (p *slowPages) wantClosed(t *testing.T) {
	t.Helper()
	synctest.Sleep(time.Second)
	if p.closed.Load() == 0 {
		t.Error("the connection of the unfinished response is still open")
	}
}

// withEachBase runs a test with each way in which a Transport can reach net/http.
func withEachBase(t *testing.T, name string, p func() *slowPages, test func(*testing.T, *slowPages, http.RoundTripper)) {
	for kind, wrap := range map[string]func(*testing.T, *http.Transport) http.RoundTripper{
		"bare":    func(_ *testing.T, base *http.Transport) http.RoundTripper { return base },
		"wrapped": func(_ *testing.T, base *http.Transport) http.RoundTripper { return stub(base.RoundTrip) },
		"nested": func(t *testing.T, base *http.Transport) http.RoundTripper {
			once := failover.Config{Retry: retry.Policy{MaxAttempts: 1}}
			inner := newSetup(t, once, stub(base.RoundTrip), "http://inner.test").transport
			return stub(func(r *http.Request) (*http.Response, error) {
				r = r.Clone(r.Context()) // With another host, both transports guard the request.
				r.URL.Host = "inner.test"
				return inner.RoundTrip(r)
			})
		},
	} {
		inBubble(t, name+"/"+kind, func(t *testing.T) {
			pages := p()
			test(t, pages, wrap(t, pages.start(t)))
		})
	}
}

func TestClosingAnIdleStream(t *testing.T) {
	for _, contentType := range []string{"application/grpc", "application/grpc-web+proto", "application/connect+proto"} {
		idle := func() *slowPages { return &slowPages{status: http.StatusOK, contentType: contentType} }
		withEachBase(t, contentType, idle, func(t *testing.T, p *slowPages, base http.RoundTripper) {
			resp, err := newSetup(t, failover.Config{}, base, "http://a").client.Get("http://svc/")
			if err != nil {
				t.Fatal(err)
			}
			_ = resp.Body.Close()
			p.wantClosed(t)
		})
	}
}

func TestStalledErrorPage(t *testing.T) {
	for name, beginning := range map[string]string{"empty": "", "short": "sorry", "beyond DrainBytes": strings.Repeat("x", 70<<10)} {
		stalled := func() *slowPages { return &slowPages{status: http.StatusTooManyRequests, beginning: beginning} }
		for how, policy := range map[string]retry.Policy{
			"retried":           {},
			"after a backoff":   {BaseDelay: time.Second},
			"with a time limit": {AttemptTimeout: time.Minute},
			"hedged":            {Hedge: &retry.Hedge{Delay: ms}},
		} {
			withEachBase(t, name+"/"+how, stalled, func(t *testing.T, p *slowPages, base http.RoundTripper) {
				s := newSetup(t, failover.Config{Retry: policy}, base, "http://a")
				if code, _ := read2(s.client.Get("http://svc/"))(t); code != http.StatusOK {
					t.Errorf("got %d", code)
				}
				p.wantClosed(t)
			})
		}
		withEachBase(t, name+"/returned", stalled, func(t *testing.T, p *slowPages, base http.RoundTripper) {
			resp, err := newSetup(t, failover.Config{Retry: retry.Policy{MaxAttempts: 1}}, base, "http://a").client.Get("http://svc/")
			if err != nil {
				t.Fatal(err)
			}
			_ = resp.Body.Close()
			p.wantClosed(t)
		})
		withEachBase(t, name+"/waiting", stalled, func(t *testing.T, p *slowPages, base http.RoundTripper) {
			g, client := waitingClient(t, func(r *http.Request) (*http.Response, error) {
				resp, err := base.RoundTrip(r)
				if err == nil {
					resp.Header.Set("Retry-After", "5")
				}
				return resp, err
			})
			time.AfterFunc(time.Second, func() { _ = g.Close() })
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			resp, err := client.RoundTrip(request(t, http.MethodGet, "http://svc.test/", "").WithContext(ctx))
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			if _, err := io.ReadAll(resp.Body); !errors.Is(err, io.ErrUnexpectedEOF) || resp.ContentLength != -1 {
				t.Errorf("the page has the length %d, and ends with %v", resp.ContentLength, err)
			}
			p.wantClosed(t)
		})
	}
}

func TestErrorPageThatEndsInTimeKeepsItsConnection(t *testing.T) {
	for _, delay := range []time.Duration{15 * ms, failoverhttp.DefaultDrainTimeout - ms} {
		slow := func() *slowPages { return &slowPages{status: http.StatusTooManyRequests, endsAfter: delay} }
		withEachBase(t, delay.String(), slow, func(t *testing.T, p *slowPages, base http.RoundTripper) {
			read2(newSetup(t, failover.Config{}, base, "http://a").client.Get("http://svc/"))(t)
			synctest.Sleep(time.Second)
			if n := p.closed.Load(); n != 0 {
				t.Errorf("%d connections were closed", n)
			}
		})
	}
}

func TestNegativeDrainBytesCloseTheConnectionOfAWrappedBase(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		p := &slowPages{status: http.StatusTooManyRequests, endsAfter: 10 * ms}
		s := newSetup(t, failover.Config{}, stub(p.start(t).RoundTrip), "http://a")
		s.transport.DrainBytes = -1
		read2(s.client.Get("http://svc/"))(t)
		p.wantClosed(t)
	})
}

// A quota reads the beginning of a 403 to find out whether it is a rejection.
func TestClosingAStalledPageThatAQuotaReads(t *testing.T) {
	for name, transport := range map[string]func(*testing.T, http.RoundTripper, *quota.Limiter) http.RoundTripper{
		"in the group": func(t *testing.T, base http.RoundTripper, l *quota.Limiter) http.RoundTripper {
			return newSetup(t, failover.Config{Quotas: []*quota.Limiter{l}}, base, "http://a").transport
		},
		"alone": func(_ *testing.T, base http.RoundTripper, l *quota.Limiter) http.RoundTripper {
			return quotahttp.NewTransport(base, func(*http.Request) []*quota.Limiter { return []*quota.Limiter{l} })
		},
	} {
		stalled := func() *slowPages { return &slowPages{status: http.StatusForbidden} }
		withEachBase(t, name, stalled, func(t *testing.T, p *slowPages, base http.RoundTripper) {
			l, err := quota.New("vendor", quota.Config{Limit: quota.Limit{Count: 10, Per: time.Second}})
			if err != nil {
				t.Fatal(err)
			}
			resp, err := transport(t, base, l).RoundTrip(request(t, http.MethodGet, "http://svc/", ""))
			if err != nil {
				t.Fatal(err)
			}
			_ = resp.Body.Close()
			p.wantClosed(t)
		})
	}
}

// Outside the group, StallTimeout ends the Read of a download by closing its body.
func TestStalledDownloadAfterARedirect(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const content = "the whole file"
		base := pipeServer(t, func(_ int, w http.ResponseWriter, r *http.Request) {
			if r.Host != "files.test" {
				http.Redirect(w, r, "http://files.test/file", http.StatusFound)
				return
			}
			w.Header().Set("ETag", `"1"`)
			if r.Header.Get("Range") != "" {
				http.ServeContent(w, r, "", time.Time{}, strings.NewReader(content))
				return
			}
			w.Header().Set("Content-Length", strconv.Itoa(len(content)))
			_, _ = io.WriteString(w, content[:3])
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		})
		s := newSetup(t, failover.Config{}, base, "http://a")
		s.transport.Resume, s.transport.StallTimeout = true, time.Second
		if _, got := read2(s.client.Get("http://svc/"))(t); got != content {
			t.Errorf("got %q", got)
		}
	})
}
