package failoverhttp_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

const primaryRegion, standbyRegion = "orders-eu.fly.dev", "orders-us.fly.dev"

// twoRegions returns a client whose standby is in another domain than the host of its requests.
func twoRegions(t *testing.T, c failover.Config, primary, standby stub) (*http.Client, *failoverhttp.Transport) {
	c.Logger = slog.New(slog.DiscardHandler)
	rt := transportTo(t, stub(func(r *http.Request) (*http.Response, error) {
		if r.URL.Host == primaryRegion {
			return primary(r)
		}
		if r.Header.Get("Authorization") != "" {
			t.Error("the standby has got the caller's token")
		}
		return standby(r)
	}), c, failover.Endpoint{URL: "https://" + primaryRegion}, failover.Endpoint{URL: "https://" + standbyRegion, Priority: 1})
	return &http.Client{Transport: rt}, rt
}

// restarting is a server that refuses connections for a time.
func restarting(outage time.Duration) stub {
	back := time.Now().Add(outage)
	return func(*http.Request) (*http.Response, error) {
		if time.Now().Before(back) {
			return nil, grouptest.ErrClosedPort
		}
		return respond(200), nil
	}
}

func responding(code int, header ...string) stub {
	return func(*http.Request) (*http.Response, error) { return respond(code, header...), nil }
}

func withToken(t *testing.T, method, body string) *http.Request {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	t.Cleanup(cancel)
	req := request(t, method, "https://"+primaryRegion+"/orders", body).WithContext(ctx)
	req.Header.Set("Authorization", "Bearer valid")
	return req
}

// framed is a server whose response ends with a trailer in its body.
func framed(contentType string, flag byte, trailer string) stub {
	return func(*http.Request) (*http.Response, error) {
		resp := respond(200, "Content-Type", contentType)
		resp.Body = io.NopCloser(strings.NewReader(string([]byte{flag, 0, 0, 0, byte(len(trailer))}) + trailer))
		resp.ContentLength = -1
		return resp, nil
	}
}

// denials are the ways in which a server rejects a request without credentials.
var denials = map[string]stub{
	"401":                    responding(401),
	"403":                    responding(403),
	"404":                    responding(404),
	"gRPC UNAUTHENTICATED":   responding(200, "Content-Type", "application/grpc", "Grpc-Status", "16"),
	"gRPC NOT_FOUND":         responding(200, "Content-Type", "application/grpc", "Grpc-Status", "5"),
	"gRPC-Web":               framed("application/grpc-web+proto", 0x80, "grpc-status: 7\r\n"),
	"Connect, with a stream": framed("application/connect+proto", 2, `{"error":{"code":"unauthenticated"}}`),
}

func wantPrimaryResponse(t *testing.T, client *http.Client, req *http.Request) {
	t.Helper()
	if status, body := read2(client.Do(req))(t); status != 200 || body != "body" {
		t.Errorf("got status %d and %q, want the primary's response", status, body)
	}
}

func TestRepeatableCallOutlastsAStandbyWithoutItsToken(t *testing.T) {
	for name, standby := range denials {
		t.Run(name, func(t *testing.T) {
			for _, method := range []string{http.MethodGet, http.MethodPost} {
				virtualtime.Test(t, func(t *testing.T) {
					start := time.Now()
					client, _ := twoRegions(t, failover.Config{}, restarting(3*time.Second), standby)
					req := withToken(t, method, "amount=5")
					req.Header.Set("Idempotency-Key", "order-1")
					wantPrimaryResponse(t, client, req)
					if time.Since(start) < 3*time.Second {
						t.Errorf("the %s has ended before the primary was back", method)
					}
				})
			}
		})
	}
}

func TestWriteWithoutItsTokenEndsWithTheCause(t *testing.T) {
	for name, standby := range denials {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				sent := 0
				client, _ := twoRegions(t, failover.Config{}, restarting(3*time.Second), func(r *http.Request) (*http.Response, error) {
					sent++
					return standby(r)
				})
				resp, err := client.Do(withToken(t, http.MethodPost, "amount=5"))
				if err == nil {
					_ = resp.Body.Close()
					t.Fatalf("got status %d, want an error", resp.StatusCode)
				}
				if _, isStatus := errors.AsType[*failoverhttp.StatusError](err); isStatus || !strings.Contains(err.Error(), "credentials are not sent") {
					t.Errorf("got %v, want the cause without a StatusError", err)
				}
				if sent != 1 {
					t.Errorf("the standby has got the write %d times", sent)
				}
			})
		})
	}
}

func TestStatusThatNoWithheldTokenExplainsReachesTheCaller(t *testing.T) {
	for _, c := range []struct {
		status                 int
		anonymous, standbysKey bool
	}{
		{status: 404, standbysKey: true},
		{status: 404, anonymous: true},
		{status: 401, anonymous: true},
		{status: 400},
	} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				client, _ := twoRegions(t, failover.Config{}, restarting(time.Hour), func(r *http.Request) (*http.Response, error) {
					resp := respond(c.status)
					resp.Request = r.Clone(r.Context())
					if c.standbysKey {
						resp.Request.Header.Set("X-Api-Key", "own")
					}
					return resp, nil
				})
				req := withToken(t, http.MethodGet, "")
				if c.anonymous {
					req.Header.Del("Authorization")
				}
				if status, _ := read2(client.Do(req))(t); status != c.status {
					t.Errorf("got status %d, want %d", status, c.status)
				}
			})
		})
	}
}

func TestHedgeWithoutItsTokenDoesNotEndTheCall(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		slow := func(*http.Request) (*http.Response, error) {
			time.Sleep(15 * time.Second)
			return respond(200), nil
		}
		hedged := false
		c := failover.Config{Retry: retry.Policy{Hedge: &retry.Hedge{Delay: 10 * ms}}}
		client, _ := twoRegions(t, c, slow, func(*http.Request) (*http.Response, error) {
			hedged = true
			return respond(401), nil
		})
		wantPrimaryResponse(t, client, withToken(t, http.MethodGet, ""))
		if !hedged {
			t.Error("the standby has got no hedge")
		}
	})
}

func TestRedirectedCallOutlastsAStandbyWithoutItsToken(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		client, _ := twoRegions(t, failover.Config{}, restarting(3*time.Second), func(r *http.Request) (*http.Response, error) {
			if r.URL.Path == "/orders" {
				return respond(301, "Location", "https://"+standbyRegion+"/orders/"), nil
			}
			return respond(401), nil
		})
		wantPrimaryResponse(t, client, withToken(t, http.MethodGet, ""))
	})
}

func TestDownloadOutlastsAStandbyWithoutItsToken(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		back := time.Now().Add(3 * time.Second)
		client, rt := twoRegions(t, failover.Config{}, func(r *http.Request) (*http.Response, error) {
			if r.Header.Get("Range") == "" {
				resp := respond(200, "ETag", `"1"`)
				resp.Body = io.NopCloser(io.MultiReader(strings.NewReader("bo"), iotest.ErrReader(io.ErrUnexpectedEOF)))
				return resp, nil
			}
			if time.Now().Before(back) {
				return nil, grouptest.ErrClosedPort
			}
			return respond(206, "ETag", `"1"`, "Content-Range", "bytes 0-3/4"), nil
		}, responding(403))
		rt.Resume = true
		wantPrimaryResponse(t, client, withToken(t, http.MethodGet, ""))
	})
}
