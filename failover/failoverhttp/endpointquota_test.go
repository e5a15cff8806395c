package failoverhttp_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/quota"
	"github.com/murmuration-go/murmuration/retry/quota/quotahttp"
)

// accounts are the quotas of the hosts a and b.
type accounts struct {
	of       map[string]*quota.Limiter
	refusals atomic.Int64
}

func newAccounts(limit quota.Limit) *accounts {
	a := &accounts{of: map[string]*quota.Limiter{}}
	for _, host := range []string{"a", "b"} {
		a.of[host], _ = quota.New(host, quota.Config{Limit: limit, Hooks: quota.Hooks{Refused: func(context.Context, *quota.Error) { a.refusals.Add(1) }}})
	}
	return a
}

// below returns a base that enforces the quotas, behind a layer that hides them and the types of
// their errors.
func (a *accounts) below(vendor stub) http.RoundTripper {
	next := quotahttp.NewTransport(vendor, func(r *http.Request) []*quota.Limiter { return []*quota.Limiter{a.of[r.URL.Host]} })
	return stub(func(r *http.Request) (*http.Response, error) {
		resp, err := next.RoundTrip(r)
		if err != nil {
			return nil, errors.New(err.Error())
		}
		return resp, nil
	})
}

// TestQuotaPerEndpoint gives each endpoint a quota of 20 calls per second. A call goes to an
// endpoint with capacity. If there is none, it waits, even for longer than the attempt timeout.
func TestQuotaPerEndpoint(t *testing.T) {
	testenv.ParallelCPUBound(t)
	const takes = 300 * time.Millisecond
	for _, how := range []string{"QuotasOf", "below", "below, with a stream", "below, with hedges", "below, with one account"} {
		for _, wanted := range []int{15, 30, 60} {
			inBubble(t, fmt.Sprint(how, " ", wanted), func(t *testing.T) {
				testenv.QuickSample(t, wanted == 30)
				a, allowed := newAccounts(quota.Limit{Count: 20, Per: time.Second}), 40
				var far, good, late atomic.Int64
				vendor := stub(func(r *http.Request) (*http.Response, error) {
					if body, err := io.ReadAll(r.Body); string(body) != "{}" {
						t.Errorf("the vendor gets %q, %v", body, err)
					}
					if r.URL.Host == "b" {
						far.Add(1)
					}
					time.Sleep(takes)
					return respond(200), r.Body.Close()
				})
				c, base := failover.Config{Retry: retry.Policy{AttemptTimeout: time.Second}}, a.below(vendor)
				switch how {
				case "QuotasOf":
					c.QuotasOf, base = func(e failover.Endpoint) []*quota.Limiter { return []*quota.Limiter{a.of[e.Name]} }, vendor
				case "below, with hedges":
					c.Retry.Hedge = &retry.Hedge{Delay: 2 * takes}
				case "below, with one account":
					a.of["b"], allowed = a.of["a"], 20
				}
				s := newSetup(t, c, base, "http://a", "http://b")
				s.transport.Resend = func(*http.Request) bool { return how == "below, with hedges" }
				var all sync.WaitGroup
				for range 20 * wanted {
					all.Go(func() {
						ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
						defer cancel()
						req, began := request(t, "POST", "http://svc/", "{}").WithContext(ctx), time.Now()
						if how == "below, with a stream" {
							req.Body, req.GetBody = &trackedBody{Reader: strings.NewReader("{}")}, nil
						}
						resp, err := s.client.Do(req)
						if err != nil {
							if !retry.NotSent(err) || !errors.As(err, new(*quota.Error)) {
								t.Error(err)
							}
							return
						}
						_ = resp.Body.Close()
						if good.Add(1); time.Since(began) > takes {
							late.Add(1)
						}
					})
					time.Sleep(time.Second / time.Duration(wanted))
				}
				all.Wait()
				if n := int(good.Load()); n < 20*min(wanted, allowed) || n > 24*allowed || int(a.refusals.Load()) != 20*wanted-n {
					t.Errorf("%d of %d calls succeed, and hooks hear of %d refusals", n, 20*wanted, a.refusals.Load())
				}
				if wanted < allowed && late.Load() > 30 || (wanted < 20 || allowed == 20) && far.Load() > 0 { // a few wait while the concurrency limit of b is still low
					t.Errorf("%d calls wait, and %d leave the nearest endpoint", late.Load(), far.Load())
				}
				if used := a.of["a"].Explain().Sums.Used; int64(used) != good.Load()-far.Load() {
					t.Errorf("%v are used for %d calls", used, good.Load()-far.Load())
				}
			})
		}
	}
}

// TestBaseQuotaAfterFailure checks that a retry also waits for a slot, whichever endpoint it goes
// to, and that a failed attempt holds none.
func TestBaseQuotaAfterFailure(t *testing.T) {
	for _, urls := range [][]string{{"http://a"}, {"http://a", "http://b"}} {
		inBubble(t, fmt.Sprint(urls), func(t *testing.T) {
			a, statuses := newAccounts(quota.Limit{Count: 1}), []int{200, 503, 200}
			s := newSetup(t, failover.Config{Retry: retry.Policy{AttemptTimeout: time.Second}}, a.below(func(*http.Request) (resp *http.Response, _ error) {
				resp, statuses = respond(statuses[0]), statuses[1:]
				return resp, nil
			}), urls...)
			read2(s.client.Get("http://svc/"))(t)
			for host, d := range map[string]time.Duration{"a": 5 * time.Second, "b": 10 * time.Second} {
				a.of[host].Allow()
				time.AfterFunc(d, a.of[host].Release)
			}
			if code, _ := read2(s.client.Get("http://svc/"))(t); code != 200 || !a.of["a"].Allow() || a.of["a"].Allow() {
				t.Errorf("got %d, or not exactly one place is free", code)
			}
		})
	}
}

// TestCostKnownOnlyInBase checks that a waiting request is charged the cost that a layer in the
// base expects.
func TestCostKnownOnlyInBase(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		a := newAccounts(quota.Limit{Count: 20, Per: time.Second})
		next := a.below(func(*http.Request) (*http.Response, error) { return respond(200), nil })
		s := newSetup(t, failover.Config{}, stub(func(r *http.Request) (*http.Response, error) {
			ctx, _ := a.of["a"].Expect(r.Context(), 15)
			return next.RoundTrip(r.WithContext(ctx))
		}), "http://a")
		for range 3 {
			read2(s.client.Get("http://svc/"))(t)
		}
		if used := a.of["a"].Explain().Sums.Used; used != 45 {
			t.Errorf("%v are used", used)
		}
	})
}
