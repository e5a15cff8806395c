package upgrade

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/retry"
)

// This file has the steps from 394cf8eb and 33f80cc8.

// The primary of an active/passive group cuts each download of unknown length after 5 s of its 8 s.
func TestAReportOfALateCutCausesASwitch(t *testing.T) {
	withGroup(t, failover.Config{Endpoints: pair(), ActivePassive: &failover.ActivePassive{TwoWay: true}}, func(t *testing.T, g *failover.Group) {
		transport := failoverhttp.NewTransport(g, exports{})
		atMost(t, 20, load(300, sec, time.Minute, func(ctx context.Context, _ int) error {
			active, _ := g.Active()
			err := send(ctx, transport, "GET", "/export")
			g.Report(active.Endpoint, err)
			return err
		}), "of 300 downloads fail")
	})
}

type exports struct{}

func (exports) RoundTrip(r *http.Request) (*http.Response, error) {
	body := slowBody{8 * sec, io.EOF}
	if atPrimary(r) {
		body = slowBody{5 * sec, io.ErrUnexpectedEOF}
	}
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, ContentLength: -1, Body: io.NopCloser(body), Request: r}, nil
}

type slowBody struct {
	lasts time.Duration
	end   error
}

func (b slowBody) Read([]byte) (int, error) {
	time.Sleep(b.lasts)
	return 0, b.end
}

// The primary works, but fails the check of /healthz. The standby serves 12 of the 20 calls a second.
// Neither server is the program's, so it checks another path.
func TestACorrectedCheckKeepsCallsFromASmallStandby(t *testing.T) {
	for method, status := range map[string]int{"POST": 429, "GET": 500} {
		withGroup(t, failover.Config{Endpoints: pair(), HealthCheck: failoverhttp.HealthCheck("/status")}, func(t *testing.T, g *failover.Group) {
			capacity := rate.NewLimiter(12, 5)
			transport := failoverhttp.NewTransport(g, server(func(r *http.Request) (time.Duration, int) {
				switch {
				case atPrimary(r) && r.URL.Path == "/healthz":
					return ms, 503
				case !atPrimary(r) && r.URL.Path == "/" && !capacity.Allow():
					return ms, status
				}
				return ms, 200
			}))
			time.Sleep(5 * sec)
			atMost(t, 0, load(1500, 50*ms, 2*sec, func(ctx context.Context, _ int) error { return send(ctx, transport, method, "/") }), "of 1500 calls fail")
		})
	}
}

// The standby is another provider, which lacks the page of the check, so the program has removed the
// check. It starts while the primary is down.
func TestAStandbyWithoutACheckTakesOver(t *testing.T) {
	withGroup(t, failover.Config{Endpoints: pair(), ActivePassive: &failover.ActivePassive{TwoWay: true}}, func(t *testing.T, g *failover.Group) {
		transport := failoverhttp.NewTransport(g, server(func(r *http.Request) (time.Duration, int) {
			switch {
			case atPrimary(r):
				return ms, 503
			case r.URL.Path == "/healthz":
				return ms, 404
			}
			return ms, 200
		}))
		atMost(t, 40, load(400, 200*ms, 2*sec, func(ctx context.Context, _ int) error { return send(ctx, transport, "GET", "/") }), "of 400 calls fail")
	})
}

func TestACancelledCallSendsNothingAfterClose(t *testing.T) {
	withGroup(t, failover.Config{Retry: retry.Policy{MaxAttempts: 3, BaseDelay: sec}}, func(t *testing.T, g *failover.Group) {
		ctx, cancel := context.WithCancel(t.Context())
		var sent atomic.Int32
		go g.Do(ctx, func(context.Context, failover.Endpoint) error {
			sent.Add(1)
			return errors.New("busy")
		})
		synctest.Wait()
		cancel()
		g.Close()
		before := sent.Load()
		time.Sleep(10 * sec)
		atMost(t, 0, sent.Load()-before, "attempts begin after Close")
	})
}
